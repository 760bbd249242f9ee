//! Commands in texts that tell what to type: completed, so that they mean the same cluster as the command that was typed.
//!
//! Whoever writes such a text knows neither what was typed, such as `--state`, nor at times which cluster it is about. What a command takes is
//! asked of the definition of the command line itself.

use std::sync::LazyLock;

use clap::{Arg, Command, CommandFactory};

use crate::cli::args::Cli;
use crate::cli::text::GLUE;
use crate::shell::word;

const PROGRAM: &str = "kubewright";

/// What a command needs here that its text does not say.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Meant {
    /// Options that were typed and lead to the cluster: names without dashes, and values. Those from the environment are there for the next
    /// command, too.
    pub options: Vec<(&'static str, String)>,
    /// The cluster that a command without a name is about.
    pub cluster: Option<String>,
}

impl Meant {
    /// The text, each command in it with what is meant, and in one piece: it is there to be copied.
    pub fn complete(&self, text: &str) -> String {
        let mut out = String::with_capacity(text.len());
        let mut rest = text;
        while let Some((at, typed)) = first(rest, self.cluster.as_deref()) {
            let (before, from) = rest.split_at(at);
            let (words, after) = from.split_at(typed.end);
            out.push_str(before);
            out.push_str(&self.inserted(words, &typed).replace(' ', GLUE));
            rest = after;
        }
        out.push_str(rest);
        out
    }

    fn inserted(&self, words: &str, typed: &Typed) -> String {
        let (head, flags) = words.split_at(typed.name_at);
        let name = self.cluster.as_ref().filter(|_| typed.lacks_name).map(|name| format!(" {}", word(name)));
        let lacking =
            self.options.iter().filter(|(name, _)| typed.opens_store && !typed.options.iter().any(|stated| stated == name));
        let options: String = lacking.map(|(name, value)| format!(" --{name} {}", word(value))).collect();
        format!("{head}{}{flags}{options}", name.unwrap_or_default())
    }
}

/// The commands in a text, as they can be typed.
pub fn commands(text: &str) -> Vec<&str> {
    let (mut found, mut rest) = (vec![], text);
    while let Some((at, typed)) = first(rest, None) {
        let end = at + typed.end;
        found.extend(rest.get(at..end));
        rest = rest.get(end..).unwrap_or_default();
    }
    found
}

/// Where the first command begins, and how far it goes.
fn first(text: &str, cluster: Option<&str>) -> Option<(usize, Typed)> {
    text.match_indices(PROGRAM).find_map(|(at, _)| {
        let begins = !text.get(..at)?.ends_with(|c: char| c.is_alphanumeric() || "-_/.".contains(c));
        let typed = Typed::read(text.get(at + PROGRAM.len()..)?, cluster).filter(|_| begins)?;
        let behind = |end: usize| end + PROGRAM.len();
        Some((at, Typed { end: behind(typed.end), name_at: behind(typed.name_at), ..typed }))
    })
}

/// A command as it stands in a text.
struct Typed {
    /// Where its last word ends.
    end: usize,
    /// Where the name of a cluster would stand.
    name_at: usize,
    lacks_name: bool,
    opens_store: bool,
    /// Those that stand there.
    options: Vec<String>,
}

/// Commands that open no store.
const WITHOUT_STORE: [&str; 3] = ["completion", "schema", "version"];

static GRAMMAR: LazyLock<Command> = LazyLock::new(|| {
    let mut command = Cli::command();
    command.build();
    command
});

impl Typed {
    /// `None`: these words are no command, but a sentence.
    fn read(text: &str, cluster: Option<&str>) -> Option<Self> {
        let mut command = &*GRAMMAR;
        let (mut end, mut name_at, mut names, mut options) = (0, 0, 0, vec![]);
        let mut words = Words { text, at: 0 }.peekable();
        let mut first = None;
        while let Some((typed, to, last)) = words.next() {
            if let Some(flag) = typed.strip_prefix('-') {
                let arg = find(command, flag)?;
                options.extend(arg.get_long().map(str::to_owned));
                end = to;
                let has_value = arg.get_action().takes_values() && !typed.contains('=');
                if let Some((_, to, last)) = words.next_if(|_| has_value && !last) {
                    end = to;
                    if last {
                        break;
                    }
                }
            } else if let Some(sub) = command.find_subcommand(typed) {
                first.get_or_insert(typed);
                (command, end, name_at) = (sub, to, to);
            } else if is_value(command, typed) {
                names += usize::from(typed.contains('.'));
                (end, name_at) = (to, to);
            } else if is_plain_name(command, typed, text.get(to..)?, cluster) {
                names += usize::from(cluster == Some(typed));
                (end, name_at) = (to, to);
            } else {
                break;
            }
            if last {
                break;
            }
        }
        // These say it themselves.
        let named = names > 0 || options.iter().any(|option| ["file", "name", "plan"].contains(&option.as_str()));
        let takes_name = command
            .get_positionals()
            .any(|arg| arg.get_value_names().is_some_and(|names| names.iter().any(|name| name == "NAME")));
        // All of them are listed.
        let lists = text.trim_start().starts_with("get clusters");
        Some(Self {
            end,
            name_at,
            lacks_name: takes_name && !named && !lists,
            opens_store: !WITHOUT_STORE.contains(&first?),
            options,
        })
    }
}

/// The option of this name: without its first dash.
fn find<'a>(command: &'a Command, flag: &str) -> Option<&'a Arg> {
    let long = flag.strip_prefix('-').map(|long| long.split('=').next().unwrap_or(long));
    let is = |arg: &&Arg| match long {
        Some(long) => arg.get_long() == Some(long),
        None => arg.get_short().is_some_and(|short| flag.chars().eq([short])),
    };
    command.get_arguments().find(is)
}

/// Whether a word can be the value of a positional argument, rather than the next word of a sentence: a name with dots, a word that the
/// command knows, or one that stands for something (`FILE`).
fn is_value(command: &Command, word: &str) -> bool {
    let known = |arg: &Arg| {
        let names = arg.get_value_names().unwrap_or_default();
        names.iter().any(|name| name.split('|').any(|noun| noun == word))
            || arg.get_possible_values().iter().any(|value| value.matches(word, false))
    };
    let stands_for = word.len() > 1 && word.chars().all(|c| c.is_ascii_uppercase());
    let is_written =
        word == "latest" || word.contains("://") || word.contains(|c: char| c == '.' || c.is_ascii_digit()) || stands_for;
    command.get_positionals().next().is_some() && (is_written || command.get_positionals().any(known))
}

/// Whether a word without dots names a cluster or a group: it is the cluster that is meant, or no sentence continues after it.
fn is_plain_name(command: &Command, word: &str, rest: &str, cluster: Option<&str>) -> bool {
    let positionals = command.get_positionals().count();
    let mut next = rest.strip_prefix(' ').unwrap_or_default().split(' ').take(positionals);
    positionals > 0
        && (cluster == Some(word)
            || rest.is_empty()
            || rest.starts_with('`')
            || next.any(|next| next.starts_with('-') || cluster == Some(next)))
}

/// Words that one space divides, with the end of each, and whether a sentence goes on behind it. Quotes hold a word together.
struct Words<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Iterator for Words<'a> {
    type Item = (&'a str, usize, bool);

    fn next(&mut self) -> Option<Self::Item> {
        let rest = self.text.get(self.at..)?.strip_prefix(' ')?;
        let (mut quoted, mut length) = (false, rest.len());
        for (at, c) in rest.char_indices() {
            quoted ^= c == '\'';
            if c == ' ' && !quoted {
                length = at;
                break;
            }
        }
        let whole = rest.get(..length)?;
        let word = whole.trim_end_matches([',', ';', ':', ')', '`', '.', '?']);
        let from = self.at + 1;
        self.at = from + length;
        (!word.is_empty()).then_some((word, from + word.len(), word.len() < whole.len()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STATE: &str = "s3://acme/prod";

    #[test]
    fn a_name_without_dots_is_a_name() {
        for cluster in [None, Some("dev".to_owned())] {
            let meant = Meant { options: vec![("state", STATE.into())], cluster };
            for text in ["kubewright update dev --yes", "kubewright validate dev", "kubewright scale nodes dev --count 2"] {
                assert_eq!(meant.complete(text).replace(GLUE, " "), format!("{text} --state {STATE}"));
            }
        }
    }

    #[test]
    fn each_command_of_a_text_gets_what_it_lacks_and_nothing_else_changes() {
        let meant = Meant { options: vec![("state", STATE.into())], cluster: Some("demo.k8s.example.com".into()) };
        for (text, completed) in [
            ("kubewright update other.example.com --yes", "kubewright update other.example.com --yes --state s3://acme/prod"),
            ("kubewright update", "kubewright update demo.k8s.example.com --state s3://acme/prod"),
            (
                "kubewright update --yes joins it first",
                "kubewright update demo.k8s.example.com --yes --state s3://acme/prod joins it first",
            ),
            (
                "terminate it; kubewright validate says why, and kubewright rolling-update replaces it",
                "terminate it; kubewright validate demo.k8s.example.com --state s3://acme/prod says why, and kubewright rolling-update \
                 demo.k8s.example.com --state s3://acme/prod replaces it",
            ),
            (
                "kubewright lock status a.example.com; when nobody works on it, go on",
                "kubewright lock status a.example.com --state s3://acme/prod; when nobody works on it, go on",
            ),
            ("kubewright create cluster -f FILE", "kubewright create cluster -f FILE --state s3://acme/prod"),
            (
                "kubewright create cluster -f 'my specs/a.toml' --yes",
                "kubewright create cluster -f 'my specs/a.toml' --yes --state s3://acme/prod",
            ),
            ("kubewright update -f FILE --yes", "kubewright update -f FILE --yes --state s3://acme/prod"),
            ("kubewright get clusters", "kubewright get clusters --state s3://acme/prod"),
            ("kubewright get instance-groups", "kubewright get instance-groups demo.k8s.example.com --state s3://acme/prod"),
            (
                "kubewright etcd restore latest      (shows what that would do)",
                "kubewright etcd restore latest demo.k8s.example.com --state s3://acme/prod      (shows what that would do)",
            ),
            (
                "put it back by `kubewright etcd restore latest a.example.com --yes`",
                "put it back by `kubewright etcd restore latest a.example.com --yes --state s3://acme/prod`",
            ),
            (
                "kubewright upgrade a.example.com --to 1.35.4 --bundle DIR    (one for each hop)",
                "kubewright upgrade a.example.com --to 1.35.4 --bundle DIR --state s3://acme/prod    (one for each hop)",
            ),
            ("kubewright get clusters --state file://there", "kubewright get clusters --state file://there"),
            ("kubewright version says which this is", "kubewright version says which this is"),
            ("records that kubewright did not make: delete them", "records that kubewright did not make: delete them"),
            ("/usr/bin/kubewright and nothing else", "/usr/bin/kubewright and nothing else"),
            ("", ""),
        ] {
            let whole = |meant: &Meant, text| meant.complete(text).replace(GLUE, " ");
            assert_eq!(whole(&meant, text), completed);
            assert_eq!(whole(&Meant::default(), text), text);
            assert_eq!(whole(&meant, completed), completed, "once is enough");
        }
    }
}
