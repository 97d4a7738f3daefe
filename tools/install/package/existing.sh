
# Functions for machines on which `make install` was used, of this release or of 0.1. common.sh
# comes before them.

# former_files prints what `make install` of 0.1 put below a prefix. It kept no list.
former_files() {
	for name in gnt-cluster gnt-node gnt-job noded masterd devcluster; do
		printf "$1/%s\n" sbin/$name share/man/man1/$name.1 share/man/man8/$name.8 \
			share/bash-completion/completions/$name share/zsh/site-functions/_$name \
			share/fish/vendor_completions.d/$name.fish share/doc/rolekey/man/$name.8.rst
	done
	printf "$1/%s\n" lib/systemd/system/rolekey-noded.service lib/systemd/system/rolekey-masterd.service \
		lib/sysusers.d/rolekey.conf lib/tmpfiles.d/rolekey.conf share/doc/rolekey/LICENSE \
		share/doc/rolekey/operations.rst
}

# remove_installed removes these files. The package replaces the daemons' programs and units:
# they stay, because sshd may ask noded at any time.
remove_installed() {
	dest=
	for prefix in /usr /usr/local; do
		list=$prefix/share/rolekey/installed
		{ cat $list 2>/dev/null || former_files $prefix; } | while read -r file; do
			case ${file#/usr/} in
			sbin/rolekey | sbin/noded | sbin/masterd | lib/*) ;;
			*) foreign "$file" || rm -f "$file" ;;
			esac
		done
		rm -f $list
		rmdir $prefix/share/rolekey $prefix/share/doc/rolekey/man $prefix/share/doc/rolekey 2>/dev/null || true
	done
}
