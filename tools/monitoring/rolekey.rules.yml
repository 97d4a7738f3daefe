# Alerts for Prometheus. Name this file in rule_files of prometheus.yml, and scrape both daemons of
# every node: see docs/monitoring.rst. Every alert has a text that says what to do.
# Commands have their long names, such as "rolekey node", because beside Ganeti the short names are Ganeti's.
#
# severity: critical needs somebody at once; warning can wait until tomorrow.
groups:
- name: rolekey
  rules:
  # A machine in no cluster has the map version 0. So has a node that has lost its map.
  - alert: RolekeyStale
    expr: rolekey_map_fresh == 0 and (rolekey_map_version > 0 or rolekey_node_member == 1)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} refuses all candidates, because it hears nothing new"
      action: "Is there a master (rolekey cluster getmaster)? If there is, check the network and the clock of this node. If you have removed the node, run on it: noded leave --yes"
  - alert: RolekeyNoLeader
    expr: rolekey_candidate == 1 and rolekey_raft_leader_known == 0
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} knows no master"
      action: "Start the other master candidates. If most of the voters are lost: rolekey cluster recover."
  # The alerts about nodes and remaining access need the master's metrics. This one fires without them,
  # unless a daemon that withholds its metrics has a fresh map, which only a master can give it.
  # Nor does it fire if all machines are in no cluster, and no target beside them is down.
  - alert: RolekeyNoMaster
    expr: >-
      absent(rolekey_health)
      unless count(rolekey_map_fresh == 1 unless on (job, instance) rolekey_build_info)
      unless (max(last_over_time(rolekey_map_version[1h])) == 0 unless count(up == 0 and on (job) rolekey_map_version))
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "No master reports the health of the cluster"
      action: "Is there a master (rolekey cluster getmaster)? If not, start the voters, and unlock each if you know that it is not stolen. If there is, see that its masterd is scraped."
  - alert: RolekeyMetricsWithheld
    expr: count(rolekey_map_version > 0 unless on (job, instance) rolekey_build_info)
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} daemon(s) withhold most metrics from this Prometheus, so most alerts cannot fire"
      action: "Add the address of this Prometheus to metrics_clients in noded.toml and masterd.toml, and restart the daemons."
  # These two cover all that rolekey cluster status reports, including the findings of the last verify.
  - alert: RolekeyStatusError
    expr: max(rolekey_health{level="error"}) == 1
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: "rolekey cluster status reports an error"
      action: "On the master: rolekey cluster status says what to do. After you fix a finding of the last verify, run rolekey cluster verify."
  # An error that is too short for its own alert does not restart the hour of this one.
  - alert: RolekeyStatusWarning
    expr: >-
      max(rolekey_health{level=~"warning|unknown|error"}) == 1
      and max(max_over_time(rolekey_health{level=~"warning|unknown"}[17m])) == 1
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: "rolekey cluster status reports a warning, or does not know the state of a node"
      action: "On the master: rolekey cluster status says what to do. After you fix a finding of the last verify, run rolekey cluster verify."
  # The second half is for a cluster that has never finished a verify, and was seen three days ago.
  # Below feature level 13 the time is also absent once the job is archived, which proves nothing.
  - alert: RolekeyVerifyOld
    expr: >-
      time() - rolekey_last_verify_timestamp_seconds > 3 * 86400
      or (rolekey_master == 1 and rolekey_state_confirmed == 1
      and max_over_time(rolekey_feature_level[1d] offset 3d) >= 13
      unless rolekey_last_verify_timestamp_seconds)
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "No verify has finished for three days, so faults that only verify finds stay unnoticed"
      action: "On every master candidate: systemctl enable --now rolekey-verify.timer. Then, on the master: systemctl start rolekey-verify. If that fails: journalctl -u rolekey-verify"
  # If you make a backup every day, uncomment this rule. It also fires if no backup is known.
  # - alert: RolekeyBackupOld
  #   expr: rolekey_master == 1 unless time() - rolekey_last_backup_timestamp_seconds < 26 * 3600
  #   for: 1h
  #   labels: {severity: warning}
  #   annotations:
  #     summary: "The master knows of no backup from the last 26 hours"
  #     action: "Check the job that makes your daily backup. To make one, on the master: rolekey cluster backup FILE --recipient KEY"
  - alert: RolekeyRemainingAccess
    expr: max by (reason) (rolekey_remaining_access{severity="open"}) > 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "{{ $value }} revoked credential(s) may still work: {{ $labels.reason }}"
      action: "On the master: rolekey cluster remaining names each, with the command that closes it."
  - alert: RolekeyRemainingAccessListed
    expr: max by (reason) (rolekey_remaining_access{severity!="open",reason!="known-root",reason!="removed-machine",reason!="used-after-revocation"}) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} revoked credential(s) may still work on machines that get no maps, or until they expire: {{ $labels.reason }}"
      action: "On the master: rolekey cluster remaining names each, and says how to close or dismiss it."
  - alert: RolekeyRevokedKeyUsed
    expr: max(rolekey_remaining_access{reason="used-after-revocation"}) > 0
    labels: {severity: critical}
    annotations:
      summary: "A revoked SSH key has opened root's account after its revocation"
      action: "On the master: rolekey cluster remaining names the holder and the node. Follow the runbook for somebody who left with a key."
  - alert: RolekeyReturnedAccess
    expr: max(rolekey_returned_access) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "A recovery gave back access that had been revoked, and root has neither confirmed nor removed it"
      action: "On the master: rolekey cluster verify names it, with both commands."
  - alert: RolekeyRotationOverdue
    expr: max by (authority) (rolekey_rotation_wait_seconds) >= 86400
    labels: {severity: critical}
    annotations:
      summary: "The rotation of authority {{ $labels.authority }} has waited for a day; a former master candidate may know the key of a root that services accept"
      action: "On the master: rolekey cluster grants status names what is awaited, and the command that continues it."
  - alert: RolekeyVoterDown
    expr: max by (node) (rolekey_voter_down) == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "The masterd of the voter {{ $labels.node }} does not answer; the next failure may leave no master"
      action: "rolekey cluster status says why. If masterd is stopped or hangs, on that node: systemctl restart rolekey-masterd. If it runs, check that its port (1812 by default) is open. If the machine is gone: rolekey node modify -O yes --auto-promote NODE"
  - alert: RolekeyNodeDown
    expr: max by (node) (rolekey_node_unhealthy{condition="unreachable"})
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.node }} does not answer the master, so no revocation reaches it"
      action: "rolekey cluster status says why. If the machine runs, on that node: systemctl restart rolekey-noded. If the machine is gone: rolekey node modify -O yes NODE"
  - alert: RolekeyCannotWrite
    expr: max by (node) (rolekey_node_unhealthy{condition="cannot-write"})
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.node }} cannot write root's authorized keys, so it can neither add nor revoke one"
      action: "On that node: noded check"
  # Every other condition, except that root has set a node offline.
  - alert: RolekeyNodeUnhealthy
    expr: max by (node, condition) (rolekey_node_unhealthy{level!="busy", condition!~"unreachable|cannot-write|locked|offline"})
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.node }} is not healthy: {{ $labels.condition }}"
      action: "The status page, and rolekey cluster verify on the master, say what to do."
  - alert: RolekeyLocked
    expr: rolekey_locked == 1
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} was restarted, and is no master candidate until somebody unlocks it"
      action: "Only if you know that it is not stolen, on a workstation: rolekey cluster unlock NODE --identity FILE"
  - alert: RolekeyTPMStale
    expr: rolekey_tpm_stale == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The TPM of {{ $labels.instance }} would not unlock it after a reboot"
      action: "On that node: rolekey cluster unlock --enroll-tpm"
  - alert: RolekeyElections
    expr: changes(rolekey_raft_term[1h]) > 5
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} sees a new master again and again"
      action: "Check the network between the candidates, and their disks."
  - alert: RolekeyBehind
    expr: rolekey_nodes_unacknowledged > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} node(s) still follow an older map"
      action: "On the master: rolekey cluster verify names them."
  - alert: RolekeyAttack
    expr: rolekey_map_forks > 0 or increase(rolekey_gossip_dropped_total{reason="forked"}[1h]) > 0
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} has proof of an attack"
      action: "On the master: rolekey cluster verify says whose keys signed, and what to do."
  - alert: RolekeyRefusals
    expr: sum by (instance, reason) (rate(rolekey_rpc_refusals_total{reason=~"not_in_map|not_in_roster|identity_mismatch|not_master"}[10m])) > 0.1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} refuses calls all the time: {{ $labels.reason }}"
      action: "rolekey cluster audit --event rpc_refused names the caller: a node that lost its role, or somebody with its keys."
  - alert: RolekeyCertificate
    expr: rolekey_certificate_expiry_timestamp_seconds - time() < 60 * 86400
    labels: {severity: warning}
    annotations:
      summary: "The {{ $labels.kind }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}, and should have been renewed"
      action: "On the master: rolekey cluster verify"
  - alert: RolekeySSHExpiry
    expr: rolekey_ssh_expiry_timestamp_seconds > 0 and rolekey_ssh_expiry_timestamp_seconds - time() < 2 * 3600
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} soon accepts no SSH logins of other nodes"
      action: "It hears nothing new from the master: check both."
  - alert: RolekeyClock
    expr: abs(rolekey_clock_skew_seconds) > 2
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The clock of {{ $labels.instance }} and the voters' time differ by {{ $value | humanizeDuration }}"
      action: "rolekey cluster status names the clock that is wrong. On that node, with chrony: chronyc makestep. With systemd-timesyncd: systemctl restart systemd-timesyncd"
  - alert: RolekeyAuditLost
    expr: increase(rolekey_audit_lines_lost_total[10m]) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} cannot write its audit log"
      action: "Free space on the disk with the log."
  # A service's certificate is renewed at two thirds of its life. This fires when a quarter is left:
  # at 30 days, a week before the service fails.
  - alert: RolekeyGrantExpiry
    expr: rolekey_grant_expiry_timestamp_seconds > 0 and time() - rolekey_grant_renewal_timestamp_seconds > 0.25 * (rolekey_grant_expiry_timestamp_seconds - rolekey_grant_renewal_timestamp_seconds)
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "The certificate for {{ $labels.grant }} on {{ $labels.instance }} is not renewed, and expires soon"
      action: "On the master: rolekey cluster verify says why."
  - alert: RolekeyGrantMissing
    expr: rolekey_grant_expiry_timestamp_seconds == 0
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} has no certificate for {{ $labels.grant }}"
      action: "On the master: rolekey cluster verify says why."
  - alert: RolekeyGrantFailures
    expr: increase(rolekey_grant_failures_total[20m]) > 0
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has failed for an hour to give its services what they should have"
      action: "On the master: rolekey cluster verify says why."
  - alert: RolekeyReload
    expr: rolekey_units_not_reloaded > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} service(s) on {{ $labels.instance }} still use former certificates or secrets, or have died of a reload or restart"
      action: "On the master, rolekey cluster grants status names them. On the node: systemctl status UNIT"
