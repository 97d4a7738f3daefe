#!/bin/bash
# testtools.sh [systems]: installs Debian's packages with the programs that CI needs, and with
# "systems" also those of make test-systems. Anybody but root is only told what is missing.
set -euo pipefail

tools=(make:make git:git ip:iproute2 nft:nftables unshare:util-linux strace:strace runuser:util-linux
	age:age curl:curl script:bsdutils openssl:openssl gpg:gpg gpg-agent:gpg-agent rst2man:python3-docutils
	sphinx-build:python3-sphinx)
# Tests skip themselves without these, which fails only root's run. The race detector needs gcc.
if [ "$(id -u)" = 0 ]; then
	tools+=(nginx:nginx-light promtool:prometheus jq:jq
		mmdebstrap:mmdebstrap systemd-nspawn:systemd-container man:man-db gcc:libc6-dev gcc:gcc
		tmux:tmux javac:default-jdk-headless chattr:e2fsprogs rpm:rpm ssh:openssh-client)
fi
if [ "${1-}" = systems ]; then
	[ "$(id -u)" = 0 ] || { echo "only root can start the systems" >&2; exit 1; }
	tools+=(qemu-system-x86_64:qemu-system-x86 qemu-aarch64-static:qemu-user-static swtpm:swtpm
		chromium:chromium lintian:lintian pg_ctlcluster:postgresql mkfs.xfs:xfsprogs)
fi
exec "$(dirname "${BASH_SOURCE[0]}")/need.sh" "${tools[@]}"
