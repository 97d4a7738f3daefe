package access

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

var routine, again = rpc.AccessQuery{}, rpc.AccessQuery{Again: true}

func proveKeys(keys ...cluster.SSHKey) rpc.AccessQuery {
	q := rpc.AccessQuery{Again: true, IsProof: true}
	for _, k := range keys {
		q.Keys = append(q.Keys, k.Fingerprint())
	}
	return q
}

// startSilentSSHD returns an sshd with one endpoint that never answers: a shell named sshd holds
// the socket.
func startSilentSSHD(t *testing.T) *sshd.Server {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	at := writeFiles(t, map[string]string{"/host.pub": string(ssh.MarshalAuthorizedKey(sshdtest.NewKey(t).PublicKey()))})
	shell, shellErr := os.ReadFile("/bin/sh")
	socket, socketErr := l.File()
	holder := &exec.Cmd{Path: at.In("/sshd"), Args: []string{"sh"}, ExtraFiles: []*os.File{socket}}
	input, inputErr := holder.StdinPipe()
	if err := errors.Join(shellErr, socketErr, inputErr); err != nil {
		t.Fatal(err)
	}
	sshdtest.WriteScript(t, holder.Path, string(shell))
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(input.Close(), holder.Wait(), socket.Close()); err != nil {
			t.Error(err)
		}
	})
	o := sshd.Overrides{SSHD: at.In("/program"), SSHDConfig: at.In("/config"), HostKeys: []string{at.In("/host.pub")}}
	sshdtest.Program(t, o.SSHD, "OpenSSH_9.2p1", o.SSHDConfig)
	if err := errors.Join(
		os.WriteFile(at.In("/pid"), fmt.Appendln(nil, holder.Process.Pid), 0o600),
		os.WriteFile(o.SSHDConfig, fmt.Appendf(nil, "authorizedkeysfile .ssh/keys\nstrictmodes yes\npidfile %s\n", at.In("/pid")), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	return sshd.New(sshd.Config{Paths: at, Overrides: o, Log: zap.NewNop()})
}

func TestG4SilenceOfSSHDIsNoRefusal(t *testing.T) {
	server := startSilentSSHD(t)
	if list := listTargets(t.Context(), server, nil); len(list.targets) != 1 || len(list.gaps) > 0 {
		t.Fatalf("%d endpoints, want 1: %q", len(list.targets), list.gaps)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 0) // waiting would change nothing
	defer cancel()
	key := sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())
	offers, notes := new(Offers).Ask(ctx, server, RevokedKeys{People: []cluster.SSHKey{key}}, routine)
	if len(offers) != 1 || offers[0].Refused || offers[0].AcceptedBy != "" || len(notes) != 1 {
		t.Errorf("got %+v and %q, want a key that is neither refused nor accepted, and one note", offers, notes)
	}
}

func TestPeopleAndNodesHaveSeparateBudgets(t *testing.T) {
	var o Offers
	var lost RevokedKeys
	count := 0
	lose := func(list *[]cluster.SSHKey, kind byte, n int) {
		for range n {
			count++
			*list = slices.Insert(*list, 0, cluster.SSHKey{Blob: []byte{kind, byte(count)}})
		}
	}
	want := func(when string, q rpc.AccessQuery, people, nodes int) []rpc.KeyOffer {
		t.Helper()
		got := map[byte]int{}
		offers, _ := o.updateAnswers(t.Context(), lost, q, func(_ context.Context, due []cluster.SSHKey) (out outcome) {
			for _, k := range due {
				got[k.Blob[0]]++
				out.offers = append(out.offers, rpc.KeyOffer{Key: k.Fingerprint(), Refused: true})
			}
			return out
		})
		if got['p'] != people || got['n'] != nodes {
			t.Errorf("%s: offered %d keys of people and %d of nodes, want %d and %d", when, got['p'], got['n'], people, nodes)
		}
		return offers
	}
	lose(&lost.People, 'p', 10)
	lose(&lost.Nodes, 'n', 100)
	if offers := want("at first", again, 10, maxOfferedKeys); len(offers) != 10+maxOfferedKeys || offers[0].Key != lost.People[0].Fingerprint() {
		t.Errorf("%d answers, or people's are not the first", len(offers))
	}
	want("in a routine report", routine, 0, 0)
	lose(&lost.People, 'p', 1)
	want("after a removal", routine, 1, 0)
	want("for its proof", proveKeys(lost.People[0]), 1, 0)
	lose(&lost.Nodes, 'n', 1)
	want("for the proof of a demotion", proveKeys(lost.Nodes[0]), 0, 1)
	want("for verify", again, repeatedKeys, 0)
	lose(&lost.People, 'p', 1)
	want("for a verify that is the first search after a loss", again, repeatedKeys, 0)
	o.answers[lost.Nodes[0].Fingerprint()] = answer{}
	want("after sshd was silent", again, repeatedKeys, 1)
	lost.HasOtherSource = true
	want("with another source of keys", again, repeatedKeys, repeatedKeys)
}

func TestRefusalNeedsAcceptedValidKey(t *testing.T) {
	slack.Set(time.Minute)
	defer slack.Set(0)
	lost, valid := sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey()), sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())
	for name, c := range map[string]struct {
		allows            cluster.SSHKey
		valid             []cluster.SSHKey
		failures          int32
		refused, accepted bool
		gaps              int
	}{
		"ordinary":          {allows: valid, valid: []cluster.SSHKey{valid}, refused: true},
		"no valid key":      {refused: true},
		"refuses all":       {valid: []cluster.SSHKey{valid}, gaps: 1},
		"only the lost key": {allows: lost, valid: []cluster.SSHKey{valid}, accepted: true, gaps: 1},
		"silent once":       {allows: lost, failures: 1, accepted: true},
		"silent twice":      {failures: 2, gaps: 1},
	} {
		at := sshdtest.Mock(t, sshdtest.NewKey(t), sshdtest.Only(c.allows), nil)
		var tries atomic.Int32
		one := target{name: name, user: "root", listValid: func() []cluster.SSHKey { return c.valid }}
		one.connect = func(ctx context.Context) (net.Conn, error) {
			if tries.Add(1) <= c.failures {
				return nil, context.DeadlineExceeded
			}
			return new(net.Dialer).DialContext(ctx, "tcp", at.String())
		}
		out := offerTo(new(Offers), one)(t.Context(), []cluster.SSHKey{lost})
		got, gaps := out.offers, out.gaps
		if got[0].Refused != c.refused || (got[0].AcceptedBy != "") != c.accepted || len(gaps) != c.gaps {
			t.Errorf("%s: %+v, not checked %+v", name, got, gaps)
		}

		isLasting := len(gaps) > 0 && gaps[0].IsLasting()
		if want := c.gaps > 0 && c.failures == 0; isLasting != want || got[0].Inconclusive != (want && !c.accepted) {
			t.Errorf("%s: got %+v and %+v, want lasting to be %t", name, got, gaps, want)
		}
	}
}

func TestValidKeyNeedsNoConnectionOfItsOwn(t *testing.T) {
	slack.Set(time.Minute)
	defer slack.Set(0)
	valid := sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())
	at := sshdtest.Mock(t, sshdtest.NewKey(t), sshdtest.Only(valid), nil)
	for c, want := range map[[2]int]int32{{1}: 1, {5}: 1, {6}: 2, {11}: 3, {1, 2}: 1, {3, 2}: 3, {3, 4}: 1, {4, 4}: 2} {
		count, maxAuthTries := c[0], c[1]
		var lost []cluster.SSHKey
		for range count {
			lost = append(lost, sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey()))
		}
		var connections atomic.Int32
		one := target{user: "root", maxAuthTries: maxAuthTries, listValid: func() []cluster.SSHKey { return []cluster.SSHKey{valid} }}
		one.connect = func(ctx context.Context) (net.Conn, error) {
			connections.Add(1)
			return new(net.Dialer).DialContext(ctx, "tcp", at.String())
		}
		r, err := one.askTwice(t.Context(), lost)
		if err != nil || !r.credible || !slices.Equal(r.accepted, make([]bool, count)) || connections.Load() != want {
			t.Errorf("%d keys: %+v, %v; %d connections, want %d", count, r, err, connections.Load(), want)
		}
	}
}

func TestUnansweredOffersAreRepeated(t *testing.T) {
	var lost RevokedKeys
	for i := range 2 * repeatedKeys {
		lost.People = append(lost.People, cluster.SSHKey{Blob: []byte{byte(i)}})
	}
	var o Offers
	count := func(again bool) (n int) {
		o.updateAnswers(t.Context(), lost, rpc.AccessQuery{Again: again}, func(_ context.Context, due []cluster.SSHKey) outcome {
			n += len(due)
			return o.offerKeys(t.Context(), targetList{}, due)
		})
		return n
	}
	got := []int{count(false), count(false), count(true)}
	o.offered = o.offered.Add(-retryPause)
	if all := len(lost.People); !slices.Equal(append(got, count(false)), []int{all, 0, all, all}) {
		t.Errorf("offered %v keys, or not all after the pause", got)
	}
}

// TestG4ProofWaitsOnlyForItsOwnKeys: after a restart, sshd does not answer about the older keys.
func TestG4ProofWaitsOnlyForItsOwnKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const older = 20
		var o Offers
		var lost RevokedKeys
		answered := make(chan struct{})
		var offered atomic.Int32
		countRefused := func(q rpc.AccessQuery) (refused int) {
			offers, _ := o.updateAnswers(t.Context(), lost, q, func(_ context.Context, due []cluster.SSHKey) (out outcome) {
				for _, k := range due {
					if offered.Add(1); k.Blob[0] < older {
						<-answered
					}
					out.offers = append(out.offers, rpc.KeyOffer{Key: k.Fingerprint(), Refused: true})
				}
				return out
			})
			return len(slices.DeleteFunc(offers, func(a rpc.KeyOffer) bool { return !a.Refused }))
		}
		for i := range older + 2 {
			lost.Nodes = slices.Insert(lost.Nodes, 0, cluster.SSHKey{Blob: []byte{byte(i)}})
			if i < older {
				continue
			}
			if got, want := countRefused(proveKeys(lost.Nodes[0])), i+1-older; got != want {
				t.Errorf("%d keys count as refused, want %d", got, want)
			}
		}
		close(answered)
		if got := countRefused(routine); got != older+2 || offered.Load() != older+2 {
			t.Errorf("%d keys are refused after %d offers, want %d of each", got, offered.Load(), older+2)
		}
	})
}

func TestHungSSHDGetsOneConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), offerTime)
		defer cancel()
		connections := 0
		hung := target{connect: func(ctx context.Context) (net.Conn, error) {
			connections++
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		if _, err := hung.askTwice(ctx, []cluster.SSHKey{sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())}); err == nil || connections != 1 {
			t.Errorf("%d connections, %v", connections, err)
		}
	})
}

// TestG4NamedKeyGetsNewAnswer: sshd has refused a key, and accepts it by the time of the next proof.
func TestG4NamedKeyGetsNewAnswer(t *testing.T) {
	for _, place := range []int{0, repeatedKeys, maxOfferedKeys} {
		var o Offers
		var lost RevokedKeys
		for i := range maxOfferedKeys + 1 {
			lost.People = append(lost.People, cluster.SSHKey{Blob: []byte{byte(i)}})
		}
		ask := func(q rpc.AccessQuery, answer rpc.KeyOffer) (accepted []rpc.KeyOffer, rounds int) {
			offers, _ := o.updateAnswers(t.Context(), lost, q, func(_ context.Context, due []cluster.SSHKey) (out outcome) {
				rounds++
				for _, k := range due {
					answer.Key = k.Fingerprint()
					out.offers = append(out.offers, answer)
				}
				return out
			})
			return slices.DeleteFunc(offers, func(a rpc.KeyOffer) bool { return a.AcceptedBy == "" }), rounds
		}
		ask(again, rpc.KeyOffer{Refused: true})

		old, added := lost.People[place], cluster.SSHKey{Blob: []byte("added")}
		lost.People = slices.Insert(lost.People, 0, added)
		got, rounds := ask(proveKeys(added, old), rpc.KeyOffer{AcceptedBy: "sshd"})
		if len(got) != 2 || got[1].Key != old.Fingerprint() || rounds != 1 {
			t.Errorf("key %d: got the acceptances %v in %d rounds, want both named keys in one", place, got, rounds)
		}
	}
}
