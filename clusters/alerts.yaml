# Prometheus rules for the metrics of `status`, `validate` and `repair`. docs/alerts.md says what to do for each.
groups:
- name: kubewright
  rules:
  - alert: KubewrightApiDown
    expr: kubewright_api_up == 0
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: "No API server of {{ $labels.cluster }} is ready."
      runbook: docs/alerts.md#kubewrightapidown
  - alert: KubewrightNoLeader
    expr: kubewright_leader_up == 0
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.component }} of {{ $labels.cluster }} has no leader."
      runbook: docs/alerts.md#kubewrightnoleader
  - alert: KubewrightClusterDnsDown
    expr: kubewright_cluster_dns_up == 0
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: "The cluster DNS of {{ $labels.cluster }} does not answer."
      runbook: docs/alerts.md#kubewrightclusterdnsdown
  - alert: KubewrightNodePressure
    expr: kubewright_node_pressure == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.machine }} of {{ $labels.cluster }} evicts pods for lack of disk space, memory or process ids."
      runbook: docs/alerts.md#kubewrightnodepressure
  - alert: KubewrightRepairBlocked
    expr: kubewright_repairs_blocked > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "Repair cannot repair a machine of {{ $labels.cluster }}."
      runbook: docs/alerts.md#kubewrightrepairblocked
  - alert: KubewrightMachineDead
    expr: kubewright_node_ready == 0 or kubewright_etcd_member_healthy == 0 or kubewright_machines_in_service < kubewright_machines_desired
    for: 45m
    labels: {severity: critical}
    annotations:
      summary: "A machine of {{ $labels.cluster }} is dead, and has not been repaired."
      runbook: docs/alerts.md#kubewrightmachinedead
  - alert: KubewrightClusterInvalid
    expr: kubewright_validation_problems > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.cluster }} fails its validation."
      runbook: docs/alerts.md#kubewrightclusterinvalid
  - alert: KubewrightRepairGaveUp
    expr: kubewright_repairs_given_up > 0
    labels: {severity: critical}
    annotations:
      summary: "Repair has given up on a machine of {{ $labels.cluster }}."
      runbook: docs/alerts.md#kubewrightrepairgaveup
  - alert: KubewrightRunnerDown
    expr: kubewright_runner_up == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "The runner of {{ $labels.cluster }} is silent or failing."
      runbook: docs/alerts.md#kubewrightrunnerdown
  - alert: KubewrightSnapshotOld
    expr: kubewright_etcd_snapshot_overdue == 1 or time() - kubewright_etcd_snapshot_timestamp_seconds > 2 * 86400
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.cluster }} has no recent etcd snapshot."
      runbook: docs/alerts.md#kubewrightsnapshotold
  - alert: KubewrightEtcdFull
    expr: kubewright_etcd_full == 1 or kubewright_etcd_size_bytes / kubewright_etcd_quota_bytes > 0.8
    labels: {severity: critical}
    annotations:
      summary: "The etcd of {{ $labels.cluster }} is at or near its quota."
      runbook: docs/alerts.md#kubewrightetcdfull
  - alert: KubewrightCertificateExpires
    expr: kubewright_certificate_expiry_timestamp_seconds - time() < 30 * 86400
    labels: {severity: critical}
    annotations:
      summary: "A certificate of {{ $labels.machine }} in {{ $labels.cluster }} expires within 30 days."
      runbook: docs/alerts.md#kubewrightcertificateexpires
  - alert: KubewrightCaExpires
    expr: kubewright_ca_expiry_timestamp_seconds - time() < 180 * 86400
    labels: {severity: warning}
    annotations:
      summary: "A CA of {{ $labels.cluster }} expires within 180 days."
      runbook: docs/alerts.md#kubewrightcaexpires
  - alert: KubewrightOperationUnfinished
    expr: kubewright_operation_unfinished{operation!~"trial|stop"} == 1
    for: 6h
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.cluster }} has an unfinished {{ $labels.operation }}."
      runbook: docs/alerts.md#kubewrightoperationunfinished
  - alert: KubewrightCannotCheck
    expr: kubewright_run_complete == 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "`{{ $labels.command }}` cannot read all of {{ $labels.cluster }}."
      runbook: docs/alerts.md#kubewrightcannotcheck
  - alert: KubewrightTimerStopped
    expr: time() - kubewright_run_timestamp_seconds > 3600 or absent(kubewright_run_timestamp_seconds)
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "The metrics of kubewright are missing, or more than an hour old."
      runbook: docs/alerts.md#kubewrighttimerstopped
  - alert: KubewrightPatchAvailable
    expr: kubewright_patch_available == 1
    labels: {severity: info}
    annotations:
      summary: "{{ $labels.cluster }} lacks the newest patch of {{ $labels.component }}."
      runbook: docs/alerts.md#kubewrightpatchavailable
  - alert: KubewrightEndOfLife
    expr: kubewright_end_of_life_timestamp_seconds - time() < 90 * 86400
    labels: {severity: info}
    annotations:
      summary: "The Kubernetes of {{ $labels.cluster }} gets security fixes for less than 90 more days."
      runbook: docs/alerts.md#kubewrightendoflife
  - alert: KubewrightPinsOld
    expr: time() - kubewright_pins_timestamp_seconds > 90 * 86400
    labels: {severity: info}
    annotations:
      summary: "The kubewright of {{ $labels.cluster }} has pins that are older than 90 days."
      runbook: docs/alerts.md#kubewrightpinsold
