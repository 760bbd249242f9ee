//! The commands that work on the state store: its history, its copies, its move and its recovery.

pub(crate) mod activate;
pub(crate) mod copy_state;
pub(crate) mod history;
pub(crate) mod move_state;
pub(crate) mod recover;
