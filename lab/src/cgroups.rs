//! The lab's own control groups. On cgroup v1 there is one in each hierarchy, below the groups of the process that
//! made them. On cgroup v2 there is one, at the top: a group that has processes cannot delegate controllers.
//! Whatever the lab starts stays inside, so that `down` finds it even after the supervisor was killed.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

/// Hierarchies that a node's systemd, containerd and kubelet use.
const NEEDED: [&str; 5] = ["cpu", "memory", "pids", "devices", "name=systemd"];

/// The same on cgroup v2, which has no controller for devices.
const NEEDED_ON_V2: [&str; 4] = ["cpu", "cpuset", "memory", "pids"];
const ROOT: &str = "/sys/fs/cgroup";

/// The controllers that a group of cgroup v2 can delegate. `None`: this is not such a group.
fn controllers(group: &Path) -> Option<Vec<String>> {
    let text = fs::read_to_string(group.join("cgroup.controllers")).ok()?;
    Some(text.split_whitespace().map(str::to_owned).collect())
}

/// Enables the needed controllers of a group of cgroup v2 for the groups below it.
fn delegate(group: &Path) -> Result<()> {
    let all = NEEDED_ON_V2.map(|name| format!("+{name}"));
    let file = group.join("cgroup.subtree_control");
    fs::write(&file, all.join(" ")).with_context(|| format!("enabling controllers in {}", file.display()))
}

/// The folder of this process's own group in every hierarchy that is mounted.
fn own() -> Result<Vec<(String, PathBuf)>> {
    let mounts = fs::read_to_string("/proc/self/mounts")?;
    let groups = fs::read_to_string("/proc/self/cgroup")?;
    let mut found = Vec::new();
    for line in groups.lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        let (Some(names), Some(path)) = (fields.next(), fields.next()) else { continue };
        if let Some(mount) = mount_of(&mounts, names) {
            found.push((names.to_owned(), mount.join(path.trim_start_matches('/'))));
        }
    }
    Ok(found)
}

fn mount_of(mounts: &str, names: &str) -> Option<PathBuf> {
    mounts.lines().find_map(|line| {
        let fields: Vec<&str> = line.split(' ').collect();
        let [_, target, kind, options, ..] = fields[..] else { return None };
        let fits = match (kind, names) {
            ("cgroup2", "") => true,
            ("cgroup", "") | ("cgroup2", _) => false,
            ("cgroup", names) => names.split(',').all(|name| options.split(',').any(|option| option == name)),
            _ => false,
        };
        fits.then(|| PathBuf::from(target))
    })
}

/// Which of the needed controllers this machine lacks.
pub fn missing() -> Result<Vec<&'static str>> {
    if let Some(present) = controllers(Path::new(ROOT)) {
        return Ok(NEEDED_ON_V2.into_iter().filter(|needed| !present.iter().any(|name| name == needed)).collect());
    }
    let own = own()?;
    Ok(NEEDED.into_iter().filter(|needed| !own.iter().any(|(names, _)| names.split(',').any(|name| name == *needed))).collect())
}

/// Creates the group `name` in every hierarchy and moves this process into it. Returns the groups.
pub fn enter(name: &str) -> Result<Vec<PathBuf>> {
    let root = Path::new(ROOT);
    if controllers(root).is_none() {
        let groups = own()?.into_iter().map(|(_, own)| make(&own.join(name))).collect::<Result<Vec<_>>>()?;
        join(&groups, std::process::id())?;
        groups.iter().for_each(|group| prefer(group));
        return Ok(groups);
    }
    delegate(root)?;
    let group = make(&root.join(name))?;
    join(&[make(&group.join("supervisor"))?], std::process::id())?;
    delegate(&group)?;
    prefer(&group);
    Ok(vec![group])
}

/// Gives the lab three times the usual CPU weight. `nice` has no effect across groups, so a build or a test beside the lab would
/// take half of the processors from all its machines together.
fn prefer(group: &Path) {
    for (file, weight) in [("cpu.shares", "3072"), ("cpu.weight", "300")] {
        // A hierarchy has at most one of the two.
        fs::write(group.join(file), weight).ok();
    }
}

/// Makes one group below each of `parents`.
pub fn create_below(parents: &[PathBuf], name: &str) -> Result<Vec<PathBuf>> {
    parents.iter().map(|parent| make(&parent.join(name))).collect()
}

fn make(dir: &Path) -> Result<PathBuf> {
    fs::create_dir_all(dir).with_context(|| format!("making control group {}", dir.display()))?;
    if controllers(dir).is_some() {
        return Ok(dir.to_owned());
    }
    // on cgroup v1 a new cpuset is empty, and a process cannot join it before it has processors and memory
    for file in ["cpuset.cpus", "cpuset.mems"] {
        let parent = dir.parent().map(|parent| parent.join(file));
        if let Some(value) = parent.and_then(|parent| fs::read_to_string(parent).ok())
            && dir.join(file).exists()
        {
            fs::write(dir.join(file), value)?;
        }
    }
    Ok(dir.to_owned())
}

/// Moves a process into the groups.
pub fn join(groups: &[PathBuf], pid: u32) -> Result<()> {
    for group in groups {
        let file = group.join("cgroup.procs");
        fs::write(&file, pid.to_string()).with_context(|| format!("joining {}", file.display()))?;
    }
    Ok(())
}

/// Every process in the groups and below.
pub fn processes(groups: &[PathBuf]) -> Vec<u32> {
    let mut pids = Vec::new();
    for group in groups {
        each_below(group, &mut |dir| {
            let text = fs::read_to_string(dir.join("cgroup.procs")).unwrap_or_default();
            pids.extend(text.lines().filter_map(|line| line.parse::<u32>().ok()));
        });
    }
    pids.sort_unstable();
    pids.dedup();
    pids
}

/// Removes a group and those below it, deepest first.
pub fn remove(group: &Path) {
    let mut dirs = Vec::new();
    each_below(group, &mut |dir| dirs.push(dir.to_owned()));
    for dir in dirs.iter().rev() {
        fs::remove_dir(dir).ok(); // a group that still has a process stays; the caller looks again
    }
}

fn each_below(dir: &Path, visit: &mut dyn FnMut(&Path)) {
    if !dir.is_dir() {
        return;
    }
    visit(dir);
    let Ok(entries) = fs::read_dir(dir) else { return };
    for entry in entries.flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            each_below(&entry.path(), visit);
        }
    }
}

/// Ends every process in the groups by its id, within about ten seconds.
pub fn end_all(groups: &[PathBuf]) -> Result<usize> {
    let mut ended = std::collections::BTreeSet::new();
    for round in 0..100 {
        let pids = processes(groups);
        if pids.is_empty() {
            return Ok(ended.len());
        }
        for pid in pids {
            ended.insert(pid);
            if let Some(pid) = rustix::process::Pid::from_raw(pid as i32) {
                rustix::process::kill_process(pid, rustix::process::Signal::KILL).ok();
            }
        }
        // runc freezes a container for a moment. On cgroup v1 a frozen process outlives SIGKILL.
        for group in groups {
            each_below(group, &mut |dir| {
                let state = dir.join("freezer.state");
                if state.exists() {
                    fs::write(state, "THAWED").ok(); // the next round tells whether it helped
                }
            });
        }
        std::thread::sleep(std::time::Duration::from_millis(if round < 20 { 20 } else { 120 }));
    }
    bail!("processes {:?} of the lab do not end", processes(groups))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_mount_of_a_hierarchy() {
        let mounts = "tmpfs /sys/fs/cgroup tmpfs rw 0 0\n\
                      cgroup /sys/fs/cgroup/cpu,cpuacct cgroup rw,cpu,cpuacct 0 0\n\
                      cgroup /sys/fs/cgroup/systemd cgroup rw,name=systemd 0 0\n\
                      cgroup2 /sys/fs/cgroup/unified cgroup2 rw 0 0\n";
        assert_eq!(mount_of(mounts, "cpu,cpuacct"), Some("/sys/fs/cgroup/cpu,cpuacct".into()));
        assert_eq!(mount_of(mounts, "name=systemd"), Some("/sys/fs/cgroup/systemd".into()));
        assert_eq!(mount_of(mounts, ""), Some("/sys/fs/cgroup/unified".into()));
        assert_eq!(mount_of(mounts, "memory"), None);
    }
}
