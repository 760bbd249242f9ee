//! The keys of a container's resources.

use crate::spec::table::table;
use crate::spec::values::quantity::{Cpu, Memory};

table! {
    /// Resources of a container.
    ResourceKeys {
        /// What the scheduler reserves for it.
        requests: QuantityKeys = optional;
        /// The most that it may use.
        limits: QuantityKeys = optional;
    }
}

table! {
    /// Quantities, as Kubernetes writes them.
    QuantityKeys {
        /// CPUs, such as "100m" or "2".
        cpu: Cpu = optional;
        /// Memory, such as "256Mi" or "1Gi".
        memory: Memory = optional;
    }
}
