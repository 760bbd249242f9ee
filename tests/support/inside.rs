//! Tests that speak to the emulated region or to machines themselves: a test binary runs itself once more inside the lab.

use std::process::Command;

/// Outside of the lab, runs the calling test inside of it, on its VPN, and returns true. Inside, the test continues.
pub fn ran() -> bool {
    // The harness names each thread after its test.
    let thread = std::thread::current();
    let test = thread.name().expect("the name of the test");
    let Some(mut command) = door("vpn") else { return false };
    let done = command.args(["--exact", test, "--nocapture"]).output().expect("the lab's program");
    let said = [done.stdout, done.stderr].map(|text| String::from_utf8_lossy(&text).into_owned()).concat();
    assert!(done.status.success() && said.contains(" 1 passed;"), "{said}");
    true
}

/// The same for a whole binary with its arguments, without the VPN; gives how that ended.
pub fn ran_whole() -> Option<bool> {
    let status = door("exec")?.args(std::env::args_os().skip(1)).status().expect("the lab's program");
    Some(status.success())
}

fn door(way: &str) -> Option<Command> {
    if std::env::var_os("KUBEWRIGHT_LAB").is_some() {
        return None;
    }
    let of = |name| std::env::var_os(name).expect("there is no lab (KUBEWRIGHT_LAB_BIN, KUBEWRIGHT_LAB_DIR); run ./test");
    let mut command = Command::new(of("KUBEWRIGHT_LAB_BIN"));
    command.arg("--dir").arg(of("KUBEWRIGHT_LAB_DIR")).args([way, "--"]).arg(std::env::current_exe().expect("this binary"));
    Some(command)
}
