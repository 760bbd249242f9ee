//! The KMS key of a backup, as S3 reports it for each object.

use crate::lab::hosts::{applied, done};
use crate::lab::scaling::aws;
use crate::support::cluster::{Cluster, MINIMAL};
use crate::support::lab::Lab;

pub fn copy_follows_its_key(lab: &Lab) {
    let mut cluster = Cluster::real(lab, "kms", true);
    applied(&cluster, "create", &cluster.spec(MINIMAL).count("nodes", 0), &[]);
    done(&cluster, &["update", "--set", "tags.revision=second"], &[]);
    for _ in 0..2 {
        cluster.ok(&["etcd", "snapshot"]);
    }
    aws(lab, &["s3", "mb", "s3://backup"]);
    done(&cluster, &["state", "copy", "--to", "s3://backup"], &[]);
    for _ in 0..2 {
        let key = aws(lab, &["kms", "create-key", "--query=KeyMetadata.Arn"]);
        cluster.env = vec![("KUBEWRIGHT_TARGET_KMS_KEY".into(), key.clone())];
        done(&cluster, &["state", "copy", "--to", "s3://backup"], &[]);
        let objects = aws(lab, &["s3api", "list-objects-v2", "--bucket=backup", "--query=Contents[].Key"]);
        assert!(objects.contains("pki.json") && objects.contains("/etcd/"), "{objects}");
        for object in objects.split_whitespace() {
            assert_eq!(
                aws(lab, &["s3api", "head-object", "--bucket=backup", "--key", object, "--query=SSEKMSKeyId"]),
                key,
                "{object}"
            );
        }
    }
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
}
