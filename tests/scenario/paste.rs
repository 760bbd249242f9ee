//! Commands that people copy from what a command printed.

use crate::support::world::*;

/// Words of a command as a shell reads them.
fn words(command: &str) -> Vec<String> {
    let printed = std::process::Command::new("sh").arg("-c").arg(format!("printf '%s\\n' {command}")).output().unwrap();
    String::from_utf8(printed.stdout).unwrap().lines().map(str::to_owned).collect()
}

#[tokio::test(start_paused = true)]
async fn every_path_in_a_command_to_paste_is_one_word_for_a_shell() {
    let world = World::new();
    let folder = world.home.path().join("it's my folder");
    std::fs::create_dir(&folder).unwrap();
    let path = |name: &str| folder.join(name).to_str().unwrap().to_owned();
    let (spec, plan, config, out) = (path("a spec.toml"), path("a plan.json"), path("a config"), path("rendered files"));
    std::fs::write(&spec, SMALL).unwrap();
    let state = format!("file://{}", path("state"));
    let cases: [(&[&str], &[&str]); 9] = [
        (&["create", "-f", &spec], &[&spec]),
        (&["create", "-f", &spec, "--plan-out", &plan], &[&plan]),
        (&["create", "--plan", &plan], &[&plan]),
        (&["create", "-f", &spec, "--yes", "--state", &state], &[&state]),
        (&["update", "-f", &spec, "--plan-out", &plan], &[&plan]),
        (&["update", "--plan", &plan, "--state", &state], &[&state]),
        (&["export", "kubeconfig", "--kubeconfig", &config], &[&config]),
        (&["render", "-f", &spec, "--out", &out], &[&out]),
        (&["upgrade", "--to", "1.35.4", "--state", &state], &[&state]),
    ];
    for (args, paths) in cases {
        let ran = world.run(args).await;
        let is_command = |line: &&str| ["kubewright ", "kubectl ", "ls "].iter().any(|program| line.contains(program));
        let last = ran.err.lines().rfind(is_command).unwrap_or_else(|| panic!("no command to type: {ran}"));
        let begins = ["kubewright ", "kubectl ", "ls "].iter().find_map(|program| last.find(program)).unwrap();
        let command = last[begins..].split("      (").next().unwrap();
        let words = words(command);
        for path in paths {
            assert!(words.iter().any(|word| word == path), "{path} is no word of: {command}\n{ran}");
        }
    }
}
