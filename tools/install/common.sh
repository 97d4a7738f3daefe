# What place.sh, remove.sh and the packages share. They set dest and prefix. Some run it with a
# plain sh.

# The list of all installed files, without those in /etc.
list=$dest$prefix/share/rolekey/installed

# ours PATH: whether the file is Rolekey's, of this release or of one with separate programs.
# Ganeti has programs, pages and completions with the same names.
ours() {
	local file=$dest$1
	if [ -L "$file" ]; then
		[ "$(basename "$(readlink -f "$file")")" = rolekey ]
	else
		grep -qaE 'rolekey/tools/|Rolekey|(bash completion V2 for|fish completion for|^#compdef) (gnt-|rolekey)' "$file"
	fi
}

# foreign PATH: whether somebody else's file is there. A link to /dev/null is the administrator's mask.
foreign() {
	[ "$(readlink "$dest$1")" != /dev/null ] || return 0
	case ${1#"$prefix"} in
	*rolekey[./-]*) false ;;
	*) [ -e "$dest$1" ] && ! ours "$1" ;;
	esac
}
