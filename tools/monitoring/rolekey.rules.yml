# Alerts for Prometheus. Name this file in rule_files of prometheus.yml, and scrape both daemons of
# every node: see docs/monitoring.rst. Every alert has a text that says what to do.
#
# severity: critical needs somebody at once; warning can wait until tomorrow.
groups:
- name: rolekey
  rules:
  - alert: RolekeyStale
    expr: rolekey_map_fresh == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} refuses all candidates, because it hears nothing new"
      action: "Is there a master (gnt-cluster getmaster)? If there is, check the network and the clock of this node."
  - alert: RolekeyNoLeader
    expr: rolekey_candidate == 1 and rolekey_raft_leader_known == 0
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} knows no master"
      action: "Start the other master candidates. If most of the voters are lost: gnt-cluster recover."
  - alert: RolekeyLocked
    expr: rolekey_locked == 1
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} was restarted, and is no master candidate until somebody unlocks it"
      action: "On a workstation: gnt-cluster unlock NODE --identity FILE"
  - alert: RolekeyTPMStale
    expr: rolekey_tpm_stale == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The TPM of {{ $labels.instance }} would not unlock it after a reboot"
      action: "On that node: gnt-cluster unlock --enroll-tpm"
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
      action: "On the master: gnt-cluster verify names them."
  - alert: RolekeyAttack
    expr: rolekey_map_forks > 0 or increase(rolekey_gossip_dropped_total{reason="forked"}[1h]) > 0
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} has proof of an attack"
      action: "On the master: gnt-cluster verify says whose keys signed, and what to do."
  - alert: RolekeyRefusals
    expr: sum by (instance, reason) (rate(rolekey_rpc_refusals_total{reason=~"not_in_map|not_in_roster|identity_mismatch|not_master"}[10m])) > 0.1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} refuses calls all the time: {{ $labels.reason }}"
      action: "The node's audit log names the caller: a node that lost its role, or somebody with its keys."
  - alert: RolekeyCertificate
    expr: rolekey_certificate_expiry_timestamp_seconds - time() < 60 * 86400
    labels: {severity: warning}
    annotations:
      summary: "The {{ $labels.kind }} certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}, and should have been renewed"
      action: "On the master: gnt-cluster verify"
  - alert: RolekeySSHExpiry
    expr: rolekey_ssh_expiry_timestamp_seconds > 0 and rolekey_ssh_expiry_timestamp_seconds - time() < 2 * 3600
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} soon accepts no SSH logins of other nodes"
      action: "It hears nothing new from the master: check both."
  - alert: RolekeyClock
    expr: abs(rolekey_clock_skew_seconds) > 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The clock of {{ $labels.instance }} is wrong by {{ $value }} s"
      action: "Synchronize it by NTP: chronyc makestep"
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
      summary: "The certificate for {{ $labels.grant }} on {{ $labels.instance }} is not renewed, and ends soon"
      action: "On the master: gnt-cluster verify says why."
  - alert: RolekeyGrantMissing
    expr: rolekey_grant_expiry_timestamp_seconds == 0
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} has no certificate for {{ $labels.grant }}"
      action: "On the master: gnt-cluster verify says why."
  - alert: RolekeyGrantFailures
    expr: increase(rolekey_grant_failures_total[20m]) > 0
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has failed for an hour to give its services what they should have"
      action: "On the master: gnt-cluster verify says why."
  - alert: RolekeyReload
    expr: rolekey_units_not_reloaded > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} service(s) on {{ $labels.instance }} still use former certificates or secrets"
      action: "On the master, gnt-cluster grants status names them. On the node: systemctl status UNIT"
