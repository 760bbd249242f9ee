//! What Ginkgo wrote of a run of tests, counted and shown.

use std::fmt::Write;
use std::time::Duration;

use serde_json::{Value, json};

/// A run of one program.
#[derive(Debug, Default)]
pub struct Part {
    pub name: &'static str,
    pub passed: usize,
    /// Each with the first line of what it said.
    pub failed: Vec<String>,
    /// Those that began and found that the cluster is not for them.
    pub skipped: Vec<String>,
    pub time: Duration,
}

impl Part {
    /// Of a report as `--json-report` writes it. Tests that were not asked for are in it, too, without a word.
    pub fn of(name: &'static str, report: &Value) -> Self {
        let mut part = Self { name, ..Self::default() };
        let suites = report.as_array().into_iter().flatten();
        for spec in suites.flat_map(|suite| suite["SpecReports"].as_array()).flatten() {
            let kind = spec["LeafNodeType"].as_str().unwrap_or_default();
            let said = spec["Failure"]["Message"].as_str().and_then(|text| text.lines().next()).unwrap_or_default();
            match spec["State"].as_str().unwrap_or_default() {
                "passed" => part.passed += usize::from(kind == "It"),
                "skipped" | "pending" if said.is_empty() => {}
                "skipped" => part.skipped.push(format!("{}: {said}", title(spec, kind))),
                state => part.failed.push(format!("{}: {state}: {said}", title(spec, kind))),
            }
        }
        part
    }

    /// How many tests were begun.
    pub fn seen(&self) -> usize {
        self.passed + self.failed.len() + self.skipped.len()
    }
}

/// As people know a test: the texts of all that it stands in, and its own. What goes before all tests has none.
fn title(spec: &Value, kind: &str) -> String {
    let texts = spec["ContainerHierarchyTexts"].as_array().into_iter().flatten().chain([&spec["LeafNodeText"]]);
    let texts: Vec<&str> = texts.filter_map(Value::as_str).filter(|text| !text.is_empty()).collect();
    if texts.is_empty() { kind.to_owned() } else { texts.join(" ") }
}

pub fn table(parts: &[Part], left_out: &[(&str, &str)]) -> String {
    let mut text = format!("{:<14} {:>7} {:>7} {:>8} {:>8}\n", "part", "passed", "failed", "skipped", "seconds");
    for Part { name, passed, failed, skipped, time } in parts {
        let (failed, skipped, seconds) = (failed.len(), skipped.len(), time.as_secs());
        writeln!(text, "{name:<14} {passed:>7} {failed:>7} {skipped:>8} {seconds:>8}").expect("text");
    }
    let lines = |word: &str, of: fn(&Part) -> &Vec<String>| {
        parts.iter().flat_map(of).map(|line| format!("{word}: {line}\n")).collect::<String>()
    };
    text += &lines("failed", |part| &part.failed);
    text += &lines("skipped", |part| &part.skipped);
    text += &left_out.iter().map(|(test, why)| format!("left out: {test}: {why}\n")).collect::<String>();
    text
}

/// A judge that overlooks a failure is worse than none.
pub fn a_report_is_told_as_it_is() {
    let spec = |kind: &str, text: &str, state: &str, said: &str| {
        json!({"ContainerHierarchyTexts": ["[sig-network]", "DNS"], "LeafNodeText": text, "LeafNodeType": kind, "State": state,
            "Failure": {"Message": said}})
    };
    let bad = ["failed", "panicked", "timedout", "interrupted", "aborted", "of a later Ginkgo"];
    let mut specs: Vec<Value> = bad.map(|state| spec("It", state, state, "no answer\nand more")).to_vec();
    specs.push(spec("It", "answers", "passed", ""));
    specs.push(spec("It", "was not asked for", "skipped", ""));
    specs.push(spec("It", "wants two networks", "skipped", "there is one"));
    specs.push(spec("ReportAfterSuite", "", "passed", ""));
    specs.push(json!({"LeafNodeType": "SynchronizedBeforeSuite", "State": "failed", "Failure": {"Message": "no nodes"}}));
    let part = Part::of("network", &json!([{"SpecReports": specs}]));
    assert_eq!((part.passed, part.failed.len(), part.skipped.len()), (1, bad.len() + 1, 1), "{part:?}");
    assert_eq!(part.seen(), bad.len() + 3);
    let table = table(&[part], &[("HostPort", "there is no host")]);
    for line in [
        "network              1       7        1        0",
        "failed: [sig-network] DNS timedout: timedout: no answer",
        "failed: SynchronizedBeforeSuite: failed: no nodes",
        "skipped: [sig-network] DNS wants two networks: there is one",
        "left out: HostPort: there is no host",
    ] {
        assert!(table.lines().any(|other| other == line), "`{line}` is not in\n{table}");
    }
}
