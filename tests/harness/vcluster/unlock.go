package vcluster

import (
	"errors"
	"fmt"
	"strings"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Person is an administrator who can unlock candidates.
type Person struct {
	Name string
	id   *age.X25519Identity
}

// Hire adds an administrator with a recipient key.
func (c *Cluster) Hire(name string) *Person {
	c.t.Helper()
	id, err := NewIdentity()
	c.must(err)
	c.decide(state.KindAdmin, state.AdminChange{Name: name, Set: &state.Admin{Name: name, Recipient: id.Recipient().String()}})
	return &Person{name, id}
}

// Fire removes an administrator.
func (c *Cluster) Fire(p *Person) { c.decide(state.KindAdmin, state.AdminChange{Name: p.Name}) }

// Lock switches the locks of all candidates on or off, without the renewals that follow.
func (c *Cluster) Lock(on bool) { c.decide(state.KindLock, state.LockChange{On: &on}) }

// decide commits a change on the master.
func (c *Cluster) decide(kind string, body any) {
	c.t.Helper()
	c.Await(Limit, func() error {
		m, err := c.one()
		if err != nil {
			return err
		}
		return m.Masterd().Change(c.t.Context(), kind, body, "test", rpc.NewRequestID())
	})
}

// Unlock does the same as gnt-cluster unlock NODE with the person's key.
func (n *Node) Unlock(p *Person) error {
	masterd := rpc.NewLocalClient(n.dialMasterd)
	defer masterd.Close()
	var sealed rpc.SealedLockKeys
	if err := masterd.Do(n.c.t.Context(), "GET", rpc.LocalUnlock+"?name="+p.Name, nil, &sealed); err != nil {
		return err
	}
	key, err := recipients.Open(sealed.Copies[0], p.id)
	if err != nil {
		return err
	}
	return masterd.Do(n.c.t.Context(), "POST", rpc.LocalUnlock, rpc.UnlockRequest{Key: key}, nil)
}

var errNotLocked = errors.New("it does not wait for anybody to unlock it")

// locked returns nil if the node says everywhere that somebody must unlock it.
func (n *Node) locked() error {
	if err := n.ready(); cluster.CodeOf(err) != cluster.CodeLocked {
		return fmt.Errorf("%s: %w: %w", n.Short(), errNotLocked, errors.Join(err))
	}
	if s, err := n.Status(); err != nil || !strings.Contains(s.Problem, "is locked") {
		return fmt.Errorf("%s: noded status says nothing: %+v, %w", n.Short(), s, errors.Join(err, errNotLocked))
	}
	return nil
}
