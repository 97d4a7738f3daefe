#!/bin/bash
# remove.sh DESTDIR PREFIX: removes what place.sh installed, except configuration.
set -euo pipefail
dest=$1 prefix=$2
. "$(dirname "$0")/common.sh"
. "$(dirname "$0")/selinux.sh"

if [ ! -e "$list" ]; then
	echo "$list is missing. It says what to remove: run make install first, with the same PREFIX" >&2
	exit 1
fi
if [ -z "$dest" ] && systemctl --quiet is-active rolekey-noded rolekey-masterd 2>/dev/null; then
	echo "Rolekey is running. Stop it first: systemctl disable --now rolekey-noded rolekey-masterd rolekey-verify.timer" >&2
	exit 1
fi
if [ -e "$dest/var/lib/rolekey/ganeti/mode" ]; then
	echo "This machine is a node of an adopted Ganeti. Run on Ganeti's master first: rolekey ganeti release" >&2
	echo "If Ganeti has removed this node, run here, while noded runs: noded leave --yes" >&2
	exit 1
fi
while IFS= read -r file; do
	foreign "$file" || rm -f "$dest$file"
done <"$list"
sed -n 's|/[^/]*$||; /rolekey/p' "$list" | sort -ru | while IFS= read -r dir; do
	[ ! -d "$dest$dir" ] || rmdir --ignore-fail-on-non-empty "$dest$dir"
done
[ -n "$dest" ] || remove_selinux_module
rm "$list"
rmdir --ignore-fail-on-non-empty "$(dirname "$list")"

echo "Rolekey is removed. Its configuration and data stay, in /etc/rolekey, /var/lib/rolekey and /var/log/rolekey."
if [ -e "$dest/var/lib/rolekey/node/node.pem" ]; then
	echo "This machine is still a node of its cluster, and has its keys. To take it out, install Rolekey"
	echo "again, and run noded leave --yes here. Unless it is a copy of a node that stays, first run"
	echo "gnt-node remove on the master."
fi
