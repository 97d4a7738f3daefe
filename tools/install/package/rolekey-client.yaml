# What the packages for workstations say of themselves. build.sh adds common.yaml and the files.
name: rolekey-client
description: |
  Commands that administer a Rolekey cluster from a workstation
  gnt-cluster, gnt-node and gnt-job, for every user of the machine. They reach
  the cluster over its remote API or over SSH. The package starts no daemon.
recommends:
  - openssh-client
rpm:
  summary: Commands that administer a Rolekey cluster from a workstation
  compression: zstd
  buildhost: localhost
overrides:
  rpm:
    recommends:
      - openssh-clients
