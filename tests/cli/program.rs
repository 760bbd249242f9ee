//! What only the built program does.

#[test]
fn stand_in_machines_are_refused_without_an_emulator() {
    let folder = tempfile::tempdir().unwrap();
    for (endpoint, refused) in [("", true), ("http://localhost:9", true), ("http://127.0.0.1:9", false)] {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_kubewright"));
        command.args(["get", "clusters"]).current_dir(&folder).env_clear();
        let done = command.env("KUBEWRIGHT_STAND_IN_MACHINES", "1").env("AWS_ENDPOINT_URL", endpoint).output().unwrap();
        let said = String::from_utf8_lossy(&done.stderr);
        assert_eq!((said.contains("needs an emulator"), done.status.success()), (refused, !refused), "{endpoint}: {said}");
    }
}
