# Tests of the alerts: promtool test rules rolekey.rules.test.yml
rule_files: [rolekey.rules.yml]
evaluation_interval: 1m
tests:
- name: a new master causes no alert
  interval: 1m
  input_series:
  - {series: 'rolekey_map_fresh{instance="n"}', values: "1x120"}
  - {series: 'rolekey_candidate{instance="n"}', values: "1x120"}
  - {series: 'rolekey_raft_leader_known{instance="n"}', values: "1x30 0 1x90"}
  - {series: 'rolekey_raft_term{instance="n"}', values: "7x30 8 8x90"}
  - {series: 'rolekey_nodes_unacknowledged{instance="n"}', values: "0x30 2 1 0x90"}
  - {series: 'rolekey_ssh_expiry_timestamp_seconds{instance="n"}', values: "43200x60 86400x60"}
  - {series: 'rolekey_rpc_refusals_total{instance="n",reason="not_master"}', values: "0x30 5x90"}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[2h])', eval_time: 2h}
- name: a stale credential causes an alert, unless the TPM seals the key at the next attempt
  interval: 1m
  input_series:
  - {series: 'rolekey_tpm_stale{instance="n"}', values: "0x10 1 1 0x17 1x30"}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m}
  - {expr: 'count(ALERTS{alertname="RolekeyTPMStale",alertstate="firing"})', eval_time: 40m, exp_samples: [{labels: '{}', value: 1}]}
- name: renewals, a master that is away, and a node that was off for an hour cause no alert
  interval: 5m # a certificate of 24 hours is renewed after 16, or when the node is back
  input_series:
  - {series: 'rolekey_grant_expiry_timestamp_seconds{instance="n",grant="db"}', values: "86400x192 144300x96"}
  - {series: 'rolekey_grant_renewal_timestamp_seconds{instance="n",grant="db"}', values: "57600x192 115500x96"}
  - {series: 'rolekey_grant_expiry_timestamp_seconds{instance="off",grant="db"}', values: "86400x190 _x12 86400 147600x84"}
  - {series: 'rolekey_grant_renewal_timestamp_seconds{instance="off",grant="db"}', values: "57600x190 _x12 57600 118800x84"}
  - {series: 'rolekey_grant_failures_total{instance="n"}', values: "0x190 4x2 6x94"}
  - {series: 'rolekey_units_not_reloaded{instance="n"}', values: "0x192 1 0x94"}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1d])', eval_time: 1d}
- name: a renewal that fails is told when a quarter of the life is left, and not sooner
  interval: 5m
  input_series:
  - {series: 'rolekey_grant_expiry_timestamp_seconds{instance="n",grant="db"}', values: "86400x288"}
  - {series: 'rolekey_grant_renewal_timestamp_seconds{instance="n",grant="db"}', values: "57600x288"}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1d])', eval_time: 18h}
  - {expr: 'ALERTS{alertstate="firing"}', eval_time: 18h5m, exp_samples: [{labels: 'ALERTS{alertname="RolekeyGrantExpiry",alertstate="firing",grant="db",instance="n",severity="critical"}', value: 1}]}
- name: failures that go on, a unit that cannot be reloaded, and a certificate that never came
  interval: 1m
  input_series:
  - {series: 'rolekey_grant_failures_total{instance="n"}', values: "0+1x180"}
  - {series: 'rolekey_units_not_reloaded{instance="n"}', values: "1x180"}
  - {series: 'rolekey_grant_expiry_timestamp_seconds{instance="n",grant="db"}', values: "0x180"}
  promql_expr_test:
  - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 2h, exp_samples: [{labels: '{}', value: 3}]}
