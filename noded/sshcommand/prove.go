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
	"rolekey/internal/task"
	"rolekey/noded/sshd"
	"rolekey/noded/sshprobe"
	"rolekey/rpc"
)

const (
	proveTries = 4

	// proveRefusals is the number of refused test logins after which noded concludes that sshd does not
	// ask it for keys. It is low because sshd 9.8 and later block a client that fails often.
	proveRefusals = 2

	// provePause is the delay before the second test login. It triples for each further one.
	provePause = 100 * time.Millisecond
)

var errNoKeyType = errors.New("sshd accepts no type of key that a cluster can use")

// baits holds the throwaway keys that noded offers in test logins, to see whether sshd asks noded about
// them.
type baits struct {
	mu      sync.Mutex
	waiting map[string]chan struct{} // keyed by public key; closed when sshd asks about that key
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

// Tried records that sshd has asked noded about key. It returns true if key is a throwaway key from one
// of noded's own test logins. Such a key grants no access.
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

// prove tests whether sshd asks noded for keys, and returns a nil error if so.
//
// The test is a login that fails, and sshd may block the source address of failed logins. So prove
// first connects from a loopback address. If that attempt does not succeed, prove connects from this
// node's address, because sshd may admit root only from certain addresses.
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

// proveFrom makes up to proveTries test logins from the given source address, each with a throwaway
// key. It returns a nil error as soon as sshd asks noded about one of the keys.
//
// sshd may need a moment to reload, so a single refusal proves nothing. The outcome is conclusive in
// three cases: sshd has asked noded, sshd has refused proveRefusals keys without asking, or sshd
// accepts no usable key type.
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
		if task.Pause(ctx, wait, nil) != nil {
			return false, err
		}
	}
}

// tryProof makes one test login with a new throwaway key. err is nil if sshd asked noded about the key.
// offered reports whether the login got far enough for sshd to see the key.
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
		return true, errors.New("sshd accepts every key") // the login succeeded with a throwaway key
	}
	if bait.Offered.Load() && strings.Contains(err.Error(), "unable to authenticate") {
		return true, fmt.Errorf("sshd at %s refuses a key without asking noded about it; its log may say why", at)
	}
	return false, fmt.Errorf("sshd at %s: %w", at, err)
}
