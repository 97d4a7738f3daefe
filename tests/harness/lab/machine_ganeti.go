package lab

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// hideGaneti hides the host's Ganeti installation from a node. Otherwise the node would refuse to use
// Ganeti's default ports, and might mistake the host's Ganeti cluster for its own.
func hideGaneti() error {
	folders := []string{"/etc/ganeti", "/var/lib/ganeti", "/usr/lib/ganeti", "/usr/local/lib/ganeti"}
	if len(listGanetiPrograms("/usr/local/sbin")) > 0 {
		// Hide the whole directory. It has no overlay, so removing single programs would delete them on
		// the host.
		folders = append(folders, "/usr/local/sbin")
	}

	for _, program := range listGanetiPrograms("/usr/sbin") {
		if err := os.Remove(program); err != nil {
			return fmt.Errorf("hide Ganeti: %w", err)
		}
	}

	for _, folder := range folders {
		if _, err := os.Stat(folder); err != nil {
			continue
		}
		if err := unix.Mount("tmpfs", folder, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=0755"); err != nil {
			return fmt.Errorf("hide %s: %w", folder, err)
		}
	}
	return nil
}

// listGanetiPrograms returns the paths of the files in folder that are named like Ganeti's programs.
func listGanetiPrograms(folder string) []string {
	daemons, _ := filepath.Glob(filepath.Join(folder, "ganeti-*")) // Glob fails only for a malformed pattern
	commands, _ := filepath.Glob(filepath.Join(folder, "gnt-*"))
	return append(daemons, commands...)
}
