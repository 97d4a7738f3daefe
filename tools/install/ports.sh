
# What a new installation does on a machine with Ganeti. place.sh and the packages share it, and
# run it with a plain sh.

# has_ganeti ROOT: whether Ganeti's programs are installed. noded check looks for the same files.
has_ganeti() {
	for ganeti_dir in "$1/usr" "$1/usr/local"; do
		for ganeti_file in sbin/ganeti-noded sbin/gnt-instance lib/ganeti/daemon-util; do
			if [ -e "$ganeti_dir/$ganeti_file" ]; then return 0; fi
		done
		ganeti_file=$ganeti_dir/sbin/gnt-cluster
		if [ -f "$ganeti_file" ] && [ "$(head -c 2 "$ganeti_file" | tr -d '\0')" = '#!' ] && grep -qi ganeti "$ganeti_file"; then return 0; fi
	done
	return 1
}

# set_port FILE KEY PORT sets a key of the table ports, unless the administrator has.
set_port() {
	if grep -Eqs "^[[:space:]]*$2[[:space:]]*=" "$1"; then return 0; fi
	grep -qs '^\[ports]' "$1" || printf '\n# Ganeti has the default ports. These count when the machine becomes a node.\n[ports]\n' >>"$1"
	sed -i --follow-symlinks "/^\[ports]/a $2 = $3" "$1"
	sync "$1" # sed has replaced the file, so a power failure could leave it empty
}

# avoid_ganeti_ports ROOT CONFDIR configures ports that Ganeti does not use, whether its daemons
# run or not. It does nothing on a machine where Rolekey's daemons have run.
avoid_ganeti_ports() {
	if [ -e "$1/var/lib/rolekey/node/identity.json" ] || [ -e "$1/var/log/rolekey/noded-audit.log" ] || ! has_ganeti "$1"; then return 0; fi
	# If the table is written in another form, init and join name what is left to do.
	if ! grep -vs '^\[ports]' "$2/noded.toml" | grep -Eq '^[[:space:][]*"?ports'; then
		set_port "$2/noded.toml" rapi 5081
		set_port "$2/noded.toml" noded 1821
	fi
	if ! grep -Eqs '^[[:space:]]*"?metrics_address' "$2/masterd.toml"; then
		printf '\n# ganeti-mond has the default port.\nmetrics_address = "127.0.0.1:1825"\n' >>"$2/masterd.toml"
	fi
	echo "Ganeti is installed, and keeps the ports 1811, 1815 and 5080. Rolekey uses 1821 for noded, 1825 for"
	echo "the metrics of masterd and 5081 for the remote API, unless you set others in ${2#"$1"}."
	echo "Open 1812, 1813 and 1821 between the nodes. See ganeti.rst in Rolekey's documentation."
}
