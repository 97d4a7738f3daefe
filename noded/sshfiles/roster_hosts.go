package sshfiles

import (
	"bytes"
	"os"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/internal/atomicfile"
	"rolekey/sshkeys"
)

// WriteRosterHosts writes the host keys of the current roster to the file paths.Layout.RosterHosts.
// "gnt-cluster ssh" trusts only that file, because others may have changed root's known_hosts.
//
// getView is called while the file is locked, so that an old roster cannot replace a newer one.
func (f *Files) WriteRosterHosts(getView func() *candmap.View) error {
	f.rosterHosts.Lock()
	defer f.rosterHosts.Unlock()

	v := getView()
	if v.Map == nil || v.Roster == nil {
		return nil
	}
	block, err := sshkeys.KnownHostsBlock(v.Map.Cluster, Hosts(v.Roster))
	if block.Cluster().IsZero() {
		return err
	}
	return f.replaceRosterHosts(block)
}

// deriveRosterHosts writes block to the file paths.Layout.RosterHosts. It only logs a failure, because
// root's known_hosts has the same keys.
func (f *Files) deriveRosterHosts(block sshkeys.Block) {
	f.rosterHosts.Lock()
	defer f.rosterHosts.Unlock()
	if err := f.replaceRosterHosts(block); err != nil {
		f.cfg.Log.Warn("the host keys of the roster cannot be saved", zap.Error(err))
	}
}

// replaceRosterHosts writes the file unless it is up to date. If that fails, as on a full disk, it
// deletes the file, so that ssh does not go on trusting a replaced host key.
func (f *Files) replaceRosterHosts(block sshkeys.Block) error {
	path, text := f.cfg.Paths.RosterHosts(), block.Bytes()
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, text) {
		return nil
	}

	err := atomicfile.Write(path, text, atomicfile.Derived(0o644))
	if err != nil {
		_ = os.Remove(path) // the caller reports the first error
	}
	return err
}
