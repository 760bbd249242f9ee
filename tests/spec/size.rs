//! Generated specs that are far larger than any that works.

use std::cell::Cell;
use std::path::{Path, PathBuf};

use kubewright::spec::{self, SpecFiles};

use crate::spec::world::*;

/// `large.yaml` has 254 KiB, and its reads are counted.
#[derive(Default)]
struct Counted(Files, Cell<usize>);

impl SpecFiles for Counted {
    fn read(&self, path: &Path) -> Result<Vec<u8>, String> {
        if !path.ends_with("large.yaml") {
            return self.0.read(path);
        }
        self.1.update(|reads| reads + 1);
        Ok(format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\ndata:\n  a: {}\n", "x".repeat(260_000)).into())
    }

    fn home(&self) -> Option<PathBuf> {
        self.0.home()
    }
}

#[test]
fn thousands_of_large_files_are_refused_before_they_are_read() {
    for (table, most_reads, words) in [
        ("[[files]]\npath = \"/etc/aN\"\nsource = \"large.yaml\"\n", 0, "at most 200 files"),
        ("[[addons]]\nname = \"aN\"\nfile = \"large.yaml\"\n", 65, "more than 16 MiB together"),
    ] {
        let text =
            String::from_iter([MINIMAL.to_owned()].into_iter().chain((0..1000).map(|n| table.replace('N', &n.to_string()))));
        let files = Counted::default();
        let shown = spec::load(Path::new("a.toml"), text.as_bytes(), Path::new("/specs"), &files).unwrap_err().render(200, false);
        assert!(shown.contains(words) && files.1.get() == most_reads, "{} reads: {shown}", files.1.get());
    }
}

#[test]
fn only_the_errors_that_a_screen_shows_are_explained() {
    for (line, explanation) in [("kubernetesN = 1\n", "did you mean"), ("kN = abc\n", "must be in quotes")] {
        let text = String::from_iter((0..5000).map(|n| line.replace('N', &n.to_string()))) + MINIMAL;
        let list = problems(load(&text)).list;
        assert_eq!(list.len(), 5000);
        assert_eq!(list.iter().filter(|problem| problem.message.contains(explanation)).count(), 100, "{line}");
    }
}
