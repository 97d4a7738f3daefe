# Installs a Debian system. DIR SUITE MIRROR PACKAGES are its arguments. DIR appears when it is whole.
set -euo pipefail
dir=$1 suite=$2 mirror=$3 packages=$4

rm -rf --one-file-system "$dir.new"
# The mounts of an installation that was killed end with its namespace.
unshare --mount mmdebstrap --mode=root --variant=minbase --include="$packages" "$suite" "$dir.new" "deb $mirror $suite main"
# Each machine has its own identity, and none has a way to the mirror.
(cd "$dir.new" && rm -f etc/ssh/ssh_host_* etc/machine-id var/lib/dbus/machine-id etc/apt/sources.list etc/resolv.conf)
mv "$dir.new" "$dir"
