package noded

import (
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

func marshal(t *testing.T, k cluster.SSHKey) []byte {
	t.Helper()
	pub, err := sshkeys.ParseKey(k)
	if err != nil {
		t.Fatal(err)
	}
	return ssh.MarshalAuthorizedKey(pub)
}

func TestSSHProbe(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	id := first.member().id.Node
	own, _ := first.d.keys.Newest(nil)
	hostKey, other := newSSHKey(t), newSSHKey(t)
	good := sshdtest.Mock(t, hostKey, sshdtest.Only(*own), sshdtest.RealShell)
	closed := sshdtest.Mock(t, hostKey, sshdtest.Only(cluster.SSHKey{}), nil)
	forced := sshdtest.Mock(t, hostKey, sshdtest.Only(*own), func(string) string { return "x\n" })
	parrot := sshdtest.Mock(t, hostKey, sshdtest.Only(*own), func(command string) string { return command })
	mute := sshdtest.Mock(t, hostKey, sshdtest.Only(*own), func(string) string { return "" })
	target := func(at netip.AddrPort, keys ...cluster.SSHKey) rpc.SSHTarget {
		return rpc.SSHTarget{Node: id, Name: first.name, Address: at.Addr(), Port: at.Port(), Keys: keys}
	}
	key := sshkeys.KeyOf(hostKey.PublicKey())
	var reply rpc.SSHProbeReply
	req := rpc.SSHProbeRequest{Targets: []rpc.SSHTarget{
		target(good, key), target(closed, key), target(good, sshkeys.KeyOf(other.PublicKey())), target(good),
		target(netip.AddrPortFrom(first.addr(), 1), key), target(forced, key), target(parrot, key), target(mute, key),
		target(sshdtest.Mock(t, hostKey, sshdtest.Everybody, nil), key),
	}}
	if err := w.call(id, rpc.MethodSSHProbe, "", req, &reply); err != nil {
		t.Fatal(err)
	}
	for i, want := range []struct {
		err      string
		stranger rpc.LoginOutcome
	}{
		{"", rpc.LoginRefused},
		{"unable to authenticate", rpc.LoginRefused},
		{"not in the roster", ""},
		{"no host key", ""},
		{"connect", ""},
		{`no command runs: instead of its answer came "x"`, rpc.LoginRefused},
		{`no command runs: instead of its answer came "echo`, rpc.LoginRefused},
		{"no command runs: the login printed nothing", rpc.LoginRefused},
		{"", rpc.LoginAdmitted},
	} {
		if got := reply.Results[i]; (want.err == "") != (got.Error == "") || !strings.Contains(got.Error, want.err) || got.Stranger != want.stranger {
			t.Errorf("target %d: %+v, want %+v", i, got, want)
		}
	}

	var refused atomic.Int32
	counting := sshdtest.Mock(t, hostKey, func(k ssh.PublicKey) bool {
		ok := sshdtest.Only(*own)(k)
		if !ok {
			refused.Add(1)
		}
		return ok
	}, sshdtest.RealShell)
	req = rpc.SSHProbeRequest{Targets: []rpc.SSHTarget{target(counting, key), target(closed, key)}, OwnKeysOnly: true}
	reply = rpc.SSHProbeReply{}
	if err := w.call(id, rpc.MethodSSHProbe, "", req, &reply); err != nil {
		t.Fatal(err)
	}
	if r := reply.Results; r[0] != (rpc.SSHProbeResult{Node: id}) || !strings.Contains(r[1].Error, "unable to authenticate") || refused.Load() > 0 {
		t.Errorf("with its own keys only: %+v, after %d refused keys", r, refused.Load())
	}
}
