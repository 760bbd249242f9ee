//! The classes `\p{L}` and `\p{N}` of Unicode, by which IAM and ELB check tags.

use std::sync::LazyLock;

use regex_syntax::hir::{Class, ClassUnicode, HirKind};

/// `char::is_alphanumeric` would also take combining marks and circled letters.
static LETTERS_AND_NUMBERS: LazyLock<ClassUnicode> =
    LazyLock::new(|| match regex_syntax::parse(r"[\p{L}\p{N}]").map(|pattern| pattern.into_kind()) {
        Ok(HirKind::Class(Class::Unicode(class))) => class,
        _ => ClassUnicode::empty(),
    });

/// Characters beyond the Basic Multilingual Plane count as neither.
pub(super) fn is_letter_or_number(character: char) -> bool {
    let is_in_class = || LETTERS_AND_NUMBERS.iter().any(|range| (range.start()..=range.end()).contains(&character));
    character.is_ascii_alphanumeric() || (!character.is_ascii() && character.len_utf16() == 1 && is_in_class())
}
