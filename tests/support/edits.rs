//! Edits of a spec, as one line of text.

use serde_json::{Map, Value};

use super::world::OTHER_KEY;

/// A spec as a tree.
#[derive(Clone, Debug, PartialEq)]
pub struct Spec(pub Value);

impl Spec {
    pub fn parse(text: &str) -> Self {
        Self(toml::from_str(text).unwrap_or_else(|error| panic!("{error}\n{text}")))
    }

    pub fn text(&self) -> String {
        toml::to_string(&self.0).unwrap()
    }

    /// Applies the parts of an edit, which `;` separates: `PATH = VALUE` sets, `PATH += VALUE` appends, `-PATH` removes. In a path,
    /// `@NAME` is an instance group, and an entry of a list goes by its name. `None`: the spec lacks what the edit is about.
    pub fn edited(&self, edit: &str) -> Option<Self> {
        let mut tree = self.0.clone();
        for part in edit.replace("OTHER_KEY", OTHER_KEY).split(';').map(str::trim) {
            let (path, value) =
                part.split_once(" = ").filter(|(path, _)| !path.contains(' ')).or(part.split_once(" += ")).unzip();
            let path = path.unwrap_or_else(|| &part[1..]).replace('@', "instance_group.");
            let mut names: Vec<&str> = path.split('.').collect();
            let last = names.pop()?;
            let parent = names.into_iter().try_fold(&mut tree, child)?;
            match value.map(|value| Self::parse(&format!("value = {value}")).0["value"].take()) {
                Some(value) if part.contains(" += ") => child(parent, last)?.as_array_mut()?.push(value),
                Some(value) => drop(parent.as_object_mut()?.insert(last.into(), value)),
                None => match parent {
                    Value::Array(list) => drop(list.remove(list.iter().position(|entry| entry["name"] == last)?)),
                    table => drop(table.as_object_mut()?.remove(last)?),
                },
            }
        }
        Some(Self(tree)).filter(|edited| edited != self)
    }
}

fn child<'a>(parent: &'a mut Value, name: &str) -> Option<&'a mut Value> {
    match parent {
        Value::Array(list) => list.iter_mut().find(|entry| entry["name"] == name),
        table => Some(table.as_object_mut()?.entry(name).or_insert_with(|| Map::new().into())),
    }
}
