//! The keys of Auto Scaling groups.

use crate::spec::read::Int;
use crate::spec::table::table;

table! {
    /// The size of an Auto Scaling group. With equal numbers it only replaces machines that are lost.
    ScaleKeys {
        /// The fewest machines.
        min: Int<0, 5000> = required;
        /// The most machines.
        max: Int<0, 5000> = required;
        /// The desired capacity with which the group is created. It has no effect later. Default: `min`.
        initial: Int<0, 5000> = optional;
    }
}
