//! Quotes: what stands inside of them, and where they are missing.

use crate::spec::place::{Span, line_around};
use crate::spec::problem::{Code, Fault, quoted};

/// Quotes of word processors, which mean nothing to TOML.
const TYPOGRAPHIC: [char; 9] = ['“', '”', '„', '‟', '‘', '’', '‚', '«', '»'];

/// Tables whose keys people choose, so that they may need quotes.
const FREE_KEYS: [&str; 5] = ["labels", "tags", "extra_args", "extra_envs", "kubelet_args"];

/// Replaces characters that stand neither in a string nor in a comment, each by as many as it has bytes.
pub(super) fn outside(text: &str, other: impl Fn(char) -> Option<char>) -> String {
    let mut out = String::with_capacity(text.len());
    // What ends the string or comment that is open.
    let mut until: Option<&str> = None;
    let mut rest = text;
    while let Some(c) = rest.chars().next() {
        let mut taken = c.len_utf8();
        match until {
            Some(end) if rest.starts_with(end) => {
                taken = end.len();
                until = None;
            }
            // An escaped quote ends nothing.
            Some("\"" | "\"\"\"") if c == '\\' => taken += rest.chars().nth(1).map_or(0, char::len_utf8),
            // A string of one line ends there, closed or not.
            Some("\"" | "'") if c == '\n' => until = None,
            Some(_) => {}
            None => {
                let begins = ["\"\"\"", "'''", "\"", "'"].into_iter().find(|quote| rest.starts_with(quote));
                taken = begins.map_or(taken, str::len);
                until = begins.or((c == '#').then_some("\n"));
                if let Some(other) = other(c) {
                    out.extend(std::iter::repeat_n(other, c.len_utf8()));
                    rest = rest.get(taken..).unwrap_or_default();
                    continue;
                }
            }
        }
        let (now, later) = rest.split_at(taken.min(rest.len()));
        out.push_str(now);
        rest = later;
    }
    out
}

/// The key or value around a byte at which the parser stumbled, if all that it lacks is quotes.
pub(super) fn missing(text: &str, at: usize) -> Option<(Span, Fault)> {
    let start = statement(text, at);
    let span = word(text.get(start..)?, at.checked_sub(start)?)?;
    let (span, is_key) = (start + span.0.start..start + span.0.end, span.1);
    let typed = text.get(span.clone())?;
    let plain = typed.trim_matches(TYPOGRAPHIC);
    if plain.is_empty() || typed.contains(['"', '\'']) {
        return None;
    }
    let fault = |message: String| Fault::new(Code::Syntax, message);
    if is_key {
        // The first part of `tags.team/owner` is a table's name.
        let inside = |table: &&&str| plain.strip_prefix(**table).is_some_and(|rest| rest.starts_with('.'));
        let (table, plain) = FREE_KEYS.iter().find(inside).map_or(("", plain), |table| plain.split_at(table.len() + 1));
        let bare = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        let message = format!("the key {} must be in quotes", quoted(plain));
        return (!typed.chars().all(bare))
            .then(|| (span, fault(message).help(format!("write {table}\"{}\" = ...", plain.escape_debug()))));
    }
    // What looks like a number is a wrong number rather than a text.
    if typed.matches('.').count() < 2 && typed.chars().all(|c| c.is_ascii_digit() || matches!(c, '.' | '_' | '+' | '-')) {
        return None;
    }
    let message = if plain == typed { "text must be in quotes" } else { "text must be in straight quotes" };
    Some((span, fault(message.into()).help(format!("write \"{}\"", plain.escape_debug()))))
}

/// Lines that an array may have above the one in question; of a longer one the line stands for itself.
const LONGEST_ARRAY: usize = 200;

/// Where the key, table or array begins that a byte belongs to.
fn statement(text: &str, at: usize) -> usize {
    let own = line_around(text, at).0;
    let mut start = own;
    for _ in 0..LONGEST_ARRAY {
        let Some(before) = start.checked_sub(1) else { break };
        let (above, line) = line_around(text, before);
        let line = line.trim();
        if line.split_once('=').is_some_and(|(_, value)| value.trim_start().starts_with('[') && !value.contains(']')) {
            return above;
        }
        if line.starts_with('[') || line.ends_with(']') {
            break;
        }
        start = above;
    }
    own
}

/// The key or value in which a byte lies, with whether it is a key: all up to the next sign that ends it.
fn word(text: &str, at: usize) -> Option<(Span, bool)> {
    let mut open: Vec<char> = vec![];
    let (mut start, mut is_value, mut quote, mut comment) = (0, false, None, false);
    for (here, c) in text.char_indices().chain([(text.len(), '\n')]) {
        if c == '\n' {
            (quote, comment) = (None, false);
        } else if comment {
            continue;
        } else if quote.is_some() {
            quote = quote.filter(|quote| *quote != c);
            continue;
        }
        let inside = open.last().copied();
        let ends = match c {
            '"' | '\'' => {
                quote = Some(c);
                false
            }
            '=' => !is_value,
            ',' => inside.is_some(),
            '\n' | '#' | '[' | ']' | '{' | '}' => true,
            _ => false,
        };
        if !ends {
            continue;
        }
        let typed = text.get(start..here)?;
        if at <= here && !typed.trim().is_empty() {
            let from = start + typed.len() - typed.trim_start().len();
            return (c == '=' || is_value).then(|| (from..from + typed.trim().len(), c == '='));
        }
        match c {
            // The header of a table.
            '[' if open.is_empty() && !is_value => return None,
            '[' | '{' => open.push(c),
            ']' | '}' => drop(open.pop()),
            '#' => comment = true,
            '\n' if open.is_empty() => return None,
            _ => {}
        }
        is_value = c == '=' || matches!(c, '[' | ',' | '\n' | '#') && open.last() == Some(&'[');
        start = here + c.len_utf8();
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_stands_outside_of_strings_and_comments_is_replaced() {
        let text = "a\u{a0}= \"b\u{a0}c\" #\u{a0}d\n'e\u{a0}' \u{a0}\"\\\"\u{a0}\"\u{a0}\n\"\"\"f\u{a0}\n\u{a0}\"\"\"\u{a0}'''\n\u{a0}'''\u{a0}\"open\u{a0}\n\u{a0}";
        let want = "a  = \"b\u{a0}c\" #\u{a0}d\n'e\u{a0}'   \"\\\"\u{a0}\"  \n\"\"\"f\u{a0}\n\u{a0}\"\"\"  '''\n\u{a0}'''  \"open\u{a0}\n  ";
        let replaced = outside(text, |c| (c == '\u{a0}').then_some(' '));
        assert_eq!(replaced, want);
        assert_eq!(replaced.len(), text.len());
    }

    #[test]
    fn the_whole_key_or_value_is_meant_however_it_is_typed() {
        for (line, at, what) in [
            ("labels = { example.com/tier = \"x\" }", "com", Some("example.com/tier")),
            ("labels = { a = \"b\", example.com/tier = \"x\" }", "/", Some("example.com/tier")),
            ("tags = { Owner:team = \"42\" }", "Owner", Some("Owner:team")),
            ("Cost Center = \"42\"", "Center", Some("Cost Center")),
            ("é = 1", "é", Some("é")),
            ("cidr = 10.20.0.0/16 # ours", "10", Some("10.20.0.0/16")),
            ("public_key = ssh-ed25519 AAAA= me@x", "AAAA", Some("ssh-ed25519 AAAA= me@x")),
            ("zones = [us-east-1a, us-east-1b]", "us-east-1b", Some("us-east-1b")),
            ("taints = [a=b:NoSchedule]", "a=b", Some("a=b:NoSchedule")),
            ("volume = { kind = gp3, size_gib = 40 }", "gp3", Some("gp3")),
            ("name = “demo”", "“", Some("demo")),
            ("kubernetes = 1.34.2", "1.34", Some("1.34.2")),
            ("count = 03", "03", None),
            ("count = ", " ", None),
            ("zones = [\n  \"us-east-1a\", # first\n  us-east-1b,\n]", "us-east-1b", Some("us-east-1b")),
            ("taints = [\"a=b:NoSchedule\",\n  c=d:NoSchedule]", "c=d", Some("c=d:NoSchedule")),
            ("[instance group]", "group", None),
            ("[[instance group]]", "group", None),
            ("apiVersion: v1", "v1", None),
            ("name = \"demo\" x", "x", None),
        ] {
            let found = missing(line, line.find(at).unwrap());
            let help = found.as_ref().and_then(|(_, fault)| fault.help.clone().map(|(help, _)| help));
            match what {
                Some(what) => {
                    assert!(help.as_ref().is_some_and(|help| help.starts_with(&format!("write \"{what}\""))), "{line}: {found:?}")
                }
                None => assert!(found.is_none(), "{line}: {found:?}"),
            }
        }
    }
}
