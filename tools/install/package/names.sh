
# Functions that offer and withdraw the names gnt-cluster, gnt-node and gnt-job, as alternatives.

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
