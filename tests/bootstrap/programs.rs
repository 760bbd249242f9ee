//! The unit tests of the Python programs in `templates/scaling`.

use std::path::Path;
use std::process::Command;

#[test]
fn the_programs_of_auto_scaling_groups_pass_their_unit_tests() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let done = Command::new("python3")
        .current_dir(root.join("tests/bootstrap/programs"))
        .env("PYTHONPATH", root.join("templates/scaling"))
        .args(["-B", "-m", "unittest", "--buffer"])
        .output()
        .expect("python3 runs");
    let said = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.success() && !said.contains("Ran 0 tests"), "{said}");
}
