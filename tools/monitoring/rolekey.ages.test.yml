# Tests of the alerts about the last verify and the last backup. TestAlertsOfAge in tests/docs runs them
# on a copy of the rules in which RolekeyBackupOld is uncommented.
rule_files: [rolekey.rules.yml]
evaluation_interval: 15m
tests:
- name: a verify is missed after three days, also by the next master, until one has finished
  interval: 5m
  input_series:
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "1x1000"}
  - {series: 'rolekey_master{instance="m"}', values: "1x99 0x900"}
  - {series: 'rolekey_master{instance="n"}', values: "0x99 1x900"}
  - {series: 'rolekey_state_confirmed{instance="m"}', values: "1x1000"}
  - {series: 'rolekey_state_confirmed{instance="n"}', values: "1x1000"}
  - {series: 'rolekey_feature_level{instance="m"}', values: "13x1000"}
  - {series: 'rolekey_feature_level{instance="n"}', values: "13x1000"}
  - {series: 'rolekey_last_verify_timestamp_seconds{instance="m"}', values: "3600x99 stale"}
  - {series: 'rolekey_last_verify_timestamp_seconds{instance="n"}', values: "_x100 3600x799 270000x100"}
  promql_expr_test:
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing",alertname!="RolekeyBackupOld"})', eval_time: 73h15m}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing",alertname!="RolekeyBackupOld"})', eval_time: 73h30m, exp_samples: [{labels: '{alertname="RolekeyVerifyOld"}', value: 1}]}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing",alertname!="RolekeyBackupOld"})', eval_time: 75h}
- name: a cluster that has never run verify has three days, even if its master changes
  interval: 5m
  input_series:
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "1x1000"}
  - {series: 'rolekey_master{instance="m"}', values: "1x99 0x900"}
  - {series: 'rolekey_master{instance="n"}', values: "0x99 1x900"}
  - {series: 'rolekey_state_confirmed{instance="m"}', values: "1x1000"}
  - {series: 'rolekey_state_confirmed{instance="n"}', values: "1x1000"}
  - {series: 'rolekey_feature_level{instance="m"}', values: "13x1000"}
  - {series: 'rolekey_feature_level{instance="n"}', values: "13x1000"}
  - {series: 'rolekey_last_verify_timestamp_seconds{instance="n"}', values: "_x900 270000x100"}
  promql_expr_test:
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing",alertname!="RolekeyBackupOld"})', eval_time: 72h}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing",alertname!="RolekeyBackupOld"})', eval_time: 72h15m, exp_samples: [{labels: '{alertname="RolekeyVerifyOld"}', value: 1}]}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing",alertname!="RolekeyBackupOld"})', eval_time: 75h}
- name: a time that the master cannot know does not count as an old verify
  interval: 5m
  input_series:
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "1x1000"}
  - {series: 'rolekey_master{instance="old"}', values: "1x1000"}
  - {series: 'rolekey_state_confirmed{instance="old"}', values: "1x1000"}
  - {series: 'rolekey_feature_level{instance="old"}', values: "12x1000"}
  - {series: 'rolekey_master{instance="unsure"}', values: "1x1000"}
  - {series: 'rolekey_state_confirmed{instance="unsure"}', values: "1x99 0x900"}
  - {series: 'rolekey_feature_level{instance="unsure"}', values: "13x99 stale"}
  promql_expr_test:
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing",alertname!="RolekeyBackupOld"})', eval_time: 75h}
- name: daily backups cause no alert, and one that is left out does
  interval: 5m
  input_series:
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "1x1000"}
  - {series: 'rolekey_master{instance="m"}', values: "1x1000"}
  - {series: 'rolekey_master{instance="follower"}', values: "0x1000"}
  - {series: 'rolekey_last_backup_timestamp_seconds{instance="m"}', values: "0x287 86400x575 259200x100"}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[50h45m])', eval_time: 50h45m}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 51h, exp_samples: [{labels: '{alertname="RolekeyBackupOld"}', value: 1}]}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 72h}
- name: a backup whose time is absent causes the alert
  interval: 5m
  input_series:
  - {series: 'rolekey_health{instance="m",level="ok"}', values: "1x1000"}
  - {series: 'rolekey_master{instance="m"}', values: "1x100"}
  promql_expr_test:
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 45m}
  - {expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time: 1h, exp_samples: [{labels: '{alertname="RolekeyBackupOld"}', value: 1}]}
- name: a machine in no cluster needs neither a verify nor a backup
  interval: 5m
  input_series:
  - {series: 'rolekey_map_version{instance="spare"}', values: "0x1000"}
  - {series: 'rolekey_candidate{instance="spare"}', values: "0x1000"}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[75h])', eval_time: 75h}
