
# Rolekey's module for SELinux, for place.sh, remove.sh and the packages. Some run this with a
# plain sh. A failure does not stop the installation; `noded check` reports what is missing.

# uses_selinux: whether SELinux is enabled, or will be at the next start, as in an image that is
# being built.
uses_selinux() {
	command -v semodule >/dev/null || return 1
	selinuxenabled 2>/dev/null || grep -Eqs '^SELINUX=(enforcing|permissive)' /etc/selinux/config
}

restore_labels() {
	restorecon -Ri /var/lib/rolekey/grants /run/rolekey/noded.sock || true
}

# load_selinux_module PREFIX installs the module, at the priority for those of packages.
load_selinux_module() {
	uses_selinux || return 0
	if semodule -X 200 -i "$1/share/selinux/packages/rolekey.cil"; then
		restore_labels
	else
		echo "Rolekey's module for SELinux is not loaded. To see what that affects:  noded check" >&2
	fi
}

# remove_selinux_module leaves the labels of the grants, so that services still start.
remove_selinux_module() {
	command -v semodule >/dev/null || return 0
	semodule --list-modules=full 2>/dev/null | grep -E '^200 +rolekey ' >/dev/null || return 0
	semodule -X 200 -r rolekey || echo "Rolekey's module for SELinux is still loaded. To remove it:  semodule -X 200 -r rolekey" >&2
}
