# What the packages for nodes say of themselves. build.sh adds common.yaml and the files.
name: rolekey
description: |
  Roles and root access for the nodes of a cluster
  Rolekey decides which machines of a cluster may control the others. Every node
  runs an RPC daemon that checks mutual-TLS client certificates against a signed
  candidate map, and root's SSH keys follow the nodes' roles. The same map gives
  people root access, and services their certificates and secrets.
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
      - openssh-client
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
      - openssh-clients
      - logrotate
    scripts:
      preinstall: WORK/scripts/pre
      postinstall: WORK/scripts/post
      preremove: WORK/scripts/preun
      postremove: WORK/scripts/postun
