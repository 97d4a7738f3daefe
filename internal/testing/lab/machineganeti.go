package lab

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// hideGaneti takes this machine's Ganeti out of a node's view. A node that saw it would refuse
// the ports that are Ganeti's by default, and might take this machine's cluster for its own.
func hideGaneti() error {
	folders := []string{"/etc/ganeti", "/var/lib/ganeti", "/usr/lib/ganeti", "/usr/local/lib/ganeti"}
	if len(listGanetiPrograms("/usr/local/sbin")) > 0 {
		folders = append(folders, "/usr/local/sbin") // the node has no layer over it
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

// listGanetiPrograms returns the files of a folder that have the names of Ganeti's programs.
func listGanetiPrograms(folder string) []string {
	daemons, _ := filepath.Glob(filepath.Join(folder, "ganeti-*")) // the patterns are valid
	commands, _ := filepath.Glob(filepath.Join(folder, "gnt-*"))
	return append(daemons, commands...)
}
