//! The keys of unattended repairs.

use crate::spec::table::table;
use crate::spec::values::machine::MachineType;

table! {
    /// Unattended repairs.
    RepairKeys {
        /// A small machine in an Auto Scaling group runs `repair` every minute. It needs the state in a bucket.
        runner: bool = default(false);
        /// The runner's EC2 instance type.
        machine_type: MachineType = default("t3.micro");
    }
}
