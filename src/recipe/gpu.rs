//! The check of a machine whose group has `gpu`.

use serde_json::json;

use super::steps::{List, MINUTE, Work, body};
use crate::cluster::InstanceGroup;

pub(super) const STEP: &str = "gpu";

pub(super) fn check_driver(list: &mut List, group: &InstanceGroup) -> Result<(), String> {
    if let Some(gpu) = group.settings.gpu {
        list.named(STEP, 3 * MINUTE, "nvidia-smi -L", Work::Now(body(STEP, json!({"runtime": gpu.runtime_path()}))?));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Gpu;
    use crate::recipe::runtime::containerd::containerd_configs;
    use crate::recipe::scripts_tests::run;

    #[test]
    fn the_check_names_all_that_is_missing() {
        // This machine may have a driver of its own.
        let hide = "command() { [ -x \"./$2\" ]; }\nmain";
        let script = body(STEP, json!({"runtime": "./toolkit"})).unwrap() + hide;
        let (driver, toolkit) = (("nvidia-smi", "echo 'GPU 0: Tesla T4'"), ("toolkit", ""));
        assert_eq!(run(&[driver, toolkit], 1, &script), (true, String::new()));
        for (programs, text) in [
            (vec![], "NVIDIA's driver (nvidia-smi) and container toolkit (./toolkit);"),
            (vec![toolkit], "NVIDIA's driver (nvidia-smi);"),
            (vec![driver], "NVIDIA's container toolkit (./toolkit);"),
            (vec![toolkit, ("nvidia-smi", "echo No devices found.")], "says: No devices found."),
            (vec![toolkit, ("nvidia-smi", "echo GPU 0: T4; echo lost >&2; exit 15")], "says: lost"),
        ] {
            let (passed, said) = run(&programs, 1, &script);
            assert!(!passed && said.contains(text), "{said}");
        }
    }

    #[test]
    fn every_version_of_the_configuration_has_the_handler_beside_runc() {
        let (old, new) = ("io.containerd.grpc.v1.cri", "io.containerd.cri.v1.runtime");
        let cluster = crate::desired::fixture::cluster();
        for (settings, plugins) in [
            (json!({}), [old, new, new]),
            (json!({"oom_score": 1}), [old; 3]),
            (json!({"version": 3}), [new; 3]),
            (json!({"version": 4}), [new; 3]),
        ] {
            let configs = containerd_configs(&cluster, settings.as_object().unwrap(), Some(Gpu::Nvidia)).unwrap();
            for (text, plugin) in configs.iter().zip(plugins) {
                let read: serde_json::Value = toml::from_str(text).unwrap();
                let table = &read["plugins"][plugin]["containerd"];
                assert_eq!(table["default_runtime_name"], "runc");
                let options = json!({"BinaryName": "/usr/bin/nvidia-container-runtime", "SystemdCgroup": true});
                assert_eq!(table["runtimes"]["nvidia"]["options"], options);
            }
        }
    }
}
