//! Types what commands suggest.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io::Write;
use std::sync::{Arc, Mutex};

use clap::{CommandFactory, FromArgMatches};
use kubewright::cli::args::Cli;
use kubewright::clock::{Clock, CountingIds, VirtualClock};
use kubewright::suggestion::is_mark;

use super::world::{Ran, Store, World, flat};

/// A suggestion with one of these words is parsed, and not run.
const NOT_RUN: [(&[&str], &str); 3] = [
    (&["FILE", "DIR", "NAME", "TYPE", "ZONE"], "a person fills it in"),
    (&["ssh", "logs", "proxy", "edit"], "it starts another program"),
    (&["--plan-out", "--kubeconfig", "--write", "bundle"], "it writes a file that the test may read"),
];

/// A failure with one of these phrases may suggest only commands that meet it again.
const MAY_PERSIST: [(&str, &str); 7] = [
    ("get valid credentials", "a login comes first"),
    ("after you have fixed the cause", "the cause is outside of the cluster, such as a KMS key"),
    ("delete that first", "kubewright deletes nothing that others own"),
    ("--wait 10m", "validate knows no fix, and the cluster may still be starting"),
    ("create it without --ca-dir", "the rotation is the second step"),
    ("free capacity for one machine", "the other way is a key of the spec"),
    ("waited too long for its steps", "a bake leaves nothing, so there is nothing to undo"),
];

/// After a success with one of these phrases, a suggestion may be refused.
const MAY_BE_REFUSED: [(&str, &str); 6] = [
    ("export it where this plan is applied", "the plan is saved for a job that has the secret"),
    ("a saved plan stops before them", "it finishes the interrupted operation, and the rest needs another review"),
    ("The old ones are still trusted", "--finish comes after the user has restarted pods"),
    ("right afterwards", "the restore comes after the update"),
    ("a plan could not be applied", "the refusal is what the suggestion shows"),
    ("brings it to about", "a member that is down has to come back first"),
];

thread_local! {
    /// A test that loops meets the same advice many times.
    static FOLLOWED: RefCell<BTreeSet<String>> = RefCell::default();
    /// Building it takes longer than parsing.
    static PARSER: RefCell<clap::Command> = RefCell::new(Cli::command());
}

fn parse<'a>(words: impl Iterator<Item = &'a str>) -> Result<Cli, clap::Error> {
    Cli::from_arg_matches(&PARSER.with_borrow_mut(|parser| parser.try_get_matches_from_mut(words))?)
}

fn split(command: &str) -> Vec<String> {
    shlex::split(command).unwrap_or_else(|| panic!("a shell cannot read {command}"))
}

/// Every suggestion parses, and names the cluster and the state that were typed.
pub fn check_words(ran: &Ran) {
    assert!(!ran.out.contains(is_mark) && !ran.err.contains(is_mark), "the marks of a suggestion are printed\n{ran}");
    if ran.suggestions.is_empty() {
        return;
    }
    let typed = parse(["kubewright"].into_iter().chain(ran.command.split(' '))).ok();
    let cluster = typed.as_ref().and_then(|cli| cli.command.cluster().or(cli.global.name.as_deref()));
    // A path with spaces has fallen apart into words.
    let cluster = cluster.filter(|name| !name.is_empty() && !ran.command.contains('\''));
    for suggestion in &ran.suggestions {
        let words = split(suggestion);
        let has = |word: &str| words.iter().any(|one| one == word);
        let cli = parse(words.iter().map(String::as_str)).unwrap_or_else(|error| panic!("{suggestion}: {error}\n{ran}"));
        assert!(has("--state") || !ran.command.contains(" --state "), "{suggestion} lacks the state\n{ran}");
        let means = |name: &str| match cli.command.cluster().or(cli.global.name.as_deref()) {
            Some(named) => named == name,
            None => [name, "-f", "--plan", "clusters"].into_iter().any(has),
        };
        assert!(cluster.is_none_or(means) || ran.err.contains("no cluster"), "{suggestion} is of another cluster\n{ran}");
    }
}

/// The first error, on one line.
fn read_error(ran: &Ran) -> Option<String> {
    let mut lines = ran.err.lines().chain(ran.out.lines()).skip_while(|line| !line.starts_with("error: "));
    let first = lines.next()?;
    Some(flat(&lines.take_while(|line| line.starts_with("       ")).fold(first.to_owned(), |all, line| all + line)))
}

/// Runs each suggestion in a fork whose faults persist. None may be wrong usage. After a failure one must get past the error,
/// and after a success none may be refused; `./test` leaves that second half to CI.
/// With `KUBEWRIGHT_ADVICE_LOG=FILE` the verdicts are appended there, and no test fails for them.
pub fn follow(world: &World, ran: &Ran) {
    let error = read_error(ran).filter(|_| ![0, 2, 130].contains(&ran.code));
    if error.is_none() && super::size::is_smallest() {
        return;
    }
    let shape = format!("{error:?} {:?}", ran.suggestions).replace(|c: char| c.is_ascii_digit(), "");
    if matches!(world.store, Store::Folder(..)) || !FOLLOWED.with_borrow_mut(|followed| followed.insert(shape)) {
        return;
    }
    let is_run =
        |words: &Vec<String>| !words.iter().any(|word| NOT_RUN.iter().any(|(all, _)| all.iter().any(|one| word.ends_with(one))));
    let runnable = ran.suggestions.iter().map(|one| split(one)).filter(is_run);
    let results = Vec::from_iter(runnable.map(|words| run_in_fork(world, &words)));
    let said = flat(&ran.to_string());
    let is_excused = MAY_PERSIST.iter().any(|(phrase, _)| said.contains(phrase)) || results.len() < ran.suggestions.len();
    let is_stuck = error.is_some() && !is_excused && results.iter().all(|next| read_error(next) == error);
    let must_pass = [0, 2].contains(&ran.code) && !MAY_BE_REFUSED.iter().any(|(phrase, _)| said.contains(phrase));
    let is_refused = |next: &Ran| must_pass && next.code == 5;
    let fault = results.iter().find(|next| next.code == 64 || is_stuck || is_refused(next));
    match (std::env::var_os("KUBEWRIGHT_ADVICE_LOG"), fault) {
        (Some(file), _) => {
            let mut lines: String = results.iter().map(|next| format!("typed\t{}\t{}\n", next.command, next.code)).collect();
            lines.extend(fault.map(|_| format!("fault\t{}\t{said}\n", std::thread::current().name().unwrap_or_default())));
            std::fs::File::options().append(true).create(true).open(file).unwrap().write_all(lines.as_bytes()).unwrap();
        }
        (None, Some(next)) => panic!("the advice does not work\n{ran}\n{next}"),
        (None, None) => {}
    }
}

/// A runtime of its own keeps the test's clock where it is.
pub fn run_in_fork(world: &World, words: &[String]) -> Ran {
    let now = world.clock.now();
    let run = async || {
        let clock = Arc::new(VirtualClock::starting_at(now));
        let fork = World {
            store: Store::Memory(Arc::new(world.memory().fork(clock.clone()))),
            cloud: world.cloud.fork_with_faults(),
            nodes: world.nodes.fork(),
            ids: Arc::new(CountingIds::starting_at(1 << 32)),
            no_account: Mutex::new(world.no_account.lock().unwrap().clone()),
            clock,
            ..World::new()
        };
        fork.run_alone(&Vec::from_iter(words.iter().skip(1).map(String::as_str))).await
    };
    let in_runtime =
        || tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap().block_on(run());
    std::thread::scope(|scope| {
        std::thread::Builder::new().stack_size(16 << 20).spawn_scoped(scope, in_runtime).unwrap().join().unwrap()
    })
}
