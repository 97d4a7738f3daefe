package chaos

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"rolekey/tests/chaos/judge"
)

// recentKeys is how many of the revoked keys are tried after each event. The end of a run tries all.
const recentKeys = 3

// colleaguesAfter is long enough for a node to tell a connection from later ones by its time alone.
const colleaguesAfter = 3 * time.Second

// heldConnection is a connection that a person keeps open.
type heldConnection struct {
	Connection
	key  *Key
	node Node
	way  string
}

// connectPeople opens the connections of an event.
func (o *operator) connectPeople(ctx context.Context, e Event) error {
	shell, ok := o.site.(Shell)
	if !ok || o.broken[e.Node] != nil {
		return errLeftOut
	}
	if err := o.ensurePresent(ctx, e.Person); err != nil {
		return err
	}
	n, person := o.world.Nodes()[e.Node], []string{e.Person}
	colleagues := slices.DeleteFunc(append([]string{ownerName}, people...), func(name string) bool { return name == e.Person || !o.present[name] })
	switch e.Kind {
	case OpenSession:
		return o.connectAtOnce(shell, n, judge.Session, person)
	case ShareTogether:
		return o.connectAtOnce(shell, n, judge.Shared, append(person, colleagues...))
	}
	if err := o.connectAtOnce(shell, n, judge.Shared, person); err != nil || e.Kind == Share {
		return err
	}
	o.world.Pause(colleaguesAfter)
	return o.connectAtOnce(shell, n, judge.Shared, colleagues)
}

// connectAtOnce lets people log in at the same moment.
func (o *operator) connectAtOnce(shell Shell, n Node, way string, names []string) error {
	var logins errgroup.Group
	made := make([]heldConnection, len(names))
	for i, name := range names {
		logins.Go(func() error {
			c, err := shell.Connect(n, o.latest[name], way)
			made[i] = heldConnection{c, o.latest[name], n, way}
			return err
		})
	}
	err := logins.Wait()
	o.held = append(o.held, slices.DeleteFunc(made, func(h heldConnection) bool { return h.Connection == nil })...)
	return err
}

func (o *operator) closeConnections(chosen func(heldConnection) bool) {
	o.held = slices.DeleteFunc(o.held, func(h heldConnection) bool {
		if !chosen(h) {
			return false
		}
		h.Close()
		return true
	})
}

// inspect reads the list, and then tries the keys that were revoked last. It returns whether the list
// has all that works. Without a master, the earlier lists still bind the cluster.
func (o *operator) inspect(ctx context.Context, keys int) (listed bool) {
	o.world.Pause(time.Millisecond)
	var l judge.Listing
	err := o.within(patience, func() (err error) {
		if _, err = o.findMaster(ctx); err == nil {
			l, err = o.readList(ctx)
		}
		return err
	})
	if err != nil {
		o.record.note(err.Error(), "lists missing")
	}
	o.world.Pause(time.Millisecond)
	calls := o.tryWithScoped(ctx, o.retired[max(0, len(o.retired)-keys):])
	return err == nil && judge.IsListed(o.History(), l.Entries, calls)
}

// tryKeys uses keys on all nodes and disks, their connections, and those of all revoked keys. It leaves
// the other connections idle, because a session would tell the node whose they are.
func (o *operator) tryKeys(ctx context.Context, keys []*Key) []judge.Call {
	var tries sync.WaitGroup
	first := len(o.History().Calls)
	try := func(k *Key, n Node, way string, works func() bool) {
		c := judge.Call{Credential: k.ID, Way: way, Node: n.Short(), Begin: o.world.Now()}
		tries.Go(func() {
			c.Accepted = works()
			c.End = o.world.Now()
			o.record.call(c)
		})
	}
	for _, n := range o.world.Nodes() {
		at := n.Machine()
		for _, k := range keys {
			if try(k, n, judge.SSH, func() bool { return n.Login(ctx, at, k) }); k.Recipient != nil {
				try(k, n, judge.Unlock, func() bool { return opensDisk(at, k.Recipient) })
			}
		}
	}
	for _, h := range o.held {
		if slices.Contains(o.retired, h.key) || slices.Contains(keys, h.key) {
			try(h.key, h.node, h.way, h.Works)
		}
	}
	tries.Wait()
	calls := o.History().Calls[first:]
	o.closeConnections(func(h heldConnection) bool { return hasEnded(h, calls) })
	return calls
}

// hasEnded reports whether a connection was tried, and none of its kind worked.
func hasEnded(h heldConnection, calls []judge.Call) (ended bool) {
	for _, c := range calls {
		if c.Credential == h.key.ID && c.Node == h.node.Short() && c.Way == h.way {
			if ended = !c.Accepted; !ended {
				break
			}
		}
	}
	return ended
}

// beginOpening tells the judge that root may give revoked access back on a node, or on all. The
// function that it returns says that the cluster can know of it.
func (o *operator) beginOpening(node string) (end func()) {
	h := o.History()
	h.Openings = append(h.Openings, judge.Opening{Node: node, From: o.world.Now()})
	at := len(h.Openings) - 1
	return func() { h.Openings[at].Until = new(o.world.Now()) }
}

// awaitListed gives the cluster time to close or list what root has opened. If it does neither, the next
// inspection shows that to the judge.
func (o *operator) awaitListed(ctx context.Context, prompt func()) {
	_ = o.within(patience, func() error {
		if prompt(); o.inspect(ctx, recentKeys) {
			return nil
		}
		o.world.Pause(time.Second)
		return errors.New("not listed")
	})
}
