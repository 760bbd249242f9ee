//! The runner's user data: a timer, and a launcher that fetches kubewright from the state bucket. It holds no secret.

use serde_json::json;

use super::scaling::programs::{DIRECTORY, pack};
use super::template::render;
use crate::cluster::runner::{KEY_VARIABLE, UNIT, USER};
use crate::cluster::{Bucket, Cluster};

const PROGRAMS: [(&str, &str); 2] = [
    ("aws.py", include_str!("../../templates/scaling/aws.py")),
    ("runner.py", include_str!("../../templates/scaling/runner.py")),
];

pub fn render_user_data(cluster: &Cluster, Bucket { name, prefix, .. }: &Bucket) -> Result<String, String> {
    let settings = json!({"cluster": cluster.name, "region": cluster.region(), "bucket": name, "prefix": prefix});
    // A repair of several machines may take hours.
    let service = format!(
        "[Unit]\nDescription=Repairs the cluster\nWants=network-online.target\nAfter=network-online.target\n\n[Service]\nType=oneshot\n\
         ExecStart=/usr/bin/python3 -Bu {DIRECTORY}/runner.py\nTimeoutStartSec=6h\nUMask=0077\nCacheDirectory={UNIT}\n\
         RuntimeDirectory={UNIT}\nEnvironment=USER={USER} KUBEWRIGHT_OFFLINE=1 {KEY_VARIABLE}=/run/{UNIT}/key\n\
         EnvironmentFile=-{DIRECTORY}/proxy\n"
    );
    let timer = "[Timer]\nOnActiveSec=0\nOnUnitInactiveSec=60\nAccuracySec=1\n\n[Install]\nWantedBy=timers.target\n";
    let mut texts = vec![
        (format!("{DIRECTORY}/runner.json"), settings.to_string()),
        (format!("/etc/systemd/system/{UNIT}.service"), service),
        (format!("/etc/systemd/system/{UNIT}.timer"), timer.into()),
    ];
    if cluster.ssh.port != 22 {
        texts.push(("/etc/ssh/sshd_config.d/10-kubewright.conf".into(), format!("Port {}\n", cluster.ssh.port)));
    }
    let mut packed = Vec::from(PROGRAMS.map(|(name, text)| (format!("{DIRECTORY}/{name}"), text)));
    if let Some(proxy) = &cluster.proxy {
        let text = format!("https_proxy=http://{}:{}\nno_proxy={}\n", proxy.host, proxy.port, cluster.no_proxy().join(","));
        texts.push((format!("{DIRECTORY}/proxy"), text));
        packed.extend(proxy.ca.as_deref().map(|ca| ("/usr/local/share/ca-certificates/kubewright-proxy.crt".into(), ca)));
    }
    let mut files = Vec::from_iter(texts.iter().map(|(path, text)| json!({"path": path, "content": text})));
    for (path, text) in packed {
        files.push(json!({"path": path, "encoding": "gz+b64", "content": pack(text.as_bytes())?}));
    }
    let values =
        json!({"cluster": cluster.name, "files": files, "keys": cluster.ssh.authorized_keys, "timer": format!("{UNIT}.timer")});
    render("runner.yaml.j2", &values)
}
