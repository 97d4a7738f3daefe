#!/bin/sh
# Script of the package rolekey. It may run where no systemd runs, and again after it was
# interrupted.
set -e

data=/var/lib/rolekey

# taken PATH: whether another program's file is there. Links of the alternatives lead to
# /etc/alternatives.
taken() {
	case $(readlink "$1") in
	/etc/alternatives/*) false ;;
	*) [ -e "$1" ] || [ -L "$1" ] ;;
	esac
}

# links WORD prints each file that belongs to the name gnt-WORD, and where the package has it.
links() {
	echo "/usr/sbin/gnt-$1 /usr/sbin/rolekey"
	echo "/usr/share/man/man8/gnt-$1.8.gz /usr/share/man/man8/rolekey-$1.8.gz"
	echo "/usr/share/bash-completion/completions/gnt-$1 /usr/share/rolekey/gnt-$1.bash"
	echo "/usr/share/fish/vendor_completions.d/gnt-$1.fish /usr/share/rolekey/gnt-$1.fish"
	for dir in /usr/share/zsh/vendor-completions /usr/share/zsh/site-functions; do
		[ ! -e $dir/_rolekey ] || echo "$dir/_gnt-$1 /usr/share/rolekey/gnt-$1.zsh"
	done
}

# offer_names makes gnt-cluster, gnt-node and gnt-job lead to Rolekey, where no other program
# has the name.
offer_names() {
	others=
	for word in cluster node job; do
		put_back $word
		if taken /usr/sbin/gnt-$word; then
			others="$others gnt-$word"
			withdraw_name $word
		else
			offer_name $word
		fi
	done
	if [ -n "$others" ]; then
		echo "Other programs keep the names$others. Rolekey's are: rolekey cluster, rolekey node, rolekey job."
	fi
}

offer_name() {
	update-alternatives $(links "$1" | while read -r link file; do
		if [ "$file" = /usr/sbin/rolekey ]; then
			echo "--install $link ${link##*/} $file 50"
		elif ! taken "$link"; then
			echo "--slave $link ${file##*/} $file"
		fi
	done)
}

# withdraw_name takes a name back. Files that other programs have put there since are set
# aside, because update-alternatives would delete them.
withdraw_name() {
	if [ -L /etc/alternatives/gnt-$1 ]; then
		links "$1" | while read -r link file; do
			if taken "$link"; then mv "$link" "$link.rolekey-aside"; fi
		done
		update-alternatives --remove gnt-$1 /usr/sbin/rolekey || true
	fi
	put_back $1
}

put_back() {
	links "$1" | while read -r link file; do
		if taken "$link.rolekey-aside"; then mv "$link.rolekey-aside" "$link"; fi
	done
}

withdraw_names() {
	for word in cluster node job; do withdraw_name $word; done
}

# The units make the folders, too, so it is no error if that is not possible yet.
make_user_and_folders() {
	systemd-sysusers rolekey.conf
	systemd-tmpfiles --create rolekey.conf || true
}

# node_name prints the name of this node. It prints nothing if the machine is none.
node_name() {
	if [ -e $data/node/identity.json ]; then
		sed -n 's/.*"name": *"\([^"]*\)".*/\1/p' $data/node/identity.json | head -n 1
	fi
}

say_how_to_begin() {
	if [ -z "$(node_name)" ]; then
		echo "This machine is in no cluster yet. To create one:  rolekey cluster init NAME"
		echo 'To join one, run "rolekey node add" on its master, and paste what it prints into:  noded join -'
	fi
}

# rename_configuration FROM TO changes the ends of the files' names.
rename_configuration() {
	for file in /etc/rolekey/noded.toml /etc/rolekey/masterd.toml /etc/logrotate.d/rolekey; do
		[ ! -e $file$1 ] || mv $file$1 $file$2
	done
}

# old_logrotate: whether the configuration of logrotate is that of 0.1, which nobody has changed.
# With it the daemons can go on writing to a rotated audit log.
old_logrotate() {
	echo "1d9cf657de7f0f724c8f5ef0bccd527b  /etc/logrotate.d/rolekey" | md5sum --status -c 2>/dev/null
}

# foreign_lines FILE prints a file of SSH without what Rolekey wrote.
foreign_lines() {
	sed '/^# BEGIN ROLEKEY /,/^# END ROLEKEY /{
		/^# BEGIN ROLEKEY /d
		/^# END ROLEKEY /d
		/^# ROLEKEY KEPT: /d
		/ rolekey:[^ ]*$/d
	}' "$1"
}

# own_keys FILE: whether authorized_keys has a key that surely lets its owner in without Rolekey.
# The rule is that of sshkeys.UnrestrictedKeys.
own_keys() {
	foreign_lines "$1" 2>/dev/null | grep -v ' rolekey:[^ ]*$' |
		grep -Ei '^[[:space:]]*((restrict|(no-)?(pty|user-rc|(agent|port|x11)-forwarding))[,[:space:]]+)*(ssh|ecdsa|sk)-' |
		ssh-keygen -l -f - 2>/dev/null |
		awk '$NF ~ /^\((ED25519|ECDSA)(-SK)?\)$/ || $NF == "(RSA)" && $1 >= 2048 { some = 1 } END { exit !some }'
}

# key_files prints the files that may have the cluster's keys.
key_files() {
	{ echo /root/.ssh/authorized_keys; cat $data/node/authorized_keys_files 2>/dev/null; } | sort -u
}

# name_people prints the administrators who have lines in the blocks of its input, each on a line.
name_people() {
	sed -n '/^# BEGIN ROLEKEY /,/^# END ROLEKEY /s/^[^#].* rolekey:person:\([A-Za-z0-9._@+-]*\)$/\1/p' | sort -u
}

# join_names prints the lines of its input as one, with commas.
join_names() {
	paste -s -d , - | sed 's/,/, /g'
}

# say_whose_keys_go names the administrators who lose this machine, and how to prevent that.
say_whose_keys_go() {
	people=$(key_files | while read -r file; do cat "$file" 2>/dev/null || true; done | name_people | join_names)
	[ -n "$people" ] || return 0
	echo "The SSH keys of these administrators stop working here when they expire, and a purge or"
	echo "noded leave may delete them earlier: $people"
	echo "To keep them, add to root's authorized_keys what the master prints for:"
	echo "  rolekey cluster admin export --authorized-keys"
}

say_how_to_leave() {
	name=$(node_name)
	[ -n "$name" ] || return 0
	remove="gnt-node remove"
	[ ! -e /var/lib/ganeti/ssconf_master_node ] || remove="rolekey node remove" # the other is Ganeti's
	echo "This machine is still the node $name of its cluster, and keeps its keys. Other nodes trust"
	echo "them until the node is removed. If this machine is a copy of $name, leave the node in the cluster."
	echo "If it is $name itself, run on the master:  $remove $name"
	if [ -e $data/masterd/candidate.pem ]; then
		echo "It is a master candidate. Its copy of the cluster's state may be the last one."
	fi
	echo "Without Rolekey, nobody can revoke access to this machine: the cluster's keys open root's"
	echo "account until they expire."
	if ! own_keys /root/.ssh/authorized_keys; then
		echo "Root has no other unrestricted key here. Add one of yours to /root/.ssh/authorized_keys."
	fi
	say_whose_keys_go
}

# say_ganeti_needs_keys warns on a node of a Ganeti that has given its SSH keys up.
say_ganeti_needs_keys() {
	grep -qsx full $data/ganeti/mode && [ -e /var/lib/ganeti/ssconf_master_node ] || return 0
	echo "Ganeti's ssh depends on Rolekey here. It stops working for this node when the SSH lease ends, or"
	echo "at once if the package is purged. To give Ganeti its own keys back, install the package again, and"
	echo "run on Ganeti's master:  rolekey ganeti release"
	echo "After a purge, only the emergency key opens this node, so add:  --identity FILE"
	echo "The release then names the command that takes the node out of Rolekey's cluster."
}
