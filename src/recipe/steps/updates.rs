//! Security updates of the operating system: held back while a machine boots and is prepared, and let in afterwards.

use serde_json::json;

use super::{body, render};

/// cloud-init runs what is in this folder at the end of each boot, long after the commands that mask the timers.
const AT_EACH_BOOT: &str = "/var/lib/cloud/scripts/per-boot/kubewright-updates";

/// The step that lets them in, now and after each boot. The user data could not: it is the same for every version of kubewright, or machines would be
/// behind.
pub fn let_in() -> Result<String, String> {
    let script = render("apt/security-updates.sh.j2", json!({}))?;
    body("updates", json!({"path": AT_EACH_BOOT, "script": script}))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    const TIMERS: [&str; 2] = ["apt-daily.timer", "apt-daily-upgrade.timer"];

    /// A machine with these units, enabled or not, whose programs work on a folder: `masked` and `running` hold names of units.
    struct Machine(tempfile::TempDir);

    impl Machine {
        fn new(units: &[(&str, bool)], has_cloud_init: bool) -> Self {
            let machine = Self(tempfile::tempdir().unwrap());
            for folder in ["bin", "units", "masked", "running", "boot"] {
                std::fs::create_dir(machine.at(folder)).unwrap();
            }
            for (unit, enabled) in units {
                std::fs::write(machine.at("units").join(unit), if *enabled { "enabled" } else { "disabled" }).unwrap();
            }
            let root = machine.0.path().display();
            // As systemd 252 answers: a mask hides what a unit is, and takes units that do not exist.
            let systemctl = format!(
                "#!/bin/sh\ncd {root}\nverb=\nfor word; do\n  case $word in\n  --quiet) quiet=yes ;;\n  -*) ;;\n  *)\n    case $verb in\n    '') verb=$word ;;\n\
                 mask) touch \"masked/$word\"; rm -f \"running/$word\" ;;\n    unmask) rm -f \"masked/$word\" ;;\n    start) touch \"running/$word\" ;;\n\
                 is-enabled)\n      said=$(if [ -e \"masked/$word\" ]; then echo masked; else cat \"units/$word\"; fi)\n\
                 [ -n \"$quiet\" ] || echo \"$said\"\n      [ \"$said\" = enabled ] ;;\n    esac ;;\n  esac\ndone\n"
            );
            machine.program("systemctl", &systemctl);
            if has_cloud_init {
                machine.program("cloud-init", "#!/bin/sh\n");
            }
            machine
        }

        fn at(&self, name: &str) -> std::path::PathBuf {
            self.0.path().join(name)
        }

        fn program(&self, name: &str, text: &str) {
            let path = self.at("bin").join(name);
            std::fs::write(&path, text).unwrap();
            assert!(Command::new("chmod").arg("0755").arg(path).status().unwrap().success());
        }

        fn sh(&self, script: &str) {
            let path = format!("{}:/usr/bin:/bin", self.at("bin").display());
            let output = Command::new("sh").args(["-c", script]).env("PATH", path).output().unwrap();
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        }

        /// What the user data does at the beginning of each boot.
        fn boot(&self) {
            let cluster = crate::desired::fixture::cluster();
            let text = crate::recipe::user_data(&cluster, &cluster.groups[0]).unwrap();
            let read: serde_json::Value = serde_saphyr::from_str(&text).unwrap();
            let commands: Vec<Vec<String>> = serde_json::from_value(read["bootcmd"].clone()).unwrap();
            commands.iter().filter(|words| words.iter().any(|word| word == "mask")).for_each(|words| self.sh(&words.join(" ")));
            let at_the_end = self.at("boot").join("kubewright-updates");
            if at_the_end.exists() {
                self.sh(at_the_end.to_str().unwrap());
            }
        }

        fn step(&self) {
            let body = let_in().unwrap().replace(AT_EACH_BOOT, self.at("boot").join("kubewright-updates").to_str().unwrap());
            let put = "put() { printf '%s' \"$3\" >\"$1\"; chmod \"$2\" \"$1\"; }\nfail() { echo \"$*\" >&2; exit 1; }\n";
            self.sh(&format!("set -eu\n{put}{body}\nmain"));
        }

        fn names(&self, folder: &str) -> Vec<String> {
            let entries = std::fs::read_dir(self.at(folder)).unwrap();
            let mut names: Vec<String> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
            names.sort();
            names
        }
    }

    #[test]
    fn timers_are_masked_until_the_step_and_after_it_they_run_again_after_each_boot() {
        let machine = Machine::new(&[(TIMERS[0], true), (TIMERS[1], true), ("unattended-upgrades.service", true)], true);
        machine.boot();
        assert_eq!((machine.names("masked").len(), machine.names("running").len()), (5, 0), "while it is prepared");
        machine.step();
        for _ in 0..2 {
            assert_eq!(machine.names("masked"), [""; 0]);
            assert_eq!(machine.names("running"), [TIMERS[1], TIMERS[0], "unattended-upgrades.service"]);
            machine.boot();
        }
    }

    #[test]
    fn what_is_disabled_or_not_installed_stays_as_it_is() {
        for units in [&[][..], &[(TIMERS[0], false), (TIMERS[1], false)]] {
            let machine = Machine::new(units, true);
            machine.boot();
            machine.step();
            assert_eq!((machine.names("masked").len(), machine.names("running").len()), (0, 0), "{units:?}");
        }
        // Nobody has read the user data here.
        let machine = Machine::new(&[(TIMERS[0], true)], false);
        machine.sh(&format!("systemctl mask {}", TIMERS[0]));
        machine.step();
        assert_eq!(machine.names("masked"), [TIMERS[0]]);
        assert!(!machine.at("boot").join("kubewright-updates").exists());
    }
}
