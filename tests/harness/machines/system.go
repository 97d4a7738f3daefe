package machines

import (
	"slices"
	"testing"

	"rolekey/tests/harness/suite"
)

// System is a release of Debian with a choice of packages.
type System struct {
	Name  string // debian13
	Suite string // trixie

	extra  []string
	onDisk bool
	volume string
}

// The releases that machines can run.
var (
	Debian11 = System{Name: "debian11", Suite: "bullseye"} // systemd 247, OpenSSH 8.4
	Debian12 = System{Name: "debian12", Suite: "bookworm"} // systemd 252, OpenSSH 9.2
	Debian13 = System{Name: "debian13", Suite: "trixie"}   // systemd 257, OpenSSH 10.0
)

// With returns the system with more of Debian's packages. Each choice is installed once, which
// takes a minute.
func (system System) With(packages ...string) System {
	system.extra = slices.Compact(slices.Sorted(slices.Values(slices.Concat(system.extra, packages))))
	return system
}

// OnDisk returns the system for machines that write to the file system of the temporary folder, and
// not to memory. So fsync takes the time that it takes on this machine.
func (system System) OnDisk() System {
	system.onDisk = true
	return system
}

// WithVolume returns the system for machines in which a folder is a file system of 16 MiB, so that a test
// can fill it. The folder keeps its files when the machine reboots.
func (system System) WithVolume(folder string) System {
	system.volume = folder
	return system
}

// OnSupported runs a test on all releases, as parallel subtests. CI runs it on Debian 13.
func OnSupported(t *testing.T, test func(*testing.T, System)) {
	t.Helper()
	for _, system := range []System{Debian11, Debian12, Debian13} {
		t.Run(system.Name, func(t *testing.T) {
			suite.KeepInCI(t, system.Name == Debian13.Name)
			t.Parallel()
			test(t, system)
		})
	}
}
