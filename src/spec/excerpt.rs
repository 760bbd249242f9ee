//! Where one instance group stands in the text of a spec.

use std::ops::Range;

use toml_edit::{Document, Item, Table};

/// The lines from its `[[instance_group]]` to its last value. `None`: the groups are written inline.
pub fn group_lines(spec: &[u8], name: &str) -> Option<Range<usize>> {
    let text = std::str::from_utf8(spec).ok()?;
    let document = Document::parse(text).ok()?;
    let mut groups = document.get("instance_group")?.as_array_of_tables()?.iter();
    let group = groups.find(|group| group.get("name").and_then(Item::as_str) == Some(name))?;
    let last = end(group)?;
    let line_end = text.get(last..)?.find('\n').map_or(text.len(), |at| last + at + 1);
    Some(group.span()?.start..line_end)
}

fn end(table: &Table) -> Option<usize> {
    let ends = table.iter().filter_map(|(_, item)| match item {
        Item::Table(below) => end(below),
        Item::ArrayOfTables(all) => all.iter().filter_map(end).max(),
        value => value.span().map(|span| span.end),
    });
    ends.chain(table.span().map(|span| span.end)).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_has_its_own_tables_and_nothing_of_its_neighbours() {
        let group = "[[instance_group]]\nname = 'b'\nvolume.size_gib = 9\n[instance_group.labels]\n[[instance_group.hosts]]\nname = 'h' # é\n";
        for (before, after) in
            [("", ""), ("\u{feff}[[instance_group]]\nname = 'a'\n\n", "\n# Next.\n[[instance_group]]\nname = 'c'\n")]
        {
            for newline in ["\n", "\r\n"] {
                let text = format!("{before}{group}{after}").replace('\n', newline);
                assert_eq!(text[group_lines(text.as_bytes(), "b").unwrap()], group.replace('\n', newline));
            }
        }
        assert_eq!(group_lines(b"instance_group = [{ name = 'b' }]", "b"), None);
    }
}
