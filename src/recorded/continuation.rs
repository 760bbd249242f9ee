//! The command that continues an unfinished `reconcile`, read from the command lines that the state has recorded.

use super::State;
use crate::suggestion::{Suggest, Suggestion, is_pipe};

/// The verb of a recorded command line.
pub fn read_verb(command: &str) -> Option<Suggest> {
    let words = Vec::from_iter(command.trim_start_matches(super::history::CREATION_PREFIX).split(' '));
    let before = [""].into_iter().chain(words.iter().copied());
    words.iter().zip(before).filter(|(_, before)| *before != "--name").find_map(|(word, _)| Suggest::read(word))
}

impl State {
    /// If the last run is a `reconcile` that has not finished, the line that continues it.
    pub fn suggest_reconcile(&self) -> Option<Suggestion> {
        let run = self.last_run.as_ref().filter(|run| !run.finished)?;
        read_reconcile(&run.command)
    }

    /// The command that finishes the upgrade. `upgrade` would have no window, and would leave out the other stages of a `reconcile`.
    pub fn suggest_finishing_upgrade(&self) -> Suggestion {
        let mut unapplied = self.history.iter().rev().take_while(|origin| origin.revision != self.applied);
        let begun = unapplied.find(|origin| matches!(read_verb(&origin.command), Some(Suggest::Reconcile | Suggest::Upgrade)));
        let of_origin = || {
            let origin = begun?;
            let line = read_reconcile(&origin.command)?;
            // The file may lack what was stored since, which the dry run says.
            Some(if origin.revision == self.revision { line } else { line.without("--yes") })
        };
        let upgrade = || Suggest::Upgrade.of(&self.cluster).option("--to", self.model.kubernetes).yes();
        self.suggest_reconcile().or_else(of_origin).unwrap_or_else(upgrade)
    }
}

/// Rebuilds a recorded `reconcile` with its file, edits and window. A saved plan may be on another machine, so then the line is a dry run.
fn read_reconcile(command: &str) -> Option<Suggestion> {
    if read_verb(command) != Some(Suggest::Reconcile) {
        return None;
    }
    let mut words = shlex::split(command).unwrap_or_default().into_iter();
    let (mut file, mut options, mut has_plan) = (None, vec![], false);
    while let Some(word) = words.next() {
        let (option, value) = word.split_once('=').map_or((word.as_str(), None), |(option, value)| (option, Some(value)));
        let mut take_value = || value.map(String::from).or_else(|| words.next());
        match option {
            "-f" | "-yf" | "--file" => file = take_value(),
            "--set" | "--unset" | "--for" => options.extend([option.to_owned(), take_value()?]),
            "--plan" => has_plan = true,
            _ => {}
        }
    }
    let file = file.filter(|file| !is_pipe(file));
    let applies = !has_plan && file.is_some();
    Some(Suggest::Reconcile.unnamed().option("-f", file.unwrap_or_else(|| "FILE".into())).with(options).flag_if(applies, "--yes"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::suggestion::unmarked;

    #[test]
    fn a_recorded_line_is_continued_with_its_file_its_edits_and_its_window() {
        for (recorded, suggested) in [
            ("reconcile -f a.toml --yes --for 2h --lock-wait 10m", Some("-f a.toml --for 2h --yes")),
            (
                "--state s3://b reconcile cluster -y '--file=my a.toml' --set=a=b --new-images",
                Some("-f 'my a.toml' --set a=b --yes"),
            ),
            ("create by reconcile -f a.toml --plan plan.json --yes", Some("-f a.toml")),
            ("reconcile -f - --yes", Some("-f FILE")),
            ("reconcile -f 'unclosed", Some("-f FILE")),
            ("upgrade reconcile --to 1.35.4 --yes", None),
            ("--name reconcile update --yes", None),
        ] {
            let line = read_reconcile(recorded).map(|line| unmarked(&line.to_string()));
            assert_eq!(line, suggested.map(|options| format!("kubewright reconcile {options}")), "{recorded}");
        }
    }
}
