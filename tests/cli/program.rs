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

fn prepare_command(directory: &tempfile::TempDir, line: &str) -> std::process::Command {
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_kubewright"));
    command.args(line.split(' ')).current_dir(directory).env_clear();
    command
}

#[test]
fn an_invalid_state_variable_is_named_and_stops_only_the_commands_that_use_it() {
    let directory = tempfile::tempdir().unwrap();
    for value in ["", "acme", "gs://acme", "s3://"] {
        let run = |line| prepare_command(&directory, line).env("KUBEWRIGHT_STATE", value).output().unwrap();
        for line in ["version", "schema", "completion bash", "get clusters --state file://a", "--state=file://a get clusters"] {
            assert_eq!(run(line).status.code(), Some(0), "{value:?}: {line}");
        }
        let refused = run("get clusters");
        assert_eq!(refused.status.code(), Some(64));
        assert!(String::from_utf8_lossy(&refused.stderr).contains("KUBEWRIGHT_STATE is invalid"), "{refused:?}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn help_that_cannot_be_written_is_an_error() {
    let directory = tempfile::tempdir().unwrap();
    for line in ["--help", "--version", "create -h", "version"] {
        let full = std::fs::File::create("/dev/full").unwrap();
        assert_eq!(prepare_command(&directory, line).stdout(full).output().unwrap().status.code(), Some(1), "{line}");
    }
}
