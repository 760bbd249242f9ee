//! The arithmetic of etcd's quorum.

/// The voting members of etcd, and how many of them are known to be healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorum {
    pub voters: usize,
    pub healthy: usize,
}

impl Quorum {
    /// All voters are healthy.
    pub fn full(voters: usize) -> Self {
        Self { voters, healthy: voters }
    }

    /// The quorum that is left while `down` of the healthy voters are down.
    #[must_use]
    pub fn less(self, down: usize) -> Self {
        Self { healthy: self.healthy.saturating_sub(down), ..self }
    }

    /// How many voters must agree (etcd FAQ, "Why an odd number of cluster members?").
    pub fn needed(self) -> usize {
        self.voters / 2 + 1
    }

    /// How many more healthy voters may fail.
    pub fn failure_tolerance(self) -> usize {
        self.healthy.saturating_sub(self.needed())
    }

    pub fn is_kept(self) -> bool {
        self.healthy >= self.needed()
    }
}

impl std::fmt::Display for Quorum {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} of {} etcd members healthy, {} needed", self.healthy, self.voters, self.needed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tolerates_the_failures_of_etcds_own_table() {
        for (voters, tolerance) in [(1, 0), (2, 0), (3, 1), (4, 1), (5, 2), (6, 2), (7, 3)] {
            let full = Quorum::full(voters);
            assert_eq!(full.failure_tolerance(), tolerance);
            assert!(full.less(tolerance).is_kept() && !full.less(tolerance + 1).is_kept(), "{voters}");
        }
        assert!(!Quorum::full(0).is_kept());
    }
}
