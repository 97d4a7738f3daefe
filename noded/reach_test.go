package noded

import (
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// TestG1ProbeIsRefused: a node that is no candidate attempts to read what only
// candidates may, and to log in with a stranger's key, and tells the truth about
// the answers.
func TestG1ProbeIsRefused(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	second := joined(t, w)
	to, from := first.member().id.Node, second.member().id.Node
	w.mustPush(to)
	w.mustPush(from)
	second.allowCalls()
	var reply rpc.ProbeReply
	if err := w.call(from, rpc.MethodProbe, "", rpc.ProbeRequest{Calls: []cluster.NodeID{to, {9}}, Logins: []cluster.NodeID{{9}}}, &reply); err != nil {
		t.Fatal(err)
	}
	if c := reply.Calls[0]; c.Node != to || c.Identity != cluster.CodeNotInMap || c.Nothing != cluster.CodeNoCertificate || c.Error != "" {
		t.Errorf("%+v", c)
	}
	if c := reply.Calls[1]; c.Identity == rpc.ProbeServed || c.Nothing == rpc.ProbeServed || c.Error == "" {
		t.Errorf("a node that there is not: %+v", c)
	}
	if l := reply.Logins[0]; l.Outcome != rpc.LoginUndecided || l.Error == "" {
		t.Errorf("a node that there is not: %+v", l)
	}
	caller := w.caller(second.member().certs.Caller.TLS)
	wantCode(t, "a node asks", caller.Call(t.Context(), nodedOf(to), rpc.MethodProbe, "", rpc.ProbeRequest{}, nil), cluster.CodeNotInMap)
}

func TestProbeIsBounded(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	id := first.member().id.Node
	err := w.call(id, rpc.MethodProbe, "", rpc.ProbeRequest{Logins: make([]cluster.NodeID, rpc.MaxProbeTargets+1)}, nil)
	wantCode(t, "too many", err, cluster.CodeTooLarge)
	err = w.call(id, rpc.MethodProbe, "", map[string]any{"calls": []string{}, "logins": []string{}, "command": "x"}, nil)
	wantCode(t, "unknown field", err, cluster.CodeBadFormat)
}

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

// TestSSHWay: the roster says how a node is reached, whatever was done to
// root's own files.
func TestSSHWay(t *testing.T) {
	w, h := founded(t)
	other := joined(t, w)
	w.mustPush(h.member().id.Node)
	ask := func(h *host, ref string) (way rpc.SSHWay, err error) {
		err = h.local.Do(t.Context(), http.MethodPost, rpc.LocalSSH, rpc.SSHWayRequest{Node: ref}, &way)
		return way, err
	}
	node := h.member().keeper.View().Roster.ByName(other.name)
	label, _, _ := strings.Cut(string(other.name), ".")
	for _, ref := range []string{string(other.name), strings.ToUpper(string(other.name)) + ".", label, other.addr().String(), node.UUID.String()} {
		way, err := ask(h, ref)
		if err != nil || way.Name != other.name || way.Address != other.addr() || way.Port != node.Ports.SSH || way.Bind != h.addr().String() {
			t.Errorf("%s: %+v, %v", ref, way, err)
			continue
		}
		if !slices.Equal(way.Identities, []string{h.cfg.Paths.SSHKey()}) {
			t.Errorf("%s: keys %q", ref, way.Identities)
		}
		text := h.read(way.KnownHosts)
		if key := strings.TrimSpace(string(marshal(t, node.HostKeys[0]))); !strings.Contains(text, string(other.name)+",") || !strings.Contains(text, key) {
			t.Errorf("%s: known hosts %q", ref, text)
		}
	}
	_, err := ask(h, "nobody")
	wantCode(t, "an unknown node", err, cluster.CodeNotFound)
	_, err = ask(h, netip.IPv4Unspecified().String())
	wantCode(t, "an address of none", err, cluster.CodeNotFound)
	_, err = ask(other, string(h.name))
	wantCode(t, "on a normal node", err, cluster.CodeNotMaster)
	if !strings.Contains(err.Error(), string(h.name)) {
		t.Errorf("the master is not named: %v", err)
	}
	if err := os.Remove(h.cfg.Paths.SSHKey()); err != nil {
		t.Fatal(err)
	}
	_, err = ask(h, string(other.name))
	wantCode(t, "without a key", err, cluster.CodeNotFound)
}
