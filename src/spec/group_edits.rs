//! Adds and removes instance groups in the text of a spec. Comments and layout stay, and the result is not validated.

use toml_edit::{DocumentMut, Item, Table, TableLike, value};

use super::assign::{parse_document, render_document};
use crate::cluster::Runtime;

/// Appends a group of workers. It starts with the machine type, image and containerd of the first such group, or else of the first group.
/// `given`: the keys that are set afterwards.
pub fn add_group(spec: &[u8], name: &str, given: &[&str]) -> Result<Vec<u8>, String> {
    let mut document = parse_document(spec)?;
    let groups = list_groups(&document);
    let workers = groups.iter().find(|group| read_text(**group, "role") == Some("node"));
    let example = *workers.or(groups.first()).ok_or("the spec has no instance group")?;
    let mut group = Table::from_iter([("name", name), ("role", "node")]);
    if !example.contains_key("hosts") && !given.contains(&"scale") {
        group.insert("count", value(1));
    }
    let first_type = || example.get("machine_types")?.as_array()?.get(0)?.as_str();
    let copied = [
        ("machine_type", read_text(example, "machine_type").or_else(first_type), "machine_types"),
        ("image", read_text(example, "image"), "image"),
        ("ssh_user", read_text(example, "ssh_user"), "image"),
        ("runtime", read_text(example, "runtime").filter(|name| *name == Runtime::UpstreamContainerd.as_str()), "runtime"),
    ];
    for (key, text, unless) in copied {
        if let Some(text) = text.filter(|_| !given.contains(&unless)) {
            group.insert(key, value(text));
        }
    }
    match document.get_mut("instance_group") {
        Some(Item::ArrayOfTables(tables)) => tables.push(group),
        inline => inline.and_then(Item::as_array_mut).ok_or("`instance_group` is not a list")?.push(group.into_inline_table()),
    }
    Ok(render_document(&document, spec))
}

pub fn remove_group(spec: &[u8], name: &str) -> Result<Vec<u8>, String> {
    let mut document = parse_document(spec)?;
    let stays = |group: &dyn TableLike| read_text(group, "name") != Some(name);
    match document.get_mut("instance_group") {
        Some(Item::ArrayOfTables(tables)) => tables.retain(|group| stays(group)),
        inline => {
            let groups = inline.and_then(Item::as_array_mut).ok_or("`instance_group` is not a list")?;
            groups.retain(|group| group.as_inline_table().is_none_or(|group| stays(group)));
        }
    }
    Ok(render_document(&document, spec))
}

fn list_groups(document: &DocumentMut) -> Vec<&dyn TableLike> {
    (0_usize..).map_while(|index| document.get("instance_group")?.get(index)?.as_table_like()).collect()
}

fn read_text<'a>(group: &'a dyn TableLike, key: &str) -> Option<&'a str> {
    group.get(key)?.as_str()
}
