//! The spec as a user meets it: what is accepted, what is refused, and how that reads.

mod additions;
mod chaos;
mod disk;
mod events_etcd;
mod examples;
mod hosts;
mod kops;
mod kops_fields;
mod kops_published;
mod kops_safety;
mod login;
mod mistakes;
mod proposals;
mod public_keys;
mod screen;
mod size;
mod typed;
mod types;
mod urls;
mod world;
