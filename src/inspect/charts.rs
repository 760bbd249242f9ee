//! Which versions of Kubernetes the charts of Helm releases allow.

use semver::{Version, VersionReq};

use crate::clean;
use crate::cluster::KubernetesVersion;

/// Each release's name, and its chart's `kubeVersion`, which may be empty.
pub fn parse(answer: &str) -> Vec<(String, String)> {
    let read = |(name, range)| (clean::line(name), clean::line(&serde_json::from_str::<String>(range).unwrap_or_default()));
    answer.lines().filter_map(|line| line.split_once(' ')).map(read).collect()
}

/// Judges a range in Helm's syntax. `None`: it is empty, or not understood.
pub fn allows(range: &str, kubernetes: KubernetesVersion) -> Option<bool> {
    let version = Version::parse(&kubernetes.to_string()).ok()?;
    let verdicts: Option<Vec<bool>> = range.split("||").map(|all| meets_all(all, &version)).collect();
    Some(verdicts?.contains(&true))
}

/// Unlike Cargo, Helm separates by spaces, has `!=` and `A - B`, and reads a bare version as equality.
fn meets_all(comparisons: &str, version: &Version) -> Option<bool> {
    let text = comparisons.split_once(" - ").map_or_else(|| comparisons.to_owned(), |(from, to)| format!(">={from} <={to}"));
    let (mut operator, mut verdict) = (String::new(), None);
    for word in text.split([' ', ',']) {
        let number = word.trim_start_matches(['<', '>', '=', '!', '~', '^']);
        operator += word.strip_suffix(number)?;
        if number.is_empty() {
            continue;
        }
        let sign = if ["", "!="].contains(&operator.as_str()) { "=" } else { &operator };
        let holds =
            VersionReq::parse(&format!("{sign}{}", number.trim_start_matches('v').split('-').next()?)).ok()?.matches(version);
        verdict = Some(holds != (operator == "!=") && verdict != Some(false));
        operator.clear();
    }
    verdict
}

#[cfg(test)]
mod tests {
    #[test]
    fn ranges_mean_what_they_mean_to_helm() {
        for (ranges, verdict) in [
            (">= 1.22.0-0;>=1.21-0 <1.38.0;1.37.x;^1.20.0;v1.37.4;1.30 - 1.37;<1.30 || ~1.37.1;>1.20, != 1.36.0", Some(true)),
            (">= 1.22.0-0 < 1.37.0-0;1.36.x;~1.36.0;1.20.0;1.30 - 1.36;!=1.37.4;<=1.36", Some(false)),
            (";latest;>=", None),
        ] {
            for range in ranges.split(';') {
                assert_eq!(super::allows(range, "1.37.4".parse().unwrap()), verdict, "{range}");
            }
        }
    }
}
