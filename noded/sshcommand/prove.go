package sshcommand

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/loopback"
	"rolekey/internal/slack"
	"rolekey/internal/wake"
	"rolekey/noded/sshd"
	"rolekey/noded/sshprobe"
	"rolekey/rpc"
)

const (
	proveTries    = 4
	proveRefusals = 2                      // sshd 9.8 and later block a client that fails often
	provePause    = 100 * time.Millisecond // before the second try; it triples each time
)

var errNoKeyType = errors.New("sshd accepts no type of key that a cluster can use")

// baits are the keys that noded offers to sshd only to see whether sshd asks about them.
type baits struct {
	mu      sync.Mutex
	waiting map[string]chan struct{} // by public key; closed when sshd asks
}

func (b *baits) expect(blob []byte) (asked <-chan struct{}, end func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting == nil {
		b.waiting = map[string]chan struct{}{}
	}
	ch := make(chan struct{})
	b.waiting[string(blob)] = ch
	return ch, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.waiting, string(blob))
	}
}

// Tried notes that sshd asks about a key. It returns true if noded offered that key only as
// a test: such a key opens nothing.
func (c *Command) Tried(key []byte) bool {
	c.baits.mu.Lock()
	defer c.baits.mu.Unlock()
	ch := c.baits.waiting[string(key)]
	if ch == nil {
		return false
	}
	select {
	case <-ch:
	default:
		close(ch)
	}
	return true
}

// prove tests whether sshd asks noded. The test is a login that fails, so it comes from a loopback
// address. This node's own address is the last resort, for an sshd that admits root only from some.
func (c *Command) prove(ctx context.Context, set *sshd.Settings, at netip.AddrPort) (conclusive bool, err error) {
	if from := loopback.PickAddress(at.Addr()); from.IsValid() {
		first, cancel := slack.WithTimeout(ctx, changeTime/2)
		defer cancel()
		if _, err := c.proveFrom(first, set, at, from); err == nil {
			return true, nil
		}
	}
	return c.proveFrom(ctx, set, at, c.cfg.From)
}

// proveFrom offers sshd a key that nobody has, until sshd asks noded about it. sshd may need a
// moment to reload, so one refusal without a question proves nothing. Several do: then
// conclusive is true.
func (c *Command) proveFrom(ctx context.Context, set *sshd.Settings, at netip.AddrPort, from netip.Addr) (conclusive bool, err error) {
	kind, ok := set.AcceptedKeySpec()
	if !ok {
		return true, errNoKeyType
	}
	for try, refusals, wait := 1, 0, provePause; ; try, wait = try+1, 3*wait {
		offered, err := c.tryProof(ctx, kind, set, at, from)
		if offered {
			refusals++
		}
		conclusive = err == nil || refusals == proveRefusals
		if conclusive || try == proveTries {
			return conclusive, err
		}
		if wake.Pause(ctx, wait, nil) != nil {
			return false, err
		}
	}
}

// tryProof offers one key. offered says that sshd has seen it.
func (c *Command) tryProof(ctx context.Context, kind cluster.SSHKeySpec, set *sshd.Settings, at netip.AddrPort, from netip.Addr) (offered bool, err error) {
	bait, err := sshprobe.NewBaitOf(kind)
	if err != nil {
		return false, err
	}
	asked, end := c.baits.expect(bait.Signer.PublicKey().Marshal())
	defer end()
	target := rpc.SSHTarget{Address: at.Addr(), Port: at.Port(), Keys: set.HostKeys}
	err = c.cfg.DialSSH.Offer(ctx, target, set.Account.Name, []ssh.Signer{bait}, from)
	select {
	case <-asked:
		return true, nil
	default:
	}
	if err == nil {
		return true, errors.New("sshd accepts every key") // even with a key that nobody has
	}
	if bait.Offered.Load() && strings.Contains(err.Error(), "unable to authenticate") {
		return true, fmt.Errorf("sshd at %s refuses a key without asking noded about it; its log may say why", at)
	}
	return false, fmt.Errorf("sshd at %s: %w", at, err)
}
