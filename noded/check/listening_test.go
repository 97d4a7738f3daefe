package check

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// checkRealSSHD runs the check "sshd" on a node whose sshd is d, in a cluster without logins between
// nodes.
func checkRealSSHD(t *testing.T, d *sshdtest.Server, people ...sshkeys.Person) rpc.CheckReply {
	t.Helper()
	at := paths.Layout{Root: t.TempDir()}
	d.Manage(at.In("sshd"), at.In("dropins"))
	server := sshd.New(sshd.Config{Paths: at, Overrides: sshd.Overrides{SSHD: at.In("sshd")}, Addresses: []netip.Addr{d.Addr.Addr()}, Log: zap.NewNop()})
	ssh := &SSH{Server: server, ListedPort: d.Addr.Port(), NoReach: true, People: people}
	return Run(t.Context(), &Machine{Paths: at, Addresses: []netip.Addr{d.Addr.Addr()}, Cluster: cluster.NewUUID(), SSH: ssh}, rpc.CheckSSHD)
}

// wantSSHDFinding checks that reply has exactly one finding, which contains text, or that it passes if
// text is empty.
func wantSSHDFinding(t *testing.T, name string, reply rpc.CheckReply, text string) {
	t.Helper()
	passes := reply.OK && slices.Contains(reply.Passed, rpc.CheckSSHD)
	isFound := len(reply.Findings) == 1 && strings.Contains(reply.Findings[0].Text, text) && len(reply.Passed) == 0
	if (text == "" && !passes) || (text != "" && !isFound) {
		t.Errorf("%s: got %+v, want the finding %q", name, reply, text)
	}
}

func TestStoppedSSHD(t *testing.T) {
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "", "alice")
	wantSSHDFinding(t, "running", checkRealSSHD(t, d), "")

	session := d.Login("127.0.0.1", "alice")
	d.Close()
	if !session.Alive() {
		t.Fatal("the session has ended with the listener")
	}
	wantSSHDFinding(t, "stopped, with a session", checkRealSSHD(t, d), "sshd does not listen")

	inetd, err := net.Listen("tcp", d.Addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer inetd.Close()
	wantSSHDFinding(t, "another program listens at the port", checkRealSSHD(t, d), "")
}

func TestAccountIsJudgedWithoutCandidates(t *testing.T) {
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "", "alice")
	config := filepath.Join(d.Dir, "config")
	base, err := os.ReadFile(config)
	if err != nil {
		t.Fatal(err)
	}

	alice := func(from ...netip.Prefix) []sshkeys.Person {
		return []sshkeys.Person{{Name: "alice", Keys: []cluster.SSHKey{d.Public("alice")}, From: from}}
	}
	office := "AllowUsers " + d.Account + "@192.0.2.0/24\n"
	for _, c := range []struct {
		before, after string
		people        []sshkeys.Person
		want          string
	}{
		{"PubkeyAuthentication no\n", "", alice(), "PubkeyAuthentication no"},
		{"PubkeyAuthentication no\n", "", nil, "PubkeyAuthentication no"},
		{"DenyUsers " + d.Account + "\n", "", alice(), "DenyUsers"},
		{"AllowUsers other\n", "", slices.Concat(alice(), alice()), "AllowUsers other"},
		{"AuthorizedKeysFile none\n", "", alice(), "AuthorizedKeysFile"},
		{office, "", alice(netip.MustParsePrefix("198.51.100.0/24")), "AllowUsers"},
		{office, "", alice(), ""},
		{office, "", nil, ""},
		{"PubkeyAcceptedAlgorithms sk-ssh-ed25519@openssh.com\n", "", nil, ""},
		{"PubkeyAcceptedAlgorithms ecdsa-sha2-nistp256\n", "", alice(), "a key of administrator alice does not work"},
		{"AllowUsers " + d.Account + "@192.0.2.*\n", "", alice(), ""},
		{"AuthenticationMethods publickey,password\n", "", alice(), ""},
		{"PubkeyAuthentication no\n", "Match Address 192.0.2.0/24\nPubkeyAuthentication yes\n", alice(), ""},
		{"PubkeyAuthentication no\n", "Match Address 192.0.2.*\nPubkeyAuthentication yes\n", alice(), ""},
		{"PubkeyAuthentication no\nUseDNS yes\n", "Match Host *.example.com\nPubkeyAuthentication yes\n", alice(), ""},
		{"", "Match Address *,!10.1.*\nPubkeyAuthentication no\n", alice(), ""},
		{"AllowUsers " + d.Account + "@192.0.2.*\n", "", alice(netip.MustParsePrefix("198.51.100.0/24")), "AllowUsers"},
		{"AuthenticationMethods publickey,keyboard-interactive\n", "", alice(), "a step besides the key"},
	} {
		if err := os.WriteFile(config, []byte(c.before+string(base)+c.after), 0o600); err != nil {
			t.Fatal(err)
		}
		wantSSHDFinding(t, c.before+c.after, checkRealSSHD(t, d, c.people...), c.want)
	}
}
