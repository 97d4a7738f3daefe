
# What place.sh and the packages run before they change anything. Some run it with a plain sh.

# The oldest release beside which this one runs, and the feature level that this one needs
# (cluster.MinFeatureLevel).
min_release=0.10.0
min_level=14

# find_pid DAEMON prints the ID of the process that systemd runs for noded or masterd, if there is one.
find_pid() {
	timeout 10 systemctl show -p MainPID --value "rolekey-$1.service" 2>/dev/null | grep -x '[1-9][0-9]*' || true
}

# ask PROGRAM ARGUMENT... prints what a command of Rolekey says about this machine within 10 seconds.
ask() {
	env -u ROLEKEY_PROFILE -u ROLEKEY_ROOT timeout 10 "$@" 2>/dev/null </dev/null || true
}

# find_release PROGRAM prints the version of a program, or nothing if it does not run.
find_release() {
	ask "$1" --version | sed -n '1s/.* //p'
}

# compare_release VERSION prints "older" or "recent", by the first two numbers of VERSION. It prints
# "unknown" for other versions, such as the commit's hash that early releases can give.
compare_release() {
	echo "${1#v}" | awk -F . -v min=$min_release '
		!/^[0-9]+\.[0-9]/ { print "unknown"; exit }
		{ split(min, m); print ($1 + 0 < m[1] || $1 + 0 == m[1] && $2 + 0 < m[2]) ? "older" : "recent" }'
}

# refuse_upgrade REASON explains both ways forward, and ends the script.
refuse_upgrade() {
	cat >&2 <<END
$1 Nothing was installed.
Upgrade all nodes to $min_release first, and restart their daemons. Remove the hold on each node that has one:
  rm -f /etc/rolekey/hold-feature-level
Install this release when the master shows feature level $min_level:
  rolekey cluster info
The installation also proceeds while both daemons are stopped. Unless the cluster is at level $min_level,
that is safe only as upgrade.rst describes it, with the daemons of all nodes stopped:
END
	# In the text above, lintian would take this line for a call of systemctl.
	echo "  systemctl stop rolekey-masterd rolekey-noded" >&2
	exit 1
}

# check_upgrade DIR... ends the script on a node whose daemons run, if they are older than min_release or
# report a level below min_level. The installed noded is the first one in the given directories.
#
# A masterd that reports no level is no obstacle, because that of a regular node or a locked candidate
# never does. If the level is too low nonetheless, the new master refuses changes until it has risen.
check_upgrade() {
	local dir installed='' level='' reason='' pid program release
	[ -e /var/lib/rolekey/node/identity.json ] || return 0
	for dir; do
		if [ -z "$installed" ] && [ -x "$dir/noded" ]; then installed=$(readlink -f "$dir/noded"); fi
	done

	# The running noded counts, because its file may have been replaced. The process of masterd belongs
	# to another user, so root must not run its program.
	pid=$(find_pid noded)
	program=/proc/$pid/exe
	if [ -z "$pid" ] || [ -z "$(find_release "$program")" ]; then program=$installed; fi

	if [ -S /run/rolekey/masterd.sock ]; then
		level=$(ask "$program" cluster info --json | sed -n 's/.*"feature_level": *\([0-9][0-9]*\).*/\1/p')
	fi
	# Only the answers of the daemons reveal them where systemd has not started them.
	[ -n "$pid$(find_pid masterd)$level" ] || [ -n "$(ask "${program%/*}/noded" status)" ] || return 0

	release=$(find_release "$program")
	case $(compare_release "$release") in
	older) reason="This node runs Rolekey $release, and this release works only with $min_release or later." ;;
	unknown) [ -n "$level" ] || reason="The version of this node's Rolekey (${release:-none}) does not show that it is $min_release or later." ;;
	esac
	if [ -z "$reason" ] && [ "${level:-$min_level}" -lt $min_level ]; then
		reason="The cluster is at feature level $level, and this release needs level $min_level."
	fi
	[ -z "$reason" ] || refuse_upgrade "$reason"
}
