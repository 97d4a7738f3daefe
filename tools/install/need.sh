#!/bin/bash
# need.sh PROGRAM:PACKAGE...: installs Debian's package for each program that is missing. Anybody
# but root is told which packages are missing, and gets exit code 1.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin

missing=()
for pair; do
	command -v "${pair%%:*}" >/dev/null || missing+=("${pair##*:}")
done
[ ${#missing[@]} -gt 0 ] || exit 0
if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
	echo "missing, and only root can install them with apt-get: ${missing[*]}" >&2
	exit 1
fi

# The services of the packages are not started: the tests start them on nodes of their own.
# See /usr/share/doc/init-system-helpers/README.policy-rc.d.gz.
policy=/usr/sbin/policy-rc.d
if [ ! -e "$policy" ]; then
	trap 'rm "$policy"' EXIT
	printf '#!/bin/sh\nexit 101\n' >"$policy"
	chmod 755 "$policy"
fi
apt-get update
apt-get install -y --no-install-recommends "${missing[@]}"
