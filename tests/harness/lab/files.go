package lab

import (
	"fmt"
	"os"
	"path/filepath"
)

// cleanFiles removes the files that mark the cluster as running. If h.purge is set, it removes all of
// the cluster's files.
func (h *holder) cleanFiles() {
	for _, n := range h.state.Nodes {
		removeRunFiles(n)
	}
	_ = os.Remove(socketPath(h.spec.Dir))
	_ = os.Remove(statePath(h.spec.Dir))
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.purge {
		_ = purgeDir(h.spec.Dir)
	}
}

func removeRunFiles(n Node) {
	_ = os.RemoveAll(filepath.Join(n.Root, "run/rolekey"))
	_ = os.RemoveAll(filepath.Join(n.Root, "run/devcluster"))
	_ = os.Remove(filepath.Join(n.Root, "run/sshd.pid"))
}

// purgeDir removes the cluster's files from dir, and dir itself if it is then empty.
func purgeDir(dir string) error {
	if _, err := os.Stat(privateDir(dir)); err != nil {
		return fmt.Errorf("%s is not a cluster's directory: %w", dir, err)
	}
	err := removeFiles(dir)
	_ = os.Remove(dir) // fails if unrelated files remain, which must be kept
	return err
}

// removeFiles removes the cluster's files from dir. It removes privateDir last, because that
// subdirectory is what identifies dir as a cluster's directory.
func removeFiles(dir string) error {
	paths, err := filepath.Glob(filepath.Join(dir, "node[0-9]*"))
	if err != nil {
		return fmt.Errorf("list nodes: %w", err)
	}
	paths = append(paths, statePath(dir), statePath(dir)+".new", socketPath(dir), privateDir(dir))
	for _, p := range paths {
		if err := os.RemoveAll(p); err != nil {
			return fmt.Errorf("remove %s: %w", p, err)
		}
	}
	return nil
}
