//! Whole commands of the built binary against the lab: emulated AWS, real Linux machines, real sshd, real firewalls.
//!
//! Needs a lab that is up and has its bundle; `./test` sees to both. There is one account, so the tests run one after another, each
//! on an empty account, and each shares its cluster between as many checks as it can: a cluster of real Kubernetes costs a minute or two.

mod account;
mod admission;
mod autoscaler;
mod balancer;
mod broken;
mod bundle;
mod by_hand;
mod ca;
mod calico;
mod certificates;
mod cilium;
mod company;
mod component_metrics;
pub mod containerd;
mod crash;
mod credentials;
mod crowd;
mod daily;
mod dead;
pub mod debian;
mod defaults;
mod dual_stack;
mod dual_stack_access;
mod etcd;
mod events_etcd;
mod forwarding;
mod gpu;
mod hardening;
mod hooks;
mod hosts;
mod ingress;
mod joins;
mod kms;
mod kubernetes;
mod lifecycle;
mod live;
mod lock_out;
mod lost_zone;
mod members;
mod minors;
mod networks;
mod patch;
mod permissions;
mod pipelines;
mod pod_roles;
mod pods;
mod prepared_account;
mod private;
mod probe;
mod production;
mod race;
pub mod rack;
mod reconcile;
mod recovery;
mod repair;
mod restricted;
mod rolling;
mod rpm;
mod rules;
mod runner;
mod runtimes;
mod scaling;
mod scaling_beside;
mod services;
mod settings;
mod snapshots;
mod speed;
mod steps;
mod tenant;
mod terminal;
mod timers;
mod trial;
mod trouble;
mod upgrade;
mod upgrade_replace;
mod upgrade_rollback;
mod upgrade_speed;
mod used;
mod virtual_ip;
mod vm;
mod workloads;

use std::process::ExitCode;

use crate::support::lab::{self, Lab};
use crate::support::long::{Stage, list_stages, run_suite};
use crate::support::suites::time_trial;

type Test = fn(&Lab);

/// `tests/long/table.txt` says which of them are long. `./test integration` runs the others.
const TESTS: &[(&str, Test)] = &[
    ("minimal_lives_on_s3", lifecycle::minimal),
    ("the_workflow_of_the_guide_runs_under_its_two_roles", pipelines::workflow),
    ("the_log_of_a_killed_etcd_gives_every_acknowledged_write", recovery::replays_the_log),
    ("slow::ha_lives_on_disk", lifecycle::ha),
    ("private_addresses_and_names_mean_something_inside_of_their_vpc_alone", networks::apart),
    ("slow::a_private_cluster_is_reached_through_its_bastion_alone", private::private),
    ("dual_stack_instances_of_a_private_cluster_are_not_reached_over_ipv6", dual_stack_access::in_private_subnets),
    ("slow::a_cluster_from_flags_is_reached_by_ssh_logs_and_proxy_through_its_bastion", daily::private),
    ("slow::every_command_ends_with_twelve_workers_behind_a_bastion", crowd::every_command_ends),
    ("slow::a_tenant_of_a_vpc_has_roles_and_balancers_and_leaves_no_trace", tenant::leaves_no_trace),
    ("hosts_are_refused_taken_and_given_back_as_they_were", hosts::are_refused_taken_and_given_back),
    ("hosts_get_the_upstream_containerd_and_their_own_back", containerd::with_stand_ins),
    ("files_and_scripts_run_once_in_their_order_and_go_with_the_reset", hooks::run_once_in_their_order),
    ("slow::instances_run_scripts_and_a_failed_one_keeps_no_instance_of_a_deleted_cluster", hooks::on_instances),
    ("slow::hosts_with_a_life_of_their_own_are_reached_as_ssh_reaches_them", used::hosts),
    ("slow::machines_that_run_get_another_ssh_key", used::another_key),
    ("slow::machines_that_fail_are_named_and_gone_on_with", trouble::machines),
    ("slow::connections_that_are_lost_at_every_step_are_made_again", steps::cut),
    ("slow::a_run_that_is_ended_anywhere_is_gone_on_with", crash::ended),
    ("the_policy_is_enough_and_every_action_of_it_is_named", permissions::policy),
    ("iam::the_exported_policies_are_enough_for_the_first_cluster_and_no_more", permissions::first_cluster),
    ("iam::the_stack_of_the_production_guide_is_valid_and_admits_only_its_people", prepared_account::is_judged),
    ("iam::the_restricted_example_runs_under_the_rules_of_its_company", restricted::under_its_rules),
    ("iam::a_credential_process_runs_once_for_a_command", credentials::process_runs_once),
    ("iam::a_session_of_aws_login_is_used_or_asked_for", credentials::login_session),
    ("iam::an_untrusted_certificate_names_the_ca_bundle", credentials::untrusted_ca),
    ("the_first_cluster_of_the_readme_works_as_typed", defaults::first_cluster),
    ("the_production_guide_works_as_typed", production::live),
    ("the_first_cluster_gains_spot_a_login_and_an_ingress_by_edits", defaults::grown_cluster),
    ("an_ingress_gets_an_alb_and_a_name_and_the_delete_leaves_neither", ingress::with_pod_roles),
    ("one_edit_is_reconciled_through_two_kills_without_a_failed_request", reconcile::through_kills),
    ("a_paused_upgrade_gets_a_new_worker_and_its_revert_spares_the_untouched_one", reconcile::pauses_and_reverts),
    ("a_roll_keeps_the_machine_whose_pods_fail_elsewhere", pods::keep_serving),
    ("a_home_lab_is_changed_rebooted_restored_upgraded_and_reset", hosts::live),
    ("control_plane_joins_overlap_and_are_resumed_after_a_kill", joins::overlap),
    ("hosts_get_their_packages_from_apt_and_lose_them_with_the_reset", hosts::from_apt),
    ("hosts_with_dnf_and_firewalld_join_keep_their_versions_and_are_reset", rpm::hosts),
    ("a_company_cluster_behind_a_proxy_is_created_changed_rolled_and_deleted", company::behind_a_proxy),
    ("a_virtual_ip_follows_a_roll_a_host_that_leaves_and_a_loss_of_power", virtual_ip::follows),
    ("one_machine_runs_workloads_and_a_restore_keeps_the_taints_of_its_snapshot", hosts::one_machine),
    ("auto_scaling_groups_heal_scale_and_roll_without_a_failed_request", scaling::live),
    ("a_group_without_a_zone_behind_a_proxy_with_its_own_profile_follows_the_control_plane", scaling_beside::live),
    ("a_baked_image_joins_without_packages_and_karpenter_launches_a_machine", scaling::baked),
    ("a_live_cluster_gets_pod_roles_and_auto_scaling_groups_without_a_failed_request", pod_roles::added),
    ("the_same_fails_no_request_behind_a_load_balancer", pod_roles::added_behind_a_load_balancer),
    ("etcd_on_its_own_machines_grows_and_is_replaced_restored_and_upgraded", members::live),
    ("a_cluster_from_flags_without_a_zone_is_dumped_rolled_restored_parked_and_gets_a_zone", daily::live),
    ("opentofu_finds_no_change_in_its_network_after_create_roll_and_delete", daily::terraform),
    ("a_shop_keeps_its_data_and_its_balancer_through_a_roll_and_a_restore", workloads::rolled),
    ("a_shop_keeps_them_through_an_upgrade", workloads::upgraded),
    ("a_deleted_shop_comes_back_from_a_copy_of_its_state", workloads::copied),
    ("a_copy_of_the_state_gets_another_kms_key_for_every_object", kms::copy_follows_its_key),
    ("a_lost_zone_returns_and_is_then_left_without_a_lost_write", lost_zone::returns_and_is_left),
    ("a_full_volume_of_etcd_is_cured_by_a_larger_size", recovery::grows_a_full_volume),
    ("a_volume_moves_to_another_cluster_as_the_guide_says", workloads::moved),
    ("the_api_gets_a_load_balancer_and_a_roll_behind_it_loses_no_request", balancer::loses_no_request),
    ("kubelets_that_sign_for_themselves_get_certificates_of_the_cluster", settings::signs),
    ("the_cas_are_brought_and_rotated_without_a_failed_request_also_when_killed_in_each_phase", ca::rotates),
    ("a_former_operator_is_locked_out_as_the_guide_says", lock_out::follows_the_guide),
    ("machines_join_and_settings_change_while_two_cas_are_trusted", ca::joins_meanwhile),
    ("auto_scaling_groups_and_pod_roles_follow_a_new_ca", scaling::follows_a_new_ca),
    ("a_cluster_is_restored_also_after_all_its_control_planes_were_lost", etcd::restores),
    ("a_roll_replaces_every_machine_while_api_and_workload_answer_also_when_killed_in_each_phase", rolling::rolls),
    ("a_gpu_host_joins_only_with_a_driver_and_runs_pods_through_the_handler", gpu::on_a_host),
    ("machines_of_debian_13_and_with_containerd_2_become_a_cluster", debian::thirteen),
    ("hosts_move_from_containerd_1_to_2_and_back_also_when_the_roll_is_killed", containerd::moves_and_returns),
    ("machines_with_sudo_rs_and_the_rust_coreutils_are_created_renewed_and_restored", debian::rust_programs),
    ("a_control_plane_and_a_worker_that_nobody_reaches_are_replaced_by_one_update", dead::replaced),
    ("an_upgrade_by_a_minor_goes_on_where_it_was_killed_while_the_api_answers", upgrade::upgrades),
    ("an_upgrade_replaces_the_workers_once_no_client_uses_what_goes_while_the_api_answers", upgrade_replace::replaces),
    ("what_is_wrong_is_named_and_fixed_by_the_next_run", broken::faults),
    ("cilium_carries_packets_enforces_policies_and_goes_with_the_reset", cilium::on_hosts),
    ("calico_carries_packets_and_enforces_a_policy_through_a_roll", calico::enforces_a_policy_through_a_roll),
    ("the_autoscaler_adds_a_machine_for_a_pending_pod_and_removes_it", autoscaler::adds_and_removes_a_machine),
    ("dual_stack_hosts_with_flannel_are_rolled_and_reset", dual_stack::with_flannel),
    ("dual_stack_hosts_with_cilium_are_rolled_and_reset", dual_stack::with_cilium),
    ("dual_stack_instances_join_with_the_addresses_that_ec2_lists", dual_stack::on_instances),
    ("dual_stack_instances_carry_ipv6_and_admit_only_what_the_spec_names", dual_stack_access::in_public_subnets),
    ("without_kube_proxy_services_survive_a_roll_of_the_control_plane", services::roll_without_a_zone),
    ("without_kube_proxy_a_host_follows_dns_settings_a_restore_and_a_new_ca", services::live_on_a_host),
    ("a_bundle_that_is_downloaded_from_a_mirror_makes_a_cluster", bundle::makes_a_cluster),
    ("one_flag_is_timed_beside_an_edit_of_the_manifest", speed::compares_flags),
    ("an_upgrade_of_two_nodes_is_timed_beside_kubeadm", upgrade_speed::one_and_one::<true>),
    ("an_upgrade_of_six_nodes_is_timed_beside_kubeadm", upgrade_speed::three_and_three::<true>),
    ("an_upgrade_with_cilium_is_timed_beside_kubeadm", upgrade_speed::with_cilium::<true>),
    ("an_upgrade_behind_a_load_balancer_is_timed_beside_kubeadm", upgrade_speed::behind_a_load_balancer::<true>),
    ("no_node_forwards_for_good_after_a_kill_or_a_power_cut_in_an_upgrade", forwarding::ends),
    ("an_upgrade_meets_firewalls_and_a_peer_that_dies", forwarding::meets_firewalls_and_a_dead_peer),
    ("an_upgrade_withdraws_the_node_whose_firewall_drops_forwarded_clients", forwarding::meets_a_hidden_firewall),
    ("forwarded_clients_meet_real_firewalls", forwarding::meets_real_firewalls),
    ("a_broken_upgrade_is_rolled_back_survives_a_power_cut_and_goes_back_a_patch", upgrade_rollback::rolls_back),
    ("a_trial_loses_a_node_is_aborted_and_then_finished_without_a_failed_request", trial::is_aborted_and_finished),
    ("a_trial_keeps_pod_roles_and_its_snapshot_is_restored_after_an_abort", trial::keeps_pod_roles_and_snapshots),
    ("the_runner_of_the_guide_repairs_and_measures_under_its_role", pipelines::runner),
    ("two_runners_repair_a_kubelet_an_instance_and_an_etcd_member", repair::heals),
    ("the_runner_and_the_only_control_plane_node_return_by_themselves", runner::returns_with_the_only_node),
    ("the_runner_repairs_after_a_roll_and_from_another_zone", runner::outlasts_a_roll_and_its_zone),
    ("timers_repair_a_lost_quorum_and_a_worker_until_its_successors_keep_dying", timers::repair),
    ("one_lost_control_plane_node_without_a_zone_loses_no_write_and_no_pod", recovery::one_node),
    ("three_lost_control_plane_nodes_lose_no_write_and_no_pod_also_when_killed", recovery::three_nodes),
    ("patches_stop_at_a_broken_package_and_reboot_only_what_asks_for_it", patch::with_apt),
    ("a_pod_scrapes_the_components_of_instances", component_metrics::on_instances),
    ("a_pod_scrapes_the_components_of_live_hosts", component_metrics::on_live_hosts),
    ("each_rule_of_the_firewall_is_needed", rules::each_is_needed),
    ("machines_that_lose_their_power_at_every_step_are_gone_on_with", steps::off),
    ("an_upgrade_that_the_machines_do_not_suit_is_refused_before_it_is_registered", upgrade::refuses),
    ("vm::a_host_with_swap_and_a_firewall_joins_reboots_and_is_reset", vm::host),
    ("vm::an_instance_takes_the_user_data_and_shows_its_host_keys_at_every_boot", vm::instance),
    ("vm::an_arm64_host_joins_an_amd64_control_plane_and_is_reset", vm::arm64),
    ("runtimes::air_gapped_hosts_are_restored_change_their_runtimes_and_are_reset", runtimes::from_a_bundle),
    ("runtimes::they_are_installed_through_a_proxy_pull_from_mirrors_and_are_upgraded", runtimes::from_apt),
    ("a_flag_of_each_component_changes_on_one_node_without_a_failed_request", speed::changes_flags),
    ("an_upgrade_of_two_nodes_fails_no_request_of_the_workload", upgrade_speed::one_and_one::<false>),
    ("an_upgrade_of_six_nodes_fails_no_request", upgrade_speed::three_and_three::<false>),
    ("an_upgrade_with_cilium_fails_no_request_of_the_workload", upgrade_speed::with_cilium::<false>),
    ("an_upgrade_behind_a_load_balancer_fails_no_request", upgrade_speed::behind_a_load_balancer::<false>),
];

const HAND: &[Stage<by_hand::Site<'static>>] = &[
    ("each_owned_file_is_deleted_and_damaged_and_healed_by_the_advice", by_hand::files),
    ("edits_that_leave_their_components_healthy_are_healed_by_the_advice", by_hand::healthy_failures),
    ("each_owned_object_is_deleted_and_damaged_and_healed_by_the_advice", by_hand::objects),
];

const LIVE: &[Stage<live::Live<'static>>] = &[
    ("certificates_are_renewed_and_repaired_and_keys_are_rotated", certificates::last),
    ("settings_reach_a_live_cluster_and_wrong_ones_are_set_back", settings::follows),
];

const EVENTS: &[Stage<events_etcd::Solo>] = &[
    ("an_etcd_for_events_is_refused_set_and_removed_while_it_is_dead", events_etcd::is_set_and_removed),
    ("an_etcd_for_events_follows_new_cas_and_a_restore", events_etcd::follows_cas_and_a_restore),
];

pub fn run() -> ExitCode {
    let single = TESTS.iter().map(|(name, test)| time_trial(*name, move || lab::run(*test)));
    let others = [list_stages(HAND), list_stages(LIVE), list_stages(EVENTS), minors::trials()];
    run_suite("lab", single.chain(others.into_iter().flatten()).collect())
}
