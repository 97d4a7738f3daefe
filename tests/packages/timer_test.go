package packages

import (
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
	"rolekey/tests/upgrade"
)

// timerCommands defines the shell functions for the steps of TestPackageEnablesDailyVerify.
const timerCommands = `set -e; timer=rolekey-verify.timer
	put() { systemctl reset-failed; dpkg -i "$1.deb"; }
	purge() { dpkg --purge rolekey; }
	without_systemd() { unshare --mount sh -c "mount -t tmpfs tmpfs /run && $*"; }
	want_no_files() { ! find /etc /var/lib /run/rolekey* -name 'rolekey-verify*' -o -name rolekey-installing | grep . >&2; }
	forbid_starts() { printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d; }
	want_run_within_25_hours() {
		umount /run/systemd/system/$timer.d/never.conf
		systemctl daemon-reload
		next=$(systemctl show -P NextElapseUSecRealtime $timer)
		[ -n "$next" ]
		[ "$(date -d "$next" +%s)" -le "$(date -d '25 hours' +%s)" ]
	}
	fail_verify() {
		mkdir /run/systemd/system/rolekey-verify.service.d
		printf '[Service]\nExecCondition=\n' >/run/systemd/system/rolekey-verify.service.d/always.conf
		systemctl daemon-reload
		! systemctl start rolekey-verify
	}
`

// TestPackageEnablesDailyVerify follows the timer through installations, upgrades and removals. Each step
// continues from the previous one. old.deb is the last release whose package does not enable the timer.
func TestPackageEnablesDailyVerify(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	deb := machines.Deb(t)
	releases := upgrade.Releases()
	old := releases[slices.IndexFunc(releases, func(r upgrade.Release) bool { return r.Version == "0.8.0" })]

	m := machines.Debian13.Start(t, "node1").Machines[0]
	m.Install(t, buildReleasedDeb(t, old, deb))
	m.Must(t, "mv rolekey.deb old.deb")
	m.Install(t, deb)
	m.Must(t, higher)

	const (
		running = "enabled active"
		stopped = "enabled inactive"
		off     = "disabled inactive"
		masked  = "masked inactive"
		gone    = "not-found inactive"
	)
	for _, step := range []struct{ name, command, want string }{
		{"upgrade from the old release", "", off},
		{"the same with an enabled timer", "put old; systemctl enable --now $timer; put rolekey", running},
		{"purge of a timer that was enabled by hand", "purge; want_no_files", gone},
		{"first installation", "put rolekey", running},
		{"schedule", "want_run_within_25_hours", running},
		{"upgrade", "put higher", running},
		{"change of version with a stopped timer", "systemctl stop $timer; put rolekey", stopped},
		{"reinstallation", "put rolekey", running},
		{"removal after a failed verify", "fail_verify; dpkg --remove rolekey; [ -z \"$(systemctl --failed --no-legend)\" ]", gone},
		{"higher version after the removal", "put higher", running},
		{"reinstallation with a masked service", "systemctl stop $timer; systemctl mask rolekey-verify; put higher; systemctl unmask rolekey-verify", stopped},
		{"change of version with a disabled timer", "systemctl disable --now $timer; put rolekey", off},
		{"reinstallation with a disabled timer", "put rolekey; dpkg --remove rolekey; put rolekey", off},
		{"first installation after the old release's purge", "put old; purge; put rolekey", running},
		{"purge", "purge; want_no_files", gone},
		{"first installation with a masked timer", "systemctl mask $timer; put rolekey", masked},
		{"reinstallation with a masked timer", "dpkg --remove rolekey; put rolekey", masked},
		{"first installation without systemd", "purge; systemctl unmask $timer; without_systemd dpkg -i rolekey.deb", stopped},
		{"first installation with policy-rc.d", "purge; forbid_starts; put rolekey", stopped},
	} {
		m.Must(t, timerCommands+step.command)
		got := strings.Fields(m.Must(t, "systemctl is-enabled rolekey-verify.timer; systemctl is-active rolekey-verify.timer || true"))
		if strings.Join(got, " ") != step.want {
			t.Fatalf("%s: the timer is %q, want %s", step.name, got, step.want)
		}
	}
}

// TestDailyVerifyRunsOnlyOnMaster: the timer's service verifies the cluster on the master, and ends
// quietly on every other kind of machine. On both machines, gnt-cluster belongs to Ganeti.
func TestDailyVerifyRunsOnlyOnMaster(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	deb := machines.Deb(t)
	s := machines.Debian13.Start(t, "node1", "node2")
	first, other := s.Machines[0], s.Machines[1]
	for _, m := range s.Machines {
		m.Must(t, ganeti+" && dpkg -i ganeti.deb")
		m.Install(t, deb)
	}

	wantQuiet := func(kind string) {
		t.Helper()
		// Neither the program nor systemd may log a complaint. systemd does note that it has skipped the service.
		got := other.Must(t, `systemctl start rolekey-verify && journalctl --sync &&
			journalctl -q -t rolekey && journalctl -q -p warning -u rolekey-verify && systemctl --failed --no-legend`)
		if got != "" {
			t.Errorf("on %s, the service leaves\n%s", kind, got)
		}
	}
	wantQuiet("a machine in no cluster")

	first.Must(t, "rolekey cluster init cluster.example.com --no-recovery-key --candidate-pool-size=1")
	other.Must(t, "noded join -", first.Must(t, "rolekey node add node2.example.com"))
	wantQuiet("a regular node")

	first.MustWhenIdle(t, "rolekey node modify -C yes node2.example.com")
	first.MustWhenIdle(t, "systemctl start rolekey-verify")
	first.Await(t, "journalctl -u rolekey-verify | grep 'No errors'")
	wantQuiet("a follower")

	first.Must(t, "ssh-keygen -q -t ed25519 -N '' -f alice && rolekey cluster admin add alice --ssh-key alice.pub --recipient alice.pub")
	first.MustWhenIdle(t, "rolekey cluster modify --autolock=yes --identity alice")
	first.AwaitIdle(t)
	other.Reboot(t)
	other.Await(t, "noded status | grep 'is locked'")
	wantQuiet("a locked candidate")
	other.Must(t, "systemctl is-active rolekey-verify.timer")
}
