//! `[etcd.events]`.

use crate::spec::read::List;
use crate::spec::table::table;
use crate::spec::values::hosts::EtcdUrl;
use crate::spec::values::machine::PathText;

table! {
    /// An etcd that you run, which holds the Events. It has to accept clients of the cluster's etcd CA.
    EventsEtcdKeys {
        /// The client URLs of its members, each `https://HOST:PORT`.
        endpoints: List<EtcdUrl> = required;
        /// A PEM file with the CAs of its server certificates.
        ca: PathText = required;
    }
}
