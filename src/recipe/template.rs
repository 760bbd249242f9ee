//! Templates, escaped by file type: what a value becomes depends on where it lands, never on who wrote the template.
//!
//! `*.yaml.j2` and `*.toml.j2`: JSON (a JSON string is a YAML and a TOML string). `*.sh.j2`: one quoted shell word.
//! `*.tf.j2`: JSON without what HCL would interpolate.
//! Anything else is refused, as is an undefined value.
//!
//! A release build embeds the templates. A dev build reads them from their directory, so that an edit compiles nothing.

use std::fmt::Write as _;
use std::sync::LazyLock;

use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Serde, Value, ValueKind};
use minijinja::{AutoEscape, Environment, Error, ErrorKind, Output, State, UndefinedBehavior};
use serde::Serialize;

#[derive(rust_embed::Embed)]
#[folder = "templates"]
struct Templates;

/// Every template by its path below `templates/`. Programs in Python are sent as they are.
static PATHS: LazyLock<Vec<String>> =
    LazyLock::new(|| Templates::iter().filter(|path| path.ends_with(".j2")).map(String::from).collect());

fn read_template(path: &str) -> Option<String> {
    String::from_utf8(Templates::get(path)?.data.into_owned()).ok()
}

/// The path of the shell template `<directory>/<name>.sh.j2`.
pub(super) fn script(name: &str) -> Option<&'static str> {
    let is_it = |path: &&str| path.split_once('/').and_then(|(_, file)| file.strip_suffix(".sh.j2")) == Some(name);
    PATHS.iter().map(String::as_str).find(is_it)
}

static ENVIRONMENT: LazyLock<Environment<'static>> = LazyLock::new(|| {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    if let Ok(syntax) = SyntaxConfig::builder().keep_trailing_newline(true).trim_blocks(true).lstrip_blocks(true).build() {
        environment.set_syntax(syntax);
    }
    environment.set_auto_escape_callback(|name| AutoEscape::Custom(kind_of(name).into()));
    environment.set_formatter(write_escaped);
    environment.add_global("docker_key", crate::cluster::pins::DOCKER_KEY.newest().version);
    environment.add_global("tag_with_etcdutl", super::steps::WITH_ETCDUTL);
    environment.add_global("address_path", super::timers::select_address_labels());
    environment.add_filter("key", yaml_key);
    environment.add_filter("spaces", |depth: usize| Value::from_safe_string("  ".repeat(depth)));
    // A template is compiled at its first use: a plan needs few of them.
    environment.set_loader(|name| Ok(read_template(name)));
    environment
});

/// Renders a template of `templates/`; the error names the template and the line.
pub(crate) fn render(name: &str, values: impl Serialize) -> Result<String, String> {
    let template = ENVIRONMENT.get_template(name).map_err(|error| explain(name, &error))?;
    let rendered = template.render(Serde(values)).map_err(|error| explain(name, &error));
    #[cfg(test)]
    if let (Some(directory), Ok(text)) = (std::env::var_os("KUBEWRIGHT_RENDERED"), &rendered) {
        // For `.ci/lint`. Scripts of the same length have taken the same branches, so one of them is enough.
        let file = format!("{}.{}", name.replace('/', "-"), text.lines().count());
        if let Ok(mut file) = std::fs::File::create_new(std::path::Path::new(&directory).join(file)) {
            std::io::Write::write_all(&mut file, text.as_bytes()).expect("the disk has room");
        }
    }
    rendered
}

/// A key of a YAML mapping: bare where every reader takes it for text, in quotes otherwise.
fn yaml_key(text: &str) -> Value {
    const WORDS: [&str; 8] = ["true", "false", "null", "yes", "no", "on", "off", "nan"];
    let plain =
        text.len() > 1 && text.starts_with(|c: char| c.is_ascii_alphabetic()) && text.bytes().all(|b| b.is_ascii_alphanumeric());
    match plain && !WORDS.contains(&text.to_ascii_lowercase().as_str()) {
        true => Value::from_safe_string(text.to_owned()),
        false => Value::from(text),
    }
}

fn explain(name: &str, error: &Error) -> String {
    let line = error.line().map(|line| format!(":{line}")).unwrap_or_default();
    format!("templates/{name}{line}: {}", error.detail().map_or_else(|| error.kind().to_string(), str::to_string))
}

fn kind_of(name: &str) -> &'static str {
    match name.strip_suffix(".j2").and_then(|name| name.rsplit_once('.')) {
        Some((_, "yaml" | "toml")) => "json",
        Some((_, "sh")) => "sh",
        Some((_, "tf")) => "hcl",
        _ => "refused",
    }
}

fn write_escaped(out: &mut Output<'_>, state: &mut State<'_, '_>, value: &Value) -> Result<(), Error> {
    let refuse = |why: String| Err(Error::new(ErrorKind::BadEscape, why));
    if value.is_undefined() || value.is_none() {
        return refuse("a value is missing".into());
    }
    if value.is_safe() {
        return out.write_str(&value.to_string()).map_err(Into::into);
    }
    match state.auto_escape() {
        AutoEscape::Custom(kind) if kind == "json" || kind == "hcl" => {
            let json =
                serde_json::to_string(value).map_err(|error| Error::new(ErrorKind::BadSerialization, error.to_string()))?;
            let json = if kind == "hcl" { json.replace("${", "$${").replace("%{", "%%{") } else { json };
            out.write_str(&ascii_json(&json)).map_err(Into::into)
        }
        AutoEscape::Custom(kind) if kind == "sh" => match value.kind() {
            ValueKind::String | ValueKind::Number => match shell_word(&value.to_string()) {
                Some(word) => out.write_str(&word).map_err(Into::into),
                None => refuse("a NUL byte cannot be given to a shell".into()),
            },
            kind => refuse(format!("a {kind} is not a shell word")),
        },
        _ => refuse("unknown file type of a template".into()),
    }
}

/// JSON text in ASCII. YAML and TOML read it alike; raw they differ on U+0085, U+2028 and U+FEFF. Beyond the BMP they know `\U`,
/// and not JSON's surrogate pairs.
fn ascii_json(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    for character in json.chars() {
        match u32::from(character) {
            0x20..=0x7e => text.push(character),
            code @ ..=0xffff => drop(write!(text, "\\u{code:04x}")),
            code => drop(write!(text, "\\U{code:08x}")),
        }
    }
    text
}

/// One word for a POSIX shell: single quotes keep everything but themselves. `None` where the text holds a NUL.
pub(crate) fn shell_word(text: &str) -> Option<String> {
    (!text.contains('\0')).then(|| format!("'{}'", text.replace('\'', r"'\''")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_template_loads_has_a_known_type_and_never_bypasses_escaping() {
        for name in PATHS.iter() {
            let text = read_template(name).unwrap();
            if let Err(error) = ENVIRONMENT.get_template(name) {
                panic!("{name}: {error}");
            }
            assert_ne!(kind_of(name), "refused", "{name}");
            assert!(!text.split('|').skip(1).any(|filter| filter.trim_start().starts_with("safe")), "{name}: `safe` filter");
        }
    }

    #[test]
    fn every_script_is_found_by_its_name() {
        for path in PATHS.iter() {
            let name = path.split_once('/').and_then(|(_, file)| file.strip_suffix(".sh.j2"));
            assert!(name.is_none_or(|name| script(name) == Some(path)), "another script has the name of {path}");
        }
    }

    #[test]
    fn no_template_file_is_forgotten() {
        for path in Templates::iter().filter(|path| !path.ends_with(".py") && !path.contains("__pycache__")) {
            assert!(PATHS.iter().any(|known| *known == path), "{path} is not a template");
        }
    }
}
