# What the packages for nodes say of themselves. build.sh adds common.yaml and the files.
name: rolekey
description: |
  Roles and root access for the nodes of a cluster
  Rolekey decides which machines and people may act as root on the nodes of a
  cluster, over RPC and over SSH. Each change of a role takes effect on all nodes
  within a fraction of a second.
depends:
  - systemd
deb:
  # Ganeti comes or goes, with programs of the same names.
  triggers:
    interest_noawait:
      - /usr/sbin/gnt-cluster
      - /usr/sbin/gnt-node
      - /usr/sbin/gnt-job
rpm:
  summary: Roles and root access for the nodes of a cluster
  compression: zstd
  buildhost: localhost
overrides:
  deb:
    recommends:
      - openssh-server
    suggests:
      - logrotate
    scripts:
      preinstall: WORK/scripts/preinst
      postinstall: WORK/scripts/postinst
      preremove: WORK/scripts/prerm
      postremove: WORK/scripts/postrm
  rpm:
    recommends:
      - openssh-server
      - logrotate
    scripts:
      preinstall: WORK/scripts/pre
      postinstall: WORK/scripts/post
      preremove: WORK/scripts/preun
      postremove: WORK/scripts/postun
