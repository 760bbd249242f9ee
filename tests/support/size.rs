//! How much of a long sweep the tests run. `KUBEWRIGHT_POINTS` is `one` in `./test` and `./test quick`, `few` in CI and for a
//! named suite, and `more` or `all` in `./test slow`.

/// Whether a sweep takes one of its two small samples.
pub fn is_sampled() -> bool {
    !std::env::var("KUBEWRIGHT_POINTS").is_ok_and(|which| which == "more" || which == "all")
}

/// Whether it takes the smaller one.
#[allow(dead_code, reason = "the unit tests include this file too")]
pub fn is_smallest() -> bool {
    std::env::var("KUBEWRIGHT_POINTS").is_ok_and(|which| which == "one")
}
