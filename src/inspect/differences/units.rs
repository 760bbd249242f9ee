//! The directives and variables that a systemd unit has with all of its drop-ins.

use crate::desired::settings::Said;

/// `text` is what `print_unit` of `templates/adoption/units.sh.j2` prints.
pub(super) fn add_unit(settings: &mut Said, unit: &str, text: &str) {
    let (mut directives, mut variables) = (Said::new(), Said::new());
    let text = text.replace("\\\n", " ");
    for (name, value) in text.lines().filter(|line| !line.trim_start().starts_with(['#', ';'])).filter_map(split_assignment) {
        match name.as_str() {
            "Variable" => variables.extend(split_assignment(&value)),
            "Environment" => variables.extend(split_words(&value).filter_map(split_assignment)),
            _ if value.is_empty() => drop(directives.remove(&name)),
            _ if name.starts_with("Limit") => drop(directives.insert(name, value)),
            // Many directives are lists. Of the others, this shows a value that a later one overrides too.
            _ => drop(directives.entry(name).and_modify(|earlier| *earlier = format!("{earlier} {value}")).or_insert(value)),
        }
    }
    for name in directives.remove("UnsetEnvironment").unwrap_or_default().split_whitespace() {
        variables.remove(name);
    }
    directives.remove("EnvironmentFile");
    // The kubelet's flags are compared by its command line.
    if unit == "kubelet.service" {
        directives.remove("ExecStart");
        variables.retain(|name, _| !(name.starts_with("KUBELET_") && name.ends_with("_ARGS")));
    }
    settings.extend(directives.into_iter().map(|(name, value)| (format!("{unit}.{name}"), value)));
    settings.extend(variables.into_iter().map(|(name, value)| (format!("{unit}.Environment.{name}"), value)));
}

fn split_assignment(text: &str) -> Option<(String, String)> {
    let (name, value) = text.split_once('=')?;
    Some((name.trim().into(), value.trim().into()))
}

/// At spaces outside of quotes.
fn split_words(text: &str) -> impl Iterator<Item = &str> {
    let mut quote = None;
    let is_separator = move |c: char| {
        match quote {
            None if c == '"' || c == '\'' => quote = Some(c),
            Some(open) if c == open => quote = None,
            _ => {}
        }
        quote.is_none() && c.is_whitespace()
    };
    text.split(is_separator).map(|word| word.trim_matches(['"', '\'']))
}
