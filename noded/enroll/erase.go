package enroll

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"rolekey/internal/atomicfile"
	"rolekey/noded/identity"
)

// Erase removes this node's state, and anything left by an interrupted init, join or restore. It
// removes the identity file last, after the keys. So if it is interrupted, the machine is still a node,
// and "noded leave" can be run again.
func (i *Installer) Erase() error {
	for _, p := range []string{i.initDir(), i.joinDir(), i.restoreDir(), i.cfg.Paths.MapDir()} {
		if err := os.RemoveAll(p); err != nil {
			return fmt.Errorf("remove state: %w", err)
		}
	}

	dir := i.cfg.Paths.NodeDir()
	if err := errors.Join(identity.Destroy(dir), eraseAllButIdentity(dir)); err != nil {
		return fmt.Errorf("remove state: %w", err)
	}

	if err := atomicfile.Remove(filepath.Join(dir, identity.File)); err != nil {
		return fmt.Errorf("remove state: %w", err)
	}
	return os.RemoveAll(dir)
}

// eraseAllButIdentity removes everything in the node directory dir except the identity file.
func eraseAllButIdentity(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if e.Name() != identity.File {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return errors.Join(err, atomicfile.SyncDir(dir))
}
