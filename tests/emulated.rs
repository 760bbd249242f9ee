//! The suites of ordinary tests that need the lab.

mod bootstrap_lab;
mod cloud_moto;
mod kubeadm;
mod support;
