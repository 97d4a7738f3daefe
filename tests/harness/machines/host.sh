# Runs machines. DIR BASE ON_DISK VOLUME NAME... are its arguments. It is the first process of namespaces
# of its own, so everything here ends with it. It ends when its input does, even if the test was killed.
set -euo pipefail
dir=$1 base=$2 on_disk=$3 volume=$4
shift 4

# Not this machine's mounts, processes, control groups and runtime files.
mount --make-rprivate /
mount -t proc proc /proc
umount -R /sys/fs/cgroup 2>/dev/null || true
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs /run
if [ "$on_disk" = true ]; then
	mount --bind "$dir/disks" "$dir/disks" # so that one umount detaches all machines
else
	mount -t tmpfs -o mode=755 tmpfs "$dir/disks"
fi
groups=/sys/fs/cgroup/${dir##*/}

clean() {
	exec >/dev/null 2>&1 # nobody may be left who reads it
	kill -KILL -1 || true
	wait
	umount -l "$dir/disks" || true
	rm -rf "$dir"
	# The kernel needs a moment to empty a group whose processes were killed.
	for _ in {1..100}; do
		[ -d "$groups" ] || break
		find "$groups" -depth -type d -exec rmdir {} + || sleep 0.02
	done
}
trap clean EXIT

ip link set lo up
ip link add br0 type bridge forward_delay 0 stp_state 0 mcast_snooping 0
ip link set br0 up

hosts=$'127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n'
number=10
for name; do
	number=$((number + 1))
	hosts+="192.0.2.$number $name.example.com $name"$'\n'
done

# A daily verify must not begin in the middle of a test. The drop-in is mounted below /run, where no
# test looks for what a purge has left.
printf '[Timer]\nOnCalendar=\nOnCalendar=2099-01-01\n' >"$dir/never.conf"
no_daily_verify=$dir/never.conf:/run/systemd/system/rolekey-verify.timer.d/never.conf

# disk NAME makes a machine's files.
disk() {
	local at=$dir/disks/$1
	mkdir -p "$at"/{upper,work,root}
	mount -t overlay -o "lowerdir=$base,upperdir=$at/upper,workdir=$at/work" overlay "$at/root"
	echo "$1" >"$at/root/etc/hostname"
	printf %s "$hosts" >"$at/root/etc/hosts"
	tr -d - </proc/sys/kernel/random/uuid >"$at/root/etc/machine-id"
	chroot "$at/root" ssh-keygen -q -A
	if [ -n "$volume" ]; then
		mkdir -p "$at/root$volume"
		mount -t tmpfs -o mode=755,size=16m tmpfs "$at/root$volume"
	fi
}

# replace_disk NAME gives a machine that is off a new system.
replace_disk() {
	umount -R "$dir/disks/$1/root"
	rm -rf "$dir/disks/$1"
	disk "$1"
}

# wire NAME ADDRESS connects a machine.
wire() {
	ip netns add "$1"
	ip link add "to-$1" type veth peer name eth0 netns "$1"
	ip link set "to-$1" master br0 up
	ip -n "$1" link set lo up
	ip -n "$1" addr add "$2/24" dev eth0
	ip -n "$1" link set eth0 up
}

# boot NAME runs a machine until it is switched off.
boot() {
	local code
	mkdir -p "$groups/$1"
	echo "$BASHPID" >"$groups/$1/cgroup.procs"
	while :; do
		code=0
		NOTIFY_SOCKET=$dir/$1.notify systemd-nspawn --quiet --directory="$dir/disks/$1/root" --register=no --keep-unit \
			--network-namespace-path="/run/netns/$1" --capability=CAP_NET_ADMIN --hostname="$1" --resolv-conf=off --timezone=off --link-journal=no \
			--bind-ro="$no_daily_verify" --notify-ready=yes --console=pipe --boot </dev/null || code=$?
		if [ -e "$dir/$1.cut" ]; then # the test has cut the power
			[ "$(<"$dir/$1.cut")" = keep ] || replace_disk "$1"
			rm "$dir/$1.cut"
		elif [ "$code" != 133 ]; then # with 133, it asks to be started again
			break
		fi
	done
	echo "$1 is off: exit code $code"
}

number=10
for name; do
	number=$((number + 1))
	disk "$name"
	wire "$name" "192.0.2.$number"
	boot "$name" &
done
while read -r _; do :; done
