package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/tests/harness/lab"
)

// machineSite is a Site and a Shell. It uses the commands, as an administrator does.
type machineSite struct {
	*machines
	owner *age.X25519Identity
	dir   string // for the keys and sockets of ssh
}

// startMachineSite starts a cluster with the programs in bin, or with those of this checkout.
func startMachineSite(t *testing.T, bin string) *machineSite {
	return startSizedSite(t, bin, scriptNodes)
}

func startSizedSite(t *testing.T, bin string, nodes int) *machineSite {
	owner := newIdentity(t)
	m := startMachines(t, lab.Config{
		Nodes: nodes, CandidatePoolSize: scriptPool, Bin: bin, InitArgs: []string{"--recovery-recipient", owner.Recipient().String()},
	})
	dir, err := os.MkdirTemp("", "chaos") // t.TempDir is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	site := &machineSite{m, owner, dir}
	if err := site.distributeKeys(); err != nil {
		t.Fatal(err)
	}
	return site
}

func newIdentity(t *testing.T) *age.X25519Identity {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// Files that an administrator brings to a node.
const (
	identityFile = "/root/age.key"
	recoveryFile = "/root/recovery.age"
	backupFile   = "/root/cluster.backup"
	mapsDir      = "/root/maps"
)

// distributeKeys gives all nodes what recover and restore need.
func (m *machineSite) distributeKeys() error {
	recovery, err := m.RunCommand(m.nodes[0], "sh", "-c", "cat "+stateDir+"/recovery-*.age")
	if err := convertResult(recovery, err); err != nil {
		return err
	}
	for _, n := range m.nodes {
		for path, text := range map[string]string{identityFile: m.owner.String(), recoveryFile: recovery.Stdout} {
			if err := os.WriteFile(n.Machine().File(path), []byte(text), 0o600); err != nil {
				return err
			}
		}
	}
	return nil
}

func convertResult(r lab.Result, err error) error {
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("exit code %d: %s", r.Code, strings.TrimSpace(r.Stderr))
	}
	return err
}

func (m *machineSite) Owner() *age.X25519Identity { return m.owner }

// RunCommand implements Shell.
func (m *machineSite) RunCommand(n Node, args ...string) (lab.Result, error) {
	ctx, cancel := context.WithTimeout(m.ctx, recovery)
	defer cancel()
	return m.Exec(ctx, n.Machine().Name, args...)
}

// Autolock implements Site. After exit code 3 the master finishes by itself.
func (m *machineSite) Autolock(master Node) error {
	r, err := m.RunCommand(master, "gnt-cluster", "modify", "--autolock=yes", "--identity", identityFile)
	if r.Code == exitPending {
		return err
	}
	return convertResult(r, err)
}

// Recover implements Site.
func (m *machineSite) Recover(node int) (string, error) {
	if isMaster(m.ctx, m.nodes[node]) {
		return "", nil // an earlier attempt has succeeded
	}
	r, err := m.RunCommand(m.nodes[node], "gnt-cluster", "recover", "--recovery-key", recoveryFile, "--identity", identityFile, "--yes-do-it")
	return r.Stderr, convertResult(r, err)
}

// Backup implements Site.
func (m *machineSite) Backup(master Node) (func(int, bool) error, error) {
	r, err := m.RunCommand(master, "gnt-cluster", "backup", "-", "--recipient", m.owner.Recipient().String())
	return func(node int, withMaps bool) error { return m.restoreBackup(m.nodes[node], r.Stdout, withMaps) }, convertResult(r, err)
}

func (m *machineSite) restoreBackup(n Node, backup string, withMaps bool) error {
	if err := os.WriteFile(n.Machine().File(backupFile), []byte(backup), 0o600); err != nil {
		return err
	}
	erase := fmt.Sprintf("rm -rf %[1]s; cp -a %[2]s/map %[1]s; noded leave --yes-do-it", mapsDir, stateDir)
	erased := convertResult(m.RunCommand(n, "sh", "-c", erase)) // an earlier attempt may have done it
	args := []string{"gnt-cluster", "restore", backupFile, "--identity", identityFile, "--recovery-key", recoveryFile, "--node-name", n.Machine().Name, "--yes-do-it"}
	if withMaps {
		args = append(args, "--maps", mapsDir)
	}
	if err := convertResult(m.RunCommand(n, args...)); err != nil {
		return errors.Join(erased, err)
	}
	return nil
}
