# Makes a bootable Debian system. DIR SUITE MIRROR PACKAGES are its arguments. DIR receives the
# disk, the kernel, the key that logs in, and the host key.
set -euo pipefail
dir=$1 suite=$2 mirror=$3 packages=$4
root=$dir/root
export PATH=$PATH:/usr/sbin:/sbin

# No initrd is needed: the kernel has the drivers for NVMe and ext4.
mmdebstrap --quiet --variant=minbase --include="$packages" \
	--dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/locale/*' "$suite" "$root" "$mirror"
cd "$root"
rm -f etc/apt/sources.list etc/apt/apt.conf.d/99mmdebstrap etc/dpkg/dpkg.cfg.d/99mmdebstrap etc/resolv.conf

echo node1 >etc/hostname
printf '127.0.0.1 localhost\n::1 localhost\n10.0.2.15 node1.example.com node1\n' >etc/hosts
tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
echo '/dev/nvme0n1 / ext4 defaults 0 0' >etc/fstab
printf '[Match]\nName=e*\n[Network]\nAddress=10.0.2.15/24\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n' >etc/systemd/network/10-qemu.network
chroot . systemctl --quiet enable systemd-networkd
chroot . systemctl --quiet mask serial-getty@ttyS0.service getty@tty1.service rolekey-verify.timer \
	apt-daily.timer apt-daily-upgrade.timer e2scrub_reap.service e2scrub_all.timer fstrim.timer dpkg-db-backup.timer
# An emulated processor on a busy host is slow.
mkdir -p etc/systemd/system.conf.d
printf '[Manager]\nDefaultTimeoutStartSec=10min\nDefaultDeviceTimeoutSec=10min\n' >etc/systemd/system.conf.d/slow.conf

# Tests log in to an account of their own, so that they may do anything to root's keys.
ssh-keygen -q -t ed25519 -N '' -C tester -f "$dir/key"
chroot . useradd --create-home --password '*' tester
chroot . install -d -o tester -m 700 /home/tester/.ssh
cp "$dir/key.pub" home/tester/.ssh/authorized_keys
printf 'Defaults:tester !use_pty, !pam_session, !log_allowed, !fqdn\ntester ALL=(ALL) NOPASSWD: ALL\n' >etc/sudoers.d/tester
ln -s /dev/null etc/systemd/system/user@1000.service
cp etc/ssh/ssh_host_ed25519_key.pub "$dir/host.pub"

policy=/etc/selinux/default
if [ -d ".$policy" ]; then
	# With the modules of some 300 programs that are not installed, each semodule takes minutes.
	needed='apt|base|clock|getty|hostname|iptables|logrotate|lvm|netutils|postgresql|shutdown|ssh|staff|su|sudo|unconfined|unprivuser|xdg|xserver'
	chroot . semodule -n -d $(ls var/lib/selinux/default/active/modules/100 | grep -Evx "$needed")
	unshare --mount chroot . sh -c "mount -t proc proc /proc && setfiles -m -e /proc -c $policy/policy/policy.* $policy/contexts/files/file_contexts /"
	rm -f .autorelabel
fi

cp boot/vmlinuz-* "$dir/kernel"
mke2fs -q -t ext4 -d "$root" "$dir/disk" 3G
cd "$dir"
rm -rf --one-file-system "$root"
