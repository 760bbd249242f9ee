//! Which points are tried. Most calls recur in every life: each place meets each trouble once, and its repeats are drawn.
//! That is `KUBEWRIGHT_POINTS=more`, as in `./test slow`. `all` tries them all. `few`, the default, draws a tenth of those of `more`,
//! and `one`, as in `./test`, a fiftieth.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use kubewright::cloud::fake::draw;

use crate::promises::calm::Calm;
use crate::promises::gate::Site;
use crate::promises::lives::Life;
use crate::promises::spoilt;

/// The share of repeats that is tried.
const SHARE: f64 = 0.2;
/// The share of all those points that `few` tries, with an unoptimised library.
const FEW: f64 = 0.1;
const SMALLEST: f64 = 0.02;

/// For each place the life and the number of the call that reach it first.
static FIRST: LazyLock<BTreeMap<Site, (&str, usize)>> = LazyLock::new(|| {
    let find = || async {
        let mut first = BTreeMap::new();
        for life in spoilt::lives() {
            for (n, site) in Calm::of(life, 1).await.sites.into_iter().enumerate() {
                first.entry(site).or_insert((life.name, n));
            }
        }
        first
    };
    // Whoever asks is in a runtime already.
    std::thread::spawn(move || crate::promises::virtually(find())).join().expect("a life fails without any trouble")
});

/// Whether all points are asked for, or one by its name.
pub fn is_whole() -> bool {
    std::env::var("KUBEWRIGHT_POINTS").is_ok_and(|which| which == "all") || std::env::var_os("KUBEWRIGHT_POINT").is_some()
}

pub fn is_few() -> bool {
    crate::support::size::is_sampled() && !is_whole()
}

/// Whether `few` leaves this point out. It leaves out the same ones in every run.
pub fn is_left_out(point: &str) -> bool {
    is_few() && draw(1, &[point]) >= if crate::support::size::is_smallest() { SMALLEST } else { FEW }
}

/// Whether a point that repeats another is tried. The same ones are in every run.
pub fn is_drawn(point: &str) -> bool {
    is_whole() || draw(0, &[point]) < SHARE
}

/// Whether no earlier call of any life reaches this place.
pub fn is_first(life: Life, n: usize, site: &Site) -> bool {
    FIRST.get(site) == Some(&(life.name, n))
}

/// Whether a life of P2 reaches this place.
pub fn is_reached(site: &Site) -> bool {
    FIRST.contains_key(site)
}
