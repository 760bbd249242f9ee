//! What single values must look like: one type per kind of value, each with its grammar and its words.

pub(crate) mod account;
pub(crate) mod authentication;
pub(crate) mod charts;
pub(crate) mod components;
pub(crate) mod dns;
pub(crate) mod features;
pub(crate) mod hooks;
pub(crate) mod hosts;
pub(crate) mod images;
pub(crate) mod kube;
pub(crate) mod machine;
pub(crate) mod names;
pub(crate) mod net;
pub(crate) mod ports;
pub(crate) mod quantity;
pub(crate) mod words;

use super::problem::{Code, Fault, quoted};
use super::read::Text;

fn not<T: Text>(code: Code, text: &str) -> Fault {
    Fault::new(code, format!("{} is not {}", quoted(text), T::WHAT))
}

/// Whether a text has letters, digits and these further characters, and nothing else.
fn is_of(text: &str, more: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || more.contains(c))
}

/// Types of texts that one function accepts or refuses.
macro_rules! texts {
    ($code:expr; $($type:ident, $what:literal, $fits:expr;)*) => {$(
        #[derive(Clone, Debug)]
        pub(crate) struct $type(pub String);

        impl Text for $type {
            const WHAT: &'static str = $what;

            fn parse(text: &str) -> Result<Self, Fault> {
                if $fits(text) { Ok(Self(text.to_owned())) } else { Err(super::not::<Self>($code, text)) }
            }
        }
    )*};
}

use texts;
