//! YAML documents as trees that know their lines, and which of their fields have been read.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::Value;
use serde_saphyr::Spanned;

use crate::clean;

/// Fields that hold scripts, manifests or policies, which have placeholders of their own.
const VERBATIM: [&str; 14] = [
    "additionalConfig",
    "agentPodAnnotations",
    "externalCoreFile",
    "podAnnotations",
    "webhookTemplate",
    "additionalPolicies",
    "additionalUserData",
    "annotations",
    "authentication",
    "configOverride",
    "fileAssets",
    "hooks",
    "iam",
    "data",
];

#[derive(Debug)]
pub struct Node {
    /// Of its key, if it has one.
    pub line: u64,
    pub content: Content,
    is_read: Cell<bool>,
    /// The names of all fields that were looked for here.
    asked: RefCell<BTreeSet<String>>,
}

#[derive(Debug)]
pub enum Content {
    Scalar(Value),
    List(Vec<Node>),
    Map(Vec<(String, Node)>),
}

/// The error is a line, if one is known, and the reason.
pub fn documents(text: &str) -> Result<Vec<Node>, (Option<u64>, String)> {
    const TEMPLATE: &str = "it is a template that is not filled in; render it first, for example with `kops toolbox template`";
    let options = serde_saphyr::options! {
        strict_booleans: true,
        with_snippet: false,
        budget: serde_saphyr::budget! { max_documents: 20_000, max_nodes: 400_000, enforce_alias_anchor_ratio: false },
    };
    let read = serde_saphyr::from_multiple_with_options::<Spanned<Content>>(text.trim_start_matches('\u{feff}'), options);
    let all: Vec<Node> = match read {
        Ok(all) => all.into_iter().map(Node::from).collect(),
        Err(error) => {
            let (line, why) = (error.location().map(|place| place.line()), clean::line(&error.to_string()));
            let template = (1..).zip(text.lines()).find(|(_, line)| line.contains("{{") && !line.trim_start().starts_with('#'));
            return Err(match template {
                _ if ["alias", "budget"].iter().any(|word| why.contains(word)) => {
                    (line, format!("it is too large once its aliases are expanded: {why}"))
                }
                Some((line, _)) => (Some(line), TEMPLATE.into()),
                None => (line, format!("it is not YAML: {why}")),
            });
        }
    };
    match all.iter().filter(|document| document.is_kops()).find_map(Node::placeholder) {
        Some(line) => Err((Some(line), TEMPLATE.into())),
        None => Ok(all),
    }
}

impl From<Spanned<Content>> for Node {
    fn from(read: Spanned<Content>) -> Self {
        Self::new(read.referenced.line(), read.value)
    }
}

impl Node {
    fn new(line: u64, content: Content) -> Self {
        Self { line, content, is_read: Cell::new(false), asked: RefCell::default() }
    }

    pub fn list_asked(&self) -> BTreeSet<String> {
        self.asked.borrow().clone()
    }

    pub fn is_kops(&self) -> bool {
        self.get("apiVersion").and_then(Self::text).is_some_and(|version| version.starts_with("kops"))
    }

    fn placeholder(&self) -> Option<u64> {
        match &self.content {
            Content::Scalar(value) => value
                .as_str()
                .filter(|text| text.contains("{{") || text.contains("${") || text.starts_with('$'))
                .map(|_| self.line),
            Content::List(items) => items.iter().find_map(Self::placeholder),
            Content::Map(fields) => {
                fields.iter().filter(|(key, _)| !VERBATIM.contains(&key.as_str())).find_map(|(_, node)| node.placeholder())
            }
        }
    }

    /// The field at a path such as `api.loadBalancer.type`, unless it is null. It does not count as read.
    pub fn get(&self, path: &str) -> Option<&Self> {
        let found = path.split('.').try_fold(self, |node, name| {
            node.asked.borrow_mut().insert(name.into());
            node.fields().iter().find(|(key, _)| key == name).map(|(_, node)| node)
        });
        found.filter(|node| !matches!(node.content, Content::Scalar(Value::Null)))
    }

    /// What `read` makes of a field. Only then does the field count as read, so one of a wrong type is reported.
    pub fn take<'a, T>(&'a self, path: &str, read: impl FnOnce(&'a Self) -> Option<T>) -> Option<T> {
        let node = self.get(path)?;
        read(node).inspect(|_| node.mark())
    }

    pub fn mark(&self) {
        self.is_read.set(true);
    }

    /// Marks the fields at these paths, which spaces separate.
    pub fn mark_fields(&self, paths: &str) {
        paths.split_whitespace().filter_map(|path| self.get(path)).for_each(Self::mark);
    }

    pub fn is_read(&self) -> bool {
        self.is_read.get()
    }

    pub fn fields(&self) -> &[(String, Self)] {
        if let Content::Map(fields) = &self.content { fields } else { &[] }
    }

    pub fn items(&self) -> &[Self] {
        if let Content::List(items) = &self.content { items } else { &[] }
    }

    /// Any scalar but an empty one, as text.
    pub fn text(&self) -> Option<String> {
        match &self.content {
            Content::Scalar(Value::String(text)) => Some(text.clone()).filter(|text| !text.is_empty()),
            Content::Scalar(Value::Null) | Content::List(_) | Content::Map(_) => None,
            Content::Scalar(other) => Some(other.to_string()),
        }
    }

    pub fn number(&self) -> Option<u64> {
        self.text()?.parse().ok()
    }

    pub fn flag(&self) -> Option<bool> {
        self.text()?.parse().ok()
    }

    pub fn texts(&self) -> Option<Vec<String>> {
        if let Content::List(items) = &self.content { items.iter().map(Self::text).collect() } else { None }
    }

    /// A map of scalars, as texts.
    pub fn pairs(&self) -> Option<serde_json::Map<String, Value>> {
        let Content::Map(fields) = &self.content else { return None };
        let text = |node: &Self| matches!(node.content, Content::Scalar(_)).then(|| node.text().unwrap_or_default());
        fields.iter().map(|(key, node)| Some((key.clone(), text(node)?.into()))).collect()
    }

    pub fn json(&self) -> Value {
        match &self.content {
            Content::Scalar(value) => value.clone(),
            Content::List(items) => items.iter().map(Self::json).collect(),
            Content::Map(fields) => fields.iter().map(|(key, node)| (key.clone(), node.json())).collect(),
        }
    }
}

impl<'de> Deserialize<'de> for Content {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Any)
    }
}

struct Any;

macro_rules! scalars {
    ($($visit:ident: $type:ty),*) => {
        $(fn $visit<E>(self, value: $type) -> Result<Content, E> {
            Ok(Content::Scalar(value.into()))
        })*
    };
}

impl<'de> Visitor<'de> for Any {
    type Value = Content;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("YAML")
    }

    scalars!(visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_f64: f64, visit_str: &str);

    fn visit_unit<E>(self) -> Result<Content, E> {
        Ok(Content::Scalar(Value::Null))
    }

    fn visit_none<E>(self) -> Result<Content, E> {
        Ok(Content::Scalar(Value::Null))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Content, A::Error> {
        let items = std::iter::from_fn(|| list.next_element::<Spanned<Content>>().transpose());
        items.map(|item| item.map(Node::from)).collect::<Result<_, _>>().map(Content::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Content, A::Error> {
        let mut fields = vec![];
        while let Some((key, content)) = map.next_entry::<Spanned<String>, Content>()? {
            fields.push((key.value, Node::new(key.referenced.line(), content)));
        }
        Ok(Content::Map(fields))
    }
}
