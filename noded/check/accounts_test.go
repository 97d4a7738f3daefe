package check

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
)

// TestKeyFileOfAllAccounts asks a real sshd.
func TestKeyFileOfAllAccounts(t *testing.T) {
	dir, err := os.MkdirTemp("", "rolekey") // other accounts cannot enter the test's own folder
	if err = errors.Join(err, os.Chmod(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	d, id := sshdtest.Start(t, sshdtest.OwnAddress(), ""), cluster.NewUUID()
	at, config, file := paths.Layout{Root: t.TempDir()}, filepath.Join(d.Dir, "config"), filepath.Join(dir, d.Account)
	d.Manage(at.In("sshd"), at.In("dropins"))
	base, err := os.ReadFile(config)
	if err = errors.Join(err, os.WriteFile(file, []byte("# BEGIN ROLEKEY "+id.String()+"\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	setting := "AuthorizedKeysFile .ssh/authorized_keys " + file + "\n"
	for _, c := range []struct {
		before, after string
		mode          os.FileMode
		warns         bool
	}{
		{setting, "", 0o644, true},
		{setting + "AuthenticationMethods publickey,password\n", "", 0o644, true},
		{"", "Match Address *\n" + setting, 0o644, true},
		{setting, "", 0o600, false},
		{"", "Match User " + d.Account + "\n" + setting, 0o644, false},
		{"AuthorizedKeysFile " + dir + "/%u\n", "", 0o644, false},
		{setting + "AllowUsers " + d.Account + "\n", "", 0o644, false},
	} {
		if err := errors.Join(os.WriteFile(config, []byte(c.before+string(base)+c.after), 0o600), os.Chmod(file, c.mode)); err != nil {
			t.Fatal(err)
		}
		server := sshd.New(sshd.Config{Paths: at, Overrides: sshd.Overrides{SSHD: at.In("sshd")}, Log: zap.NewNop()})
		reply := Run(t.Context(), &Machine{Paths: at, Cluster: id, SSH: &SSH{Server: server}}, rpc.CheckSharing)
		warns := len(reply.Findings) == 1 && strings.Contains(reply.Findings[0].Text, "also open other accounts")
		if warns != c.warns || reply.OK == c.warns {
			t.Errorf("%+v: %+v", c, reply)
		}
	}
}
