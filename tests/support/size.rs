//! How much of a long sweep the tests run.

/// Whether a sweep takes its small sample. `./test slow` sets `KUBEWRIGHT_POINTS=more`.
pub fn is_sampled() -> bool {
    !std::env::var("KUBEWRIGHT_POINTS").is_ok_and(|which| which == "more" || which == "all")
}
