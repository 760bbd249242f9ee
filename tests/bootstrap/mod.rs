//! Bootstrap against real programs: OpenSSH's server, client key tools and agent on 127.0.0.1.

mod bundle;
mod crowd;
mod goldens;
mod login;
mod nodes;
mod pair;
mod programs;
mod proxy;
mod render;
mod ssh;
mod sshd;
