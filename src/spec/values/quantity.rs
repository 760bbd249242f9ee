//! Kubernetes' quantities of CPU and memory.

use super::texts;
use crate::cluster::NO_QUANTITY;
use crate::spec::problem::{Code, Fault};
use crate::spec::read::Text;

/// In bytes. Less is a forgotten or mistaken unit, as in "256" and "256m".
const LEAST_MEMORY: f64 = 1e6;

texts! {
    Code::Component;
    Cpu, "a number of CPUs, such as \"100m\" or \"2\"", is_cpu;
    Memory, "an amount of memory, such as \"256Mi\" or \"1Gi\"", is_memory;
}

fn is_cpu(text: &str) -> bool {
    let has_unit = text.ends_with(|last: char| last == 'm' || last.is_ascii_digit());
    text == NO_QUANTITY || (has_unit && parse_quantity(text).is_some_and(|cpus| cpus >= 0.001))
}

fn is_memory(text: &str) -> bool {
    text == NO_QUANTITY || parse_quantity(text).is_some_and(|bytes| bytes >= LEAST_MEMORY)
}

/// In CPUs or bytes.
pub(crate) fn parse_quantity(text: &str) -> Option<f64> {
    let unit = text.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
    let number: f64 = text.strip_suffix(unit)?.parse().ok()?;
    let (base, power): (f64, i32) = match unit {
        "m" => return Some(number / 1000.0),
        "" => return Some(number),
        "k" => (1000.0, 1),
        "M" => (1000.0, 2),
        "G" => (1000.0, 3),
        "Ki" => (1024.0, 1),
        "Mi" => (1024.0, 2),
        "Gi" => (1024.0, 3),
        _ => return None,
    };
    Some(number * base.powi(power))
}
