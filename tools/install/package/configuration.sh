
# create_configuration gives a new installation the daemons' configuration, unless it is there.
# The files depend on the machine, so they are not conffiles, and no upgrade touches them.
create_configuration() {
	[ -d /etc/rolekey ] || install -d -m 755 /etc/rolekey
	for name in noded.toml masterd.toml; do
		[ -e /etc/rolekey/$name ] || [ -L /etc/rolekey/$name ] || install -m 644 /usr/share/rolekey/$name /etc/rolekey/
	done
	avoid_ganeti_ports "" /etc/rolekey
}
