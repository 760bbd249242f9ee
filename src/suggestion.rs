//! A kubewright command for a person to type.
//!
//! Messages are text, so a [`Suggestion`] travels in one between two Unicode noncharacters. The terminal's writer calls
//! [`Meant::complete`], which adds what only the command line knows, such as `--state`, and removes the marks.

use std::fmt::{self, Display};

use crate::shell::word;

const BEGIN: char = '\u{fdd0}';
const END: char = '\u{fdd1}';
/// Stands for the name of the cluster that the running command is about.
const CLUSTER: char = '\u{fdd2}';
/// Stands for the arguments that name the spec which the running command applies.
const SPEC: char = '\u{fdd3}';

/// The words that name an instance group, before its name.
pub const GROUP_NOUNS: [&str; 4] = ["ig", "instance-group", "instancegroup", "instancegroups"];

macro_rules! verbs {
    ($($verb:ident $words:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Suggest {
            $($verb,)*
        }

        impl Suggest {
            pub const ALL: &[Self] = &[$(Self::$verb,)*];

            fn as_str(self) -> &'static str {
                match self {
                    $(Self::$verb => $words,)*
                }
            }
        }
    };
}

verbs! {
    Adopt "adopt",
    Apply "apply",
    Bake "bake",
    BundleCreate "bundle create",
    CertsRenew "certs renew",
    CreateCluster "create cluster",
    CreateGroup "create ig",
    DeleteCluster "delete cluster",
    DeleteGroup "delete ig",
    DeleteInstance "delete instance",
    Edit "edit",
    EditGroup "edit ig",
    EtcdDefrag "etcd defrag",
    EtcdImport "etcd import",
    EtcdList "etcd list",
    EtcdRestore "etcd restore",
    EtcdSnapshot "etcd snapshot",
    EtcdStatus "etcd status",
    ExportIamPolicy "export iam-policy",
    ExportKubeconfig "export kubeconfig",
    GetClusters "get clusters",
    GetGroups "get instance-groups",
    GetInstances "get instances",
    GetSpec "get spec",
    History "history",
    LockBreak "lock break",
    LockStatus "lock status",
    Logs "logs",
    Proxy "proxy",
    Reconcile "reconcile",
    Recover "recover",
    Rollback "rollback",
    RollingUpdate "rolling-update",
    RotateCa "certs rotate ca",
    RotateEncryptionKey "certs rotate encryption-key",
    Scale "scale",
    Ssh "ssh",
    Start "start",
    StateActivate "state activate",
    StateCopy "state copy",
    StateMove "state move",
    Status "status",
    Stop "stop",
    Unmanage "unmanage",
    Update "update",
    Upgrade "upgrade",
    Repair "repair",
    Validate "validate",
}

impl Suggest {
    /// The verb that consists of this one word.
    pub fn read(word: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|verb| verb.as_str() == word)
    }

    pub fn of(self, cluster: &str) -> Suggestion {
        let takes_option = matches!(
            self,
            Self::Bake | Self::CreateGroup | Self::DeleteGroup | Self::DeleteInstance | Self::EditGroup | Self::Logs | Self::Ssh
        );
        self.about(if takes_option { format!(" --name {}", word(cluster)) } else { write_name(cluster) })
    }

    /// For code that does not know the cluster's name.
    pub fn of_this_cluster(self) -> Suggestion {
        self.about(CLUSTER.into())
    }

    /// Of the spec that the running command applies, which may not be stored yet.
    pub fn of_this_spec(self) -> Suggestion {
        self.about(SPEC.into())
    }

    /// It is about no cluster, or a file names it.
    pub fn unnamed(self) -> Suggestion {
        self.about(String::new())
    }

    fn about(self, subject: String) -> Suggestion {
        Suggestion { verb: self, operands: vec![], subject, options: vec![] }
    }
}

/// As the last positional argument, unless the command line would take it for a noun.
fn write_name(cluster: &str) -> String {
    let option = if cluster == "cluster" || GROUP_NOUNS.contains(&cluster) { " --name" } else { "" };
    format!("{option} {}", word(cluster))
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct Suggestion {
    verb: Suggest,
    /// They precede the cluster's name.
    operands: Vec<String>,
    /// The arguments that name the cluster, as they are printed.
    subject: String,
    options: Vec<String>,
}

impl Suggestion {
    pub fn verb(&self) -> Suggest {
        self.verb
    }

    pub fn operand(mut self, value: impl Display) -> Self {
        self.operands.push(value.to_string());
        self
    }

    /// Options and their values, unquoted.
    pub fn with<T: Display>(mut self, words: impl IntoIterator<Item = T>) -> Self {
        self.options.extend(words.into_iter().map(|one| one.to_string()));
        self
    }

    pub fn flag(self, flag: &str) -> Self {
        self.with([flag])
    }

    pub fn flag_if(self, is_given: bool, flag: &str) -> Self {
        self.with(is_given.then_some(flag))
    }

    pub fn option(self, option: &str, value: impl Display) -> Self {
        self.flag(option).with([value])
    }

    /// The option once for each value.
    pub fn each<T: Display>(self, option: &str, values: impl IntoIterator<Item = T>) -> Self {
        values.into_iter().fold(self, |suggestion, value| suggestion.option(option, value))
    }

    pub fn without(mut self, flag: &str) -> Self {
        self.options.retain(|option| option != flag);
        self
    }

    pub fn yes(self) -> Self {
        self.without("--yes").flag("--yes")
    }
}

impl Display for Suggestion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (operands, options) = (write_words(&self.operands), write_words(&self.options));
        write!(f, "{BEGIN}kubewright {}{operands}{}{options}{END}", self.verb.as_str(), self.subject)
    }
}

impl From<Suggestion> for String {
    fn from(suggestion: Suggestion) -> Self {
        suggestion.to_string()
    }
}

fn write_words(words: &[String]) -> String {
    words.iter().flat_map(|one| [" ".to_owned(), word(one)]).collect()
}

/// What the running command was given, and a suggested one needs again.
#[derive(Clone, Debug, Default)]
pub struct Meant {
    /// Typed options that lead to the cluster, with their values. The next command has the environment's anyway.
    pub options: Vec<(&'static str, String)>,
    pub cluster: Option<String>,
    /// The arguments of `export iam-policy` for the spec that is applied; empty for the stored one.
    pub spec: Vec<String>,
    /// `-f` with the spec file that was typed, and its edits. They take the place of `-f FILE`.
    pub file: Vec<String>,
}

impl Meant {
    /// The text without marks, and the commands in it.
    pub fn complete(&self, text: &str) -> (String, Vec<String>) {
        let (whole, commands) = self.expand(text);
        (unmarked(&whole), commands)
    }

    /// Completes the commands in a text and keeps the marks around them, so that it can be laid out. A second call changes nothing.
    pub fn expand(&self, text: &str) -> (String, Vec<String>) {
        let mut pieces = text.split(BEGIN);
        let (mut whole, mut commands) = (pieces.next().unwrap_or_default().to_owned(), vec![]);
        for piece in pieces {
            // A line may have been cut within a command.
            let rest = piece.split_once(END).map_or(piece, |(command, rest)| {
                let command = self.complete_command(command);
                whole += &format!("{BEGIN}{command}{END}");
                commands.push(command);
                rest
            });
            whole += rest;
        }
        (whole, commands)
    }

    fn complete_command(&self, command: &str) -> String {
        let name = self.cluster.as_deref().map(write_name).unwrap_or_default();
        let spec = if self.spec.is_empty() { name.clone() } else { write_words(&self.spec) };
        let command = command.replace(CLUSTER, &name).replace(SPEC, &spec);
        let command = if self.file.is_empty() { command } else { command.replace(" -f FILE", &write_words(&self.file)) };
        // A process substitution is gone with its command.
        let command = Vec::from_iter(command.split(' ').map(|word| if is_pipe(word) { "-" } else { word })).join(" ");
        let is_given = |option: &str| command.split(' ').any(|typed| typed.split('=').next() == Some(option));
        let lacking = self.options.iter().filter(|(option, _)| !is_given(option));
        let words: Vec<String> = lacking.flat_map(|(option, value)| [(*option).to_owned(), value.clone()]).collect();
        command + &write_words(&words)
    }
}

/// Whether a spec at this path can be read only once.
pub fn is_pipe(path: &str) -> bool {
    path == "-" || path == "/dev/stdin" || path.starts_with("/dev/fd/") || path.starts_with("/proc/self/fd/")
}

pub fn is_mark(character: char) -> bool {
    (BEGIN..=SPEC).contains(&character)
}

/// For JSON and files, which outlive the command line.
pub fn unmarked(text: &str) -> String {
    text.replace(is_mark, "")
}

/// The words of a text, each with the space after it. A suggestion is one word, so that no line is broken in it.
pub fn split_words(text: &str) -> impl Iterator<Item = &str> {
    let mut is_within = false;
    text.split_inclusive(move |character| {
        is_within = (is_within || character == BEGIN) && character != END;
        character == ' ' && !is_within
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn meant() -> Meant {
        Meant { options: vec![("--state", "file://my state".into())], cluster: Some("k8s".into()), ..Meant::default() }
    }

    #[test]
    fn a_pipe_that_is_gone_becomes_standard_input() {
        let text = Suggest::Apply.unnamed().option("-f", "/dev/fd/63").to_string();
        assert_eq!(Meant::default().complete(&text).0, "kubewright apply -f -");
    }

    #[test]
    fn a_command_gets_only_what_it_lacks() {
        for (suggestion, printed) in [
            (Suggest::Update.of("prod-1").yes().yes(), "update prod-1 --yes --state 'file://my state'"),
            (Suggest::Update.of("cluster"), "update --name cluster --state 'file://my state'"),
            (Suggest::Scale.of_this_cluster().operand("nodes"), "scale nodes k8s --state 'file://my state'"),
            (Suggest::ExportIamPolicy.of_this_spec(), "export iam-policy k8s --state 'file://my state'"),
            (Suggest::Status.of("a").option("--state", "s3://other"), "status a --state s3://other"),
            (Suggest::Adopt.unnamed().option("-f", "it's"), r"adopt -f 'it'\''s' --state 'file://my state'"),
        ] {
            let command = format!("kubewright {printed}");
            assert_eq!(meant().complete(&format!("run `{suggestion}`.")), (format!("run `{command}`."), vec![command]));
        }
    }

    #[test]
    fn other_text_stays_as_it_is() {
        let text = "records that kubewright update did not make";
        assert_eq!(meant().complete(text), (text.to_owned(), vec![]));
        let cut: String = Suggest::Validate.of_this_cluster().to_string().chars().take(15).collect();
        assert_eq!(meant().complete(&cut), ("kubewright val".to_owned(), vec![]));
    }

    #[test]
    fn a_command_is_one_word() {
        let text = format!("first {}; then", Suggest::Update.of("a").yes());
        assert_eq!(Vec::from_iter(split_words(&text).map(unmarked)), ["first ", "kubewright update a --yes; ", "then"]);
    }
}
