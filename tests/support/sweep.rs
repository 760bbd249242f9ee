//! The points that a sweep of whole commands tries.

use super::size::is_sampled;

/// It is odd, so a sample alternates where the points come in pairs.
const STRIDE: usize = 5;

/// All points in `./test slow`, every fifth in `./test`, and only the first in `./test quick`.
pub fn sample<T>(points: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    let is_quick = std::env::var("KUBEWRIGHT_POINTS").is_ok_and(|size| size == "one");
    let stride = if is_sampled() { STRIDE } else { 1 };
    points.into_iter().step_by(stride).take(if is_quick { 1 } else { usize::MAX })
}
