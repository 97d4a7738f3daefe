# Tests of the alerts: promtool test rules rolekey.rules.test.yml
rule_files: [rolekey.rules.yml]
evaluation_interval: 1m
tests:
- name: a new master causes no alert
  interval: 1m
  input_series:
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "1x30 stale"}
  - {series: 'rolekey_health{instance="n",level="ok"}', values: "_x32 1x90"}
  - {series: 'rolekey_voter_down{instance="n",node="m"}', values: "_x32 1 1 0x88"}
  - {series: 'rolekey_node_unhealthy{instance="n",node="m",condition="unreachable",level="error"}', values: "_x32 1 1 stale"}
  - {series: 'rolekey_remaining_access{instance="n",severity="open",reason="unknown"}', values: "_x32 4 stale"}
  - {series: 'rolekey_build_info{instance="n"}', values: "1x120"}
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
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "1x300"}
  - {series: 'rolekey_tpm_stale{instance="n"}', values: "0x10 1 1 0x17 1x30"}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m}
  - {expr: 'count(ALERTS{alertname="RolekeyTPMStale",alertstate="firing"})', eval_time: 40m, exp_samples: [{labels: '{}', value: 1}]}
- name: renewals, a master that is away, and a node that was off for an hour cause no alert
  interval: 5m # a certificate of 24 hours is renewed after 16, or when the node is back
  input_series:
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "1x300"}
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
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "1x300"}
  - {series: 'rolekey_grant_expiry_timestamp_seconds{instance="n",grant="db"}', values: "86400x288"}
  - {series: 'rolekey_grant_renewal_timestamp_seconds{instance="n",grant="db"}', values: "57600x288"}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1d])', eval_time: 18h}
  - {expr: 'ALERTS{alertstate="firing"}', eval_time: 18h5m, exp_samples: [{labels: 'ALERTS{alertname="RolekeyGrantExpiry",alertstate="firing",grant="db",instance="n",severity="critical"}', value: 1}]}
- name: failures that go on, a unit that cannot be reloaded, and a certificate that never came
  interval: 1m
  input_series:
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "1x300"}
  - {series: 'rolekey_grant_failures_total{instance="n"}', values: "0+1x180"}
  - {series: 'rolekey_units_not_reloaded{instance="n"}', values: "1x180"}
  - {series: 'rolekey_grant_expiry_timestamp_seconds{instance="n",grant="db"}', values: "0x180"}
  promql_expr_test:
  - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 2h, exp_samples: [{labels: '{}', value: 3}]}
- name: a dead voter is reported in time although the master changes meanwhile
  interval: 1m
  input_series:
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "0x10"}
  - {series: 'rolekey_voter_down{instance="m",node="v"}', values: "1 1 stale"}
  - {series: 'rolekey_voter_down{instance="n",node="v"}', values: "_x2 1x8"}
  promql_expr_test:
  - {expr: 'count(ALERTS{alertname="RolekeyVoterDown",alertstate="firing"})', eval_time: 2m, exp_samples: [{labels: '{}', value: 1}]}
- name: a rotation that waits is told after a day, also by the next master, and until it has ended
  interval: 5m
  input_series:
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "0x300"}
  - {series: 'rolekey_remaining_access{instance="m",severity="listed",reason="known-root"}', values: "1x294 stale"}
  - {series: 'rolekey_rotation_wait_seconds{instance="m",authority="etcd"}', values: "0+300x99 stale"}
  - {series: 'rolekey_rotation_wait_seconds{instance="n",authority="etcd"}', values: "_x100 30000+300x194 0x5"}
  - {series: 'rolekey_rotation_wait_seconds{instance="n",authority="web"}', values: "0x300"}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1d])', eval_time: 23h59m}
  - {expr: 'ALERTS{alertstate="firing"}', eval_time: 24h, exp_samples: [{labels: 'ALERTS{alertname="RolekeyRotationOverdue",alertstate="firing",authority="etcd",severity="critical"}', value: 1}]}
  - {expr: 'ALERTS{alertstate="firing"}', eval_time: 24h40m}
- name: the use of a revoked key raises one alert at once, until it is dismissed
  interval: 1m
  input_series:
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "0x40"}
  - {series: 'rolekey_remaining_access{instance="m",severity="waiting",reason="used-after-revocation"}', values: "_x5 1x24 stale"}
  promql_expr_test:
  - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m}
  - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: [{labels: 'ALERTS{alertname="RolekeyRevokedKeyUsed",alertstate="firing",severity="critical"}', value: 1}]}
  - {expr: 'ALERTS{alertstate="firing"}', eval_time: 25m, exp_samples: [{labels: 'ALERTS{alertname="RolekeyRevokedKeyUsed",alertstate="firing",severity="critical"}', value: 1}]}
  - {expr: 'ALERTS{alertstate="firing"}', eval_time: 32m}
- name: the level of the status raises an alert, also across a change of the master
  interval: 1m
  input_series:
  - {series: 'rolekey_health{instance="m",level="error"}', values: "1x9 stale"}
  - {series: 'rolekey_health{instance="n",level="error"}', values: "_x10 1x9 0x180"}
  - {series: 'rolekey_health{instance="n",level="warning"}', values: "_x10 0x9 1x69 0x110"}
  - {series: 'rolekey_health{instance="n",level="busy"}', values: "_x10 0x79 1x110"}
  promql_expr_test:
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 14m}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 15m, exp_samples: [{labels: '{alertname="RolekeyStatusError"}', value: 1}]}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 79m}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 80m, exp_samples: [{labels: '{alertname="RolekeyStatusWarning"}', value: 1}]}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3h}
- name: a level that alternates between warning and error raises the warning, and a lasting error only its own alert
  interval: 1m
  input_series:
  - {series: 'rolekey_health{instance="m",level="warning"}', values: "1x19 0x14 1x19 0x9 1x9 0x105"}
  - {series: 'rolekey_health{instance="m",level="error"}', values: "0x19 1x14 0x19 1x9 0x9 1x105"}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 59m}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 60m, exp_samples: [{labels: '{alertname="RolekeyStatusWarning"}', value: 1}]}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3h, exp_samples: [{labels: '{alertname="RolekeyStatusError"}', value: 1}]}
- name: a Prometheus that is not in metrics_clients is told so, and misses the master only when maps are stale
  interval: 1m
  input_series:
  - {series: 'rolekey_map_version{instance="n"}', values: "7x20"}
  - {series: 'rolekey_map_fresh{instance="n"}', values: "1x10 0x9"}
  promql_expr_test:
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [{labels: '{alertname="RolekeyMetricsWithheld"}', value: 1}]}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 12m, exp_samples: [{labels: '{alertname="RolekeyMetricsWithheld"}', value: 1}, {labels: '{alertname="RolekeyNoMaster"}', value: 1}, {labels: '{alertname="RolekeyStale"}', value: 1}]}
- name: a machine in no cluster causes no alert, even if it is the only one
  interval: 1m
  input_series:
  - {series: 'rolekey_map_version{job="r",instance="spare"}', values: "0x120"}
  - {series: 'rolekey_map_fresh{job="r",instance="spare"}', values: "0x120"}
  - {series: 'up{job="r",instance="spare"}', values: "1x120"}
  - {series: 'up{job="other",instance="web"}', values: "0x120"}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[2h])', eval_time: 2h}
- name: a machine in no cluster does not hide that the whole cluster is down
  interval: 1m
  input_series:
  - {series: 'rolekey_map_version{job="r",instance="spare"}', values: "0x120"}
  - {series: 'rolekey_map_fresh{job="r",instance="spare"}', values: "0x120"}
  - {series: 'up{job="r",instance="m"}', values: "0x120"}
  promql_expr_test:
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 2m, exp_samples: [{labels: '{alertname="RolekeyNoMaster"}', value: 1}]}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 2h, exp_samples: [{labels: '{alertname="RolekeyNoMaster"}', value: 1}]}
- name: nor does it if it belongs to another job
  interval: 1m
  input_series:
  - {series: 'rolekey_map_version{job="r",instance="spare"}', values: "0x120"}
  - {series: 'rolekey_map_fresh{job="r",instance="spare"}', values: "0x120"}
  - {series: 'rolekey_map_version{job="prod",instance="m"}', values: "7x5 stale"}
  promql_expr_test:
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [{labels: '{alertname="RolekeyNoMaster"}', value: 1}]}
- name: a node that has lost its map is stale
  interval: 1m
  input_series:
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "1x10"}
  - {series: 'rolekey_map_version{instance="n"}', values: "0x10"}
  - {series: 'rolekey_map_fresh{instance="n"}', values: "0x10"}
  - {series: 'rolekey_node_member{instance="n"}', values: "1x10"}
  promql_expr_test:
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 2m, exp_samples: [{labels: '{alertname="RolekeyStale"}', value: 1}]}
