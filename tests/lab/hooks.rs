//! Files, scripts, packages and sysctls, with stand-ins for Kubernetes.

use crate::lab::company::with_debian;
use crate::lab::hosts::{applied, done, two_hosts};
use crate::lab::rack::{assert_as_before, inventory, rack};
use crate::support::cluster::{Cluster, MINIMAL, Spec};
use crate::support::lab::Lab;
use crate::support::machine::machines;

/// needrestart would restart the unit of a script that upgrades a library.
const WITHOUT_NEEDRESTART: &str = "test \"$NEEDRESTART_SUSPEND\" = 1";

/// Each script notes that it ran, and what the machine had by then.
fn script(name: &str, when: &str, more: &str) -> String {
    let has = "$(ls -d /etc/acme/deep/a /usr/bin/tree /etc/kubernetes/kubelet.conf 2>/dev/null | xargs -rn1 basename | xargs)";
    format!(
        "[[scripts]]\nname = '{name}'\nwhen = '{when}'\nenv = ['TOKEN']\nrun = '''\necho \"{name} {has}\" >>/var/tmp/ran\n{more}\n'''\n"
    )
}

/// An instance is gone afterwards, so its last script fails to show that it ran.
pub fn on_instances(lab: &Lab) {
    let mut cluster = Cluster::new(lab, "hooks", false);
    cluster.env.push(("TOKEN".into(), "sesame".into()));
    let last = "echo \"bye from $KUBEWRIGHT_GROUP\"; exit 3";
    let scripts = script("middle", "before-join", "") + &script("leave", "before-leave", last);
    let spec = Spec(cluster.spec(MINIMAL).0 + &scripts);
    applied(&cluster, "create", &spec, &[]);
    let [_, worker] = machines(lab).try_into().expect("two machines");
    assert_eq!(worker.sh("cat /var/tmp/ran"), "middle \n");
    let smaller = spec.count("nodes", 0);
    cluster
        .run(&["update", "-f", &cluster.write("spec.toml", &smaller), "--yes"])
        .expect(7)
        .says(&["bye from nodes", "skip-before-leave"]);
    worker.sh("touch /var/lib/kubewright/skip-before-leave");
    applied(&cluster, "update", &smaller, &[]);
    assert_eq!(machines(lab).len(), 1);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["bye from control-plane", "0 remain"]);
}

pub fn run_once_in_their_order(lab: &Lab) {
    let mut cluster = Cluster::new(lab, "home", false);
    cluster.env.push(("TOKEN".into(), "it's $ecret".into()));
    let hosts = rack(&mut cluster, ["pi-1", "nuc"]);
    let [plane, worker] = &hosts;
    with_debian(lab, &hosts);
    // The stand-in kubelet is called like its machine.
    hosts.iter().for_each(|host| drop(host.sh(&format!("hostname {}", host.slot))));
    plane.sh("mkdir -p /etc/NetworkManager/conf.d");
    let (before, issue) = (inventory(plane), plane.sh("cat /etc/issue; sysctl -n net.core.somaxconn"));
    let base = two_hosts(&cluster).0;
    let files =
        "[[files]]\npath = '/etc/acme/deep/a'\ncontent_env = 'TOKEN'\n[[files]]\npath = '/etc/issue'\ncontent = \"ours\\n\"\n";
    let with = |files: &str, late: &str| {
        let scripts =
            [script("late", "after-join", late), script("leave", "before-leave", ""), script("middle", "before-join", "sleep 3")];
        let base = base.replace("name = \"nodes\"", "name = \"nodes\"\nextra_packages = ['tree']");
        Spec(format!("{base}{}{files}{}", script("first", "before-packages", WITHOUT_NEEDRESTART), scripts.concat()))
    };
    let all = format!("{files}[sysctls]\n'net.core.somaxconn' = 777\n");
    let ran = || hosts.each_ref().map(|host| host.sh("cat /var/tmp/ran; : >/var/tmp/ran"));

    applied(&cluster, "create", &with(&all, ""), &["step script:middle"]).says(&["2 of 2 nodes joined"]);
    assert_eq!(ran(), ["first \nmiddle a\nlate a kubelet.conf\n", "first \nmiddle a tree\nlate a kubelet.conf tree\n"]);
    assert_eq!(
        plane.sh("stat -c %a /etc/acme/deep/a; cat /etc/acme/deep/a /etc/issue; sysctl -n net.core.somaxconn"),
        "600\nit's $ecretours\n777\n"
    );
    plane.sh("grep -F 'interface-name:cali*' /etc/NetworkManager/conf.d/kubewright.conf");
    cluster.ok(&["update", "--detailed-exitcode"]);

    let failing = cluster.write("spec.toml", &with(&all, "echo \"no luck with $TOKEN\"; exit 3"));
    cluster.run(&["update", "-f", &failing, "--yes"]).expect(7).says(&["no luck with [secret]", "script late exited with 3"]);
    assert_eq!(ran(), ["", "late a kubelet.conf tree\n"], "the worker tries it alone");
    let slow =
        cluster.write("spec.toml", &Spec(with(&all, "sleep 60").0.replace("name = 'late'", "name = 'late'\ntimeout = '1s'")));
    cluster.run(&["update", "-f", &slow, "--yes"]).expect(7).says(&["script late was stopped after 1 s"]);
    ran();

    // The failed script runs again, although the journal has had this text before.
    applied(&cluster, "update", &with("", ""), &[]).says(&["- file /etc/issue"]);
    assert_eq!(ran(), ["", "late kubelet.conf tree\n"]);
    assert_eq!(worker.sh("! test -e /etc/acme && cat /etc/issue; sysctl -n net.core.somaxconn"), issue);
    applied(&cluster, "update", &with(&all, ""), &[]);
    assert!(!lab.exec(&["grep", "-r", "s .ecret", &cluster.path("")]).status.success(), "in the state or the output");

    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["2 hosts released"]);
    assert_eq!(ran(), ["leave a kubelet.conf\n", "leave a kubelet.conf tree\n"]);
    assert_eq!(worker.sh("! command -v tree && cat /etc/issue; sysctl -n net.core.somaxconn"), issue);
    assert_as_before(plane, &before);
}
