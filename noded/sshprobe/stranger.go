package sshprobe

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/rpc"
)

// loginPause is the shortest time between two failing logins to the same node, because
// newer versions of sshd block an address after a few failures.
const loginPause = 15 * time.Second

// TryStranger tests that the sshd at t refuses an unknown key. It offers a newly generated key of the
// given kind, and returns the outcome of the login.
func (n Network) TryStranger(ctx context.Context, kind cluster.SSHKeySpec, t rpc.SSHTarget, user string, from netip.Addr) (rpc.LoginOutcome, error) {
	signer, err := NewBaitOf(kind)
	if err != nil {
		return rpc.LoginUndecided, err
	}
	out, err := n.expectRefusal(ctx, t, user, []ssh.Signer{signer}, from)
	if signer.taken.Load() {
		return rpc.LoginAdmitted, nil
	}
	return out, err
}

// TryForbidden tests that the sshd at t refuses the given keys, and returns the outcome of the login.
// It opens no session.
func (n Network) TryForbidden(ctx context.Context, t rpc.SSHTarget, user string, keys []ssh.Signer, from netip.Addr) (rpc.LoginOutcome, error) {
	return n.expectRefusal(ctx, t, user, preferSHA512(keys), from)
}

func (n Network) expectRefusal(ctx context.Context, t rpc.SSHTarget, user string, keys []ssh.Signer, from netip.Addr) (rpc.LoginOutcome, error) {
	ctx, cancel := limitLogin(ctx)
	defer cancel()

	asked := false // set once sshd has presented its host key and asks for a public key
	err := probeWith(ctx, t, user, n.dialFrom(from), ssh.PublicKeysCallback(func() ([]ssh.Signer, error) {
		asked = true
		return keys, nil
	}), nil)

	switch {
	case err == nil:
		return rpc.LoginAdmitted, nil
	case asked && isRefusal(err):
		return rpc.LoginRefused, nil
	case isRefusal(err):
		return rpc.LoginUndecided, errors.New("its sshd takes no public keys from root")
	}
	if errors.Is(err, errConnect) {
		return rpc.LoginCutOff, err
	}
	return rpc.LoginUndecided, err
}

// Strangers limits the rate of test logins that are meant to fail, so that the target's sshd does not
// block this node. It caches the last refusal by each node. The zero value is ready to use.
type Strangers struct {
	mu   sync.Mutex
	last map[cluster.NodeID]strangeLogin
}

type strangeLogin struct {
	at  time.Time
	out rpc.LoginOutcome // the login's outcome; empty while the attempt is running
}

// Attempt runs the callback, which makes a test login to the given node, and returns the outcome.
//
// It skips the callback in two cases. If the node refused such a login less than loginPause ago,
// Attempt returns the cached outcome. If another attempt for the node is still running, the outcome is
// LoginUndecided.
func (s *Strangers) Attempt(id cluster.NodeID, now time.Time, attempt func() (rpc.LoginOutcome, error)) rpc.ProbedLogin {
	if p, known := s.begin(id, now); known {
		return p
	}
	out, err := attempt()
	s.end(id, now, out)
	p := rpc.ProbedLogin{Node: id, Outcome: out}
	if err != nil {
		p.Error, p.Fault = OneLine(err), classifyError(err)
	}
	return p
}

func (s *Strangers) begin(id cluster.NodeID, now time.Time) (p rpc.ProbedLogin, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for other, l := range s.last {
		if l.out != "" && now.Sub(l.at).Abs() >= loginPause {
			delete(s.last, other)
		}
	}

	switch l, ok := s.last[id]; {
	case !ok:
	case l.out == "":
		return rpc.ProbedLogin{Node: id, Outcome: rpc.LoginUndecided, Error: "another attempt is under way"}, true
	default:
		// Round the age up, so that a cached outcome never has the age 0 of a new one.
		age := max(now.Sub(l.at).Abs(), 1)
		return rpc.ProbedLogin{Node: id, Outcome: l.out, AgeSeconds: int((age + time.Second - 1) / time.Second)}, true
	}

	if s.last == nil {
		s.last = map[cluster.NodeID]strangeLogin{}
	}
	s.last[id] = strangeLogin{at: now}
	return rpc.ProbedLogin{}, false
}

// end finishes the attempt for the node id. It caches the outcome only if sshd refused the login, since
// that is what sshd counts as a failure.
func (s *Strangers) end(id cluster.NodeID, at time.Time, out rpc.LoginOutcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if out == rpc.LoginRefused {
		s.last[id] = strangeLogin{at, out}
	} else {
		delete(s.last, id)
	}
}
