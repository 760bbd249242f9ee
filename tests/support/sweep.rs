//! The points that a sweep of whole commands tries.

use super::size::{is_sampled, is_smallest};

/// It is odd, so a sample alternates where the points come in pairs.
pub const STRIDE: usize = 5;

/// For the longest sweeps: all points in `./test slow`, every fifth in CI, and only the first in `./test`.
pub fn sample<T>(points: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    let stride = if is_sampled() { STRIDE } else { 1 };
    points.into_iter().step_by(stride).take(if is_smallest() { 1 } else { usize::MAX })
}

/// For sweeps of some seconds: every fifth point in `./test`, and all of them everywhere else.
pub fn thin<T>(points: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    points.into_iter().step_by(if is_smallest() { STRIDE } else { 1 })
}
