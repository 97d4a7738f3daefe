package sshfiles

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/zap"
	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
)

// noListener is the setting of an sshd that is started for each connection.
const noListener = "pidfile /nonexistent/sshd.pid\n"

// machine is node 1 of a cluster, with an sshd that only tells its configuration.
type machine struct {
	*Files
	t    *testing.T
	cfg  Config
	keys string // authorized_keys
	conf string // sshd_config
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	at := paths.Layout{Root: t.TempDir()}
	in := func(name string) string { return filepath.Join(at.Root, name) }
	for _, dir := range []string{at.RootHome(), at.NodeDir(), filepath.Dir(at.SSHDropIn()), in("etc/ssh")} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	m := &machine{t: t, keys: filepath.Join(at.RootHome(), ".ssh/a"), conf: in("etc/ssh/sshd_config")}
	m.write(in("host.pub"), string(ssh.MarshalAuthorizedKey(sshdtest.NewKey(t).PublicKey())))
	m.write(m.conf, "authorizedkeysfile .ssh/a\nstrictmodes yes\n")
	sshdtest.Program(t, in("sshd"), "OpenSSH_9.2p1", m.conf)
	server := sshd.New(sshd.Config{
		Paths: at, Overrides: sshd.Overrides{SSHD: in("sshd"), SSHDConfig: m.conf, HostKeys: []string{in("host.pub")}}, Log: zap.NewNop(),
	})
	m.cfg = Config{
		Cluster: ct.Cluster, Node: ct.NodeID(1), SSHD: server, Paths: at, Log: zap.NewNop(), Now: time.Now,
		Command:    sshcommand.New(sshcommand.Config{SSHD: server, Paths: at, Now: time.Now, Log: zap.NewNop()}),
		Identities: func(cluster.NodeID, []cluster.SSHKey) ([]string, string, error) { return []string{in("id")}, "", nil },
	}
	m.Files = New(m.cfg)
	return m
}

func (m *machine) write(path, text string) {
	m.t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) read(path string) string {
	m.t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		m.t.Fatal(err)
	}
	return string(text)
}

// view returns a map with a lease for the keys, and its roster. The nodes 1 and 2 are
// candidates.
func view(lease time.Duration) *candmap.View {
	m := ct.Map(1, 2)
	m.SSHLeaseSeconds = uint32(lease / time.Second)
	return &candmap.View{Map: ct.Verified(m, 1, 2), Roster: ct.Roster(1, 2)}
}

func fresh() Trust { return Trust{Fresh: true, Last: time.Now()} }

// remove removes all of the cluster's entries from the SSH files, even if no key is then left with
// which to log in as root.
func (f *Files) remove(ctx context.Context) error {
	_, err := f.Leave(ctx, true)
	return err
}
