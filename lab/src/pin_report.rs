//! `lab pins`: which pins have a newer release, and which are about to expire.

use std::process::ExitCode;

use anyhow::{Result, ensure};
use jiff::civil::Date;

use crate::pins::{ALL, DEFAULT_MINOR, Project, Upstream};
use crate::{run, tables};

/// A pin is reported so many days before its end of life.
const NOTICE_DAYS: i32 = 90;

/// Major, minor, patch.
type Version = [u32; 3];

pub fn print_report() -> ExitCode {
    let today = jiff::ZonedDateTime::now().date();
    let mut reported = 0;
    for project in ALL {
        let mut lines = match list_releases(&project.upstream) {
            Ok(releases) => find_newer(project, &releases),
            Err(error) => vec![format!("its releases are not known: {}", error.to_string().trim().escape_debug())],
        };
        lines.extend(find_expiring(project, today));
        if !lines.is_empty() {
            reported += 1;
            println!("{}\n  {}\n  source: {}", project.name, lines.join("\n  "), project.source);
        }
    }
    println!("{reported} of {} projects in src/cluster/pins.rs need a look.", ALL.len());
    if reported == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn list_releases(upstream: &Upstream) -> Result<Vec<Version>> {
    let (listed, prefix) = match upstream {
        Upstream::GoModule(module) => (tables::go(&["list", "-m", "-versions", module])?, "v".to_owned()),
        Upstream::GitTags(url, prefix) => {
            (run::output("git", &["ls-remote", "--tags", "--refs", url])?, format!("refs/tags/{prefix}"))
        }
        Upstream::None => return Ok(vec![]),
    };
    let releases: Vec<Version> =
        listed.split_whitespace().filter_map(|word| parse_version(word.strip_prefix(&prefix)?)).collect();
    ensure!(!releases.is_empty(), "{upstream:?} lists none");
    Ok(releases)
}

/// `None` for a pre-release. BusyBox's tags have underscores, and those of etcd's images end in `-0`.
fn parse_version(text: &str) -> Option<Version> {
    let numbers = text.trim_start_matches('v').trim_end_matches("-0").split(['.', '_']);
    numbers.map(|number| number.parse().ok()).collect::<Option<Vec<u32>>>()?.try_into().ok()
}

/// A newer patch of each pin, and a newer minor than that of the last one.
fn find_newer(project: &Project, releases: &[Version]) -> Vec<String> {
    let mut lines = vec![];
    for pin in project.pins {
        let Some(pinned) = parse_version(pin.version) else { continue };
        let newer = || releases.iter().filter(|release| **release > pinned);
        let newer_patch = newer().filter(|release| release[..2] == pinned[..2]).max();
        let is_last = pin.from_minor == project.newest().from_minor;
        let newer_minor = newer().filter(|release| is_last && release[..2] != pinned[..2]).max();
        for [major, minor, patch] in newer_patch.into_iter().chain(newer_minor) {
            lines.push(format!("{}: {major}.{minor}.{patch} is newer", pin.version));
        }
    }
    lines
}

/// Pins for minors before the default one stay for the clusters that have them, and are not reported once they have expired.
fn find_expiring(project: &Project, today: Date) -> Vec<String> {
    let mut lines = vec![];
    for pin in project.pins {
        let Some(end) = pin.end_of_life else { continue };
        let is_current = pin.from_minor >= project.for_minor(DEFAULT_MINOR).from_minor;
        match (end - today).get_days() {
            ..0 if is_current => lines.push(format!("{}: expired on {end}", pin.version)),
            0..=NOTICE_DAYS => lines.push(format!("{}: expires on {end}", pin.version)),
            _ => {}
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use jiff::ToSpan;

    use super::*;

    #[test]
    fn every_newer_patch_and_minor_is_reported_and_nothing_else() {
        for project in ALL.iter().filter(|project| !matches!(project.upstream, Upstream::None)) {
            assert!(project.pins.is_sorted_by(|one, next| one.from_minor < next.from_minor), "{}", project.name);
            let pinned: Vec<Version> = project.pins.iter().map(|pin| parse_version(pin.version).unwrap()).collect();
            assert_eq!(find_newer(project, &pinned), [""; 0]);
            for (pin, [major, minor, _]) in project.pins.iter().zip(pinned) {
                let lines = find_newer(project, &[[major, minor, 100], [major, minor, 99]]);
                assert_eq!(lines, [format!("{}: {major}.{minor}.100 is newer", pin.version)]);
            }
            assert_eq!(find_newer(project, &[[99, 0, 0]]), [format!("{}: 99.0.0 is newer", project.newest().version)]);
        }
    }

    #[test]
    fn every_end_of_life_of_a_default_is_reported_before_it_and_after_it() {
        for project in ALL {
            let pin = project.for_minor(DEFAULT_MINOR);
            let Some(end) = pin.end_of_life else { continue };
            let is_reported =
                |days: i32| find_expiring(project, end + days.days()).iter().any(|line| line.starts_with(pin.version));
            assert_eq!([-91, -90, 0, 400].map(is_reported), [false, true, true, true], "{}", project.name);
        }
    }

    #[test]
    fn releases_are_read_from_the_tags_of_a_repository() {
        let directory = std::env::temp_dir().join(format!("kubewright-pins-{}", std::process::id()));
        let path: &'static str = directory.display().to_string().leak();
        assert!(list_releases(&Upstream::GitTags(path, "a-")).is_err());
        run::output("git", &["init", "--quiet", path]).unwrap();
        let blob = run::output("git", &["-C", path, "hash-object", "-w", "/dev/null"]).unwrap();
        for tag in ["a-1.2.3", "a-1.3.0-rc.1", "a-chart-9.0.0", "b-2.0.0"] {
            run::output("git", &["-C", path, "update-ref", &format!("refs/tags/{tag}"), blob.trim()]).unwrap();
        }
        assert_eq!(list_releases(&Upstream::GitTags(path, "a-")).unwrap(), [[1, 2, 3]]);
        std::fs::remove_dir_all(directory).unwrap();
    }
}
