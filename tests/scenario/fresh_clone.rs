//! What a newcomer finds in a fresh clone, and types there.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use crate::scenario::desk::Desk;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const TOP_DIRECTORY: &str = ".cargo .ci .github .gitignore .python-version ARCHITECTURE.md CHANGELOG.md CONTRIBUTING.md Cargo.lock \
    Cargo.toml LICENSE README.md SECURITY.md benches clippy.toml clusters demo deny.toml docs lab package rust-toolchain.toml \
    rustfmt.toml src state templates test tests";

/// An archive without git's data is read through an empty repository, for its `.gitignore`.
fn list_tracked(root: &Path) -> Vec<String> {
    let mut git = Command::new("git");
    git.current_dir(root).args(["-c", "safe.directory=*", "ls-files", "-z"]);
    let empty = tempfile::tempdir().unwrap();
    if !root.join(".git").exists() {
        assert!(Command::new("git").args(["init", "--quiet", "--bare"]).arg(empty.path()).status().unwrap().success());
        git.env("GIT_DIR", empty.path()).env("GIT_WORK_TREE", root).args(["--others", "--exclude-standard"]);
    }
    let output = git.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().split('\0').filter(|path| root.join(path).is_file()).map(Into::into).collect()
}

#[test]
fn the_top_directory_holds_only_what_is_listed() {
    let tracked = list_tracked(Path::new(ROOT));
    let found = BTreeSet::from_iter(tracked.iter().filter_map(|path| path.split('/').next()));
    assert_eq!(found, TOP_DIRECTORY.split(' ').collect());
}

#[tokio::test(start_paused = true)]
async fn the_cluster_of_the_readme_works_as_typed_among_the_tracked_files() {
    let mut desk = Desk::new();
    desk.variables.insert("AWS_REGION", "us-east-1");
    for path in list_tracked(Path::new(ROOT)) {
        let copy = desk.world.home.path().join(&path);
        std::fs::create_dir_all(copy.parent().unwrap()).unwrap();
        std::fs::copy(Path::new(ROOT).join(path), copy).unwrap();
    }
    let readme = desk.file("README.md").unwrap();
    let guide = readme.split_once("## Your first cluster").unwrap().1.split_once("## Limits").unwrap().0;
    // The working directory of the test's process is not that of the desk.
    let spec = desk.world.home.path().join("dev.toml").display().to_string();
    for line in guide.lines().filter_map(|line| line.strip_prefix("kubewright ")) {
        let command = line.split('#').next().unwrap().trim().replace(" --to VERSION", "").replace("dev.toml", &spec);
        let _ = desk.run(&command).await.expect(0);
    }
    let _ = desk.run("delete cluster dev --yes").await.expect(0).says(&["0 remain"]);
}

#[tokio::test(start_paused = true)]
async fn the_dry_run_warns_of_a_file_that_is_in_the_way() {
    let desk = Desk::new();
    std::fs::write(desk.world.home.path().join("dev.toml"), "x = 1").unwrap();
    let _ = desk.run("create cluster dev").await.expect(0).says(&["warning: dev.toml exists"]);
}
