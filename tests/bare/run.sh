#!/bin/bash
# run.sh SUITE ACCOUNT SOURCE MIRROR [MAKE ARGUMENT]...
#
# Runs make demo and make test of this tree on a Debian that has only Go and make. It needs root. It fails
# if a command fails, changes /etc or ~/.ssh, or is wrong about whether it has tried SSH.
#
#   SUITE    bookworm or trixie
#   ACCOUNT  user, confined-user (no user namespaces), or container-root (default capabilities)
#   SOURCE   archive or shallow-clone
#   MIRROR   online, or offline: apt has no sources, so there is no sshd
#
# The system is kept in ~/.cache/rolekey/bare. The results of the tests go to bin/test/bare.tsv.
set -euo pipefail
if ! [[ "${*:2:3}" =~ ^(user|confined-user|container-root)\ (archive|shallow-clone)\ (online|offline)$ && $(id -u) = 0 ]]; then
	sed -n '2,/^set/s/^# \?//p' "$0" >&2
	exit 2
fi
suite=$1 account=$2 source=$3 mirror=$4
shift 4
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/rolekey/bare
id=4242 home=/home/tester
if [ "$account" = container-root ]; then id=0 home=/root; fi

install_system() {
	local url
	url=$(apt-get indextargets --format '$(REPO_URI)' 'Identifier: Packages' 'Component: main' | grep '/debian/$' | sed -n 1p) ||
		{ echo "apt knows no mirror of Debian; run apt-get update" >&2; exit 1; }
	rm -rf --one-file-system "$cache/$suite.new"
	unshare --mount mmdebstrap --quiet --mode=root --variant=minbase --include=make "$suite" "$cache/$suite.new" "deb $url $suite main"
	mv "$cache/$suite.new" "$cache/$suite"
}

# copy_source DIR makes the source that a user would have, with this tree's uncommitted changes.
copy_source() {
	local git=(git --git-dir="$work/git" --work-tree="$top" -c user.name=test -c user.email=test@example.com -c gc.auto=0)
	git init -q --bare "$work/git"
	"${git[@]}" commit -q --allow-empty -m 'not in a shallow clone'
	"${git[@]}" add -A
	"${git[@]}" commit -q -m source
	mkdir "$1"
	case $source in
	archive) "${git[@]}" archive HEAD | tar -x --no-same-permissions -C "$1" ;;
	shallow-clone) git clone -q --depth 1 "file://$work/git" "$1" ;;
	esac
}

# share_compiled links what root has compiled into the system's own cache, where a user cannot change it.
share_compiled() {
	mkdir -p "$cache/go-build"
	(cd "$(go env GOCACHE)" && find . -mindepth 2 -type f -perm -o=r -mmin -180 -print0 |
		xargs -0 -r cp -fl --parents -t "$cache/go-build" 2>/dev/null) || echo "Go's cache cannot be linked, so all is compiled again"
	rm -f "$cache"/go-build/*.txt
	find "$cache/go-build" -type d -exec chown "$id:$id" {} +
}

# enter_system runs in namespaces of its own, except for the network, by which apt reaches the mirror.
enter_system() {
	cd "$work"
	mkdir upper overlay root
	mount -t overlay -o "lowerdir=$cache/$suite,upperdir=upper,workdir=overlay" overlay root
	cd root
	cp -L --remove-destination /etc/{hosts,resolv.conf} etc/
	apt-config dump Acquire::{http,Check-Date,Check-Valid-Until} >etc/apt/apt.conf.d/50mirror
	if [ "$mirror" = offline ]; then : >etc/apt/sources.list; fi
	if [ "$id" != 0 ]; then chroot . /usr/sbin/useradd -m -u "$id" -s /bin/bash tester; fi
	mkdir -p usr/local/go ".$home"/{go/pkg/mod,.cache/go-build}
	mv ../source ".$home/rolekey"
	chown -R "$id:$id" ".$home"
	mount --bind -o ro "$(go env GOROOT)" usr/local/go
	mount --bind -o ro "$(go env GOMODCACHE)" ".$home/go/pkg/mod"
	mount --bind "$cache/go-build" ".$home/.cache/go-build"
	mount --rbind /dev dev
	mount -t proc proc proc
	mount -t sysfs -o ro sysfs sys

	local limits=(--reuid "$id" --regid "$id" --clear-groups)
	case $account in
	user) pivot_root . mnt && umount -l /mnt ;; # the others are in a chroot, where the kernel refuses user namespaces
	container-root)
		limits=(--inh-caps=-all "--bounding-set=-all$(printf ,+%s chown dac_override fowner fsetid kill setgid setuid setpcap \
			net_bind_service net_raw sys_chroot mknod audit_write setfcap)") ;;
	esac
	exec chroot . /usr/bin/setpriv "${limits[@]}" /usr/bin/env -i -C "$home/rolekey" "HOME=$home" PATH=/usr/local/go/bin:/usr/bin:/bin \
		GOPROXY=off "ROLEKEY_SKIPS=${ROLEKEY_SKIPS-}" bash tests/bare/commands.sh "$account" "$mirror" "$@"
}

# The systems have set-user-ID programs that get no updates, so other users stay out.
install -d -m 700 "$cache"
exec 9>"$cache/lock"
flock 9
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
umask 022
cd "$top"
[ -d "$cache/$suite" ] || install_system
go mod download
copy_source "$work/source"
share_compiled

export suite account mirror cache work id home
code=0
unshare --mount --pid --fork --kill-child bash -euc "$(declare -f enter_system); enter_system \"\$@\"" bash "$@" 9>&- || code=$?
install -D -m 644 "$work/upper$home/rolekey/bin/test/quick.tsv" bin/test/bare.tsv
exit "$code"
