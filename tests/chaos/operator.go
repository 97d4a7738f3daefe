package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/waittest"
)

// ownerName is the administrator who is never removed, and who unlocks the candidates.
const ownerName = "ops"

// errLeftOut says that an event is impossible in this world, or at this moment.
var errLeftOut = errors.New("left out")

// operator carries out a Script, one event after the other.
type operator struct {
	*client
	site    Site
	latest  map[string]*Key  // of each person
	present map[string]bool  // who has not been removed
	retired []*Key           // keys of people and nodes whose revocation was ordered, oldest first
	held    []heldConnection // that worked when they were last tried
	broken  map[int]func()   // ends the fault of a node
	offline map[int]bool
	scopes  map[string][]string // the selectors of scoped people
	removed []string            // names of the machines that are no members any more

	tagRemovals []Event // of the tags that were not added again
}

// Play carries out a script, ends its faults, applies the remedies, and returns the history.
func Play(ctx context.Context, p *Plan, s Script, site Site) (*Run, error) {
	r := newRun(ctx, p, site)
	o := &operator{
		client: r.client(0), site: site,
		latest: map[string]*Key{}, present: map[string]bool{}, broken: map[int]func(){}, offline: map[int]bool{},
		scopes: map[string][]string{},
	}
	defer o.closeConnections(func(heldConnection) bool { return true })
	if err := o.setFailoverBy(ctx); err != nil {
		return r, fmt.Errorf("prepare: %w", err)
	}
	if err := o.addEverybody(ctx, s.Scopes); err != nil {
		return r, fmt.Errorf("prepare: %w", err)
	}
	for _, e := range s.Events {
		if err := o.playEvent(ctx, e, s.Random); err != nil {
			return r, fmt.Errorf("%s: %w", e, err)
		}
	}
	if _, old := site.(Release); old {
		return r, nil
	}
	if s.Random {
		if err := o.demandRemoval(ctx); err != nil {
			return r, fmt.Errorf("a majority of the voters is healthy, and a removal fails: %w", err)
		}
	}
	if err := o.closeAll(ctx); err != nil {
		return r, err
	}
	if s.Scopes {
		if err := o.settleScopes(ctx); err != nil {
			return r, err
		}
	}
	return r, o.judgePowerFailures(ctx)
}

func (o *operator) addEverybody(ctx context.Context, scopes bool) error {
	if err := o.readSettings(ctx); err != nil {
		return err
	}
	for _, name := range append([]string{ownerName}, people...) {
		if err := o.addPerson(ctx, name); err != nil {
			return err
		}
	}
	if scopes {
		return o.prepareScopes(ctx)
	}
	return nil
}

// playEvent carries out an event and inspects the cluster. If a random event fails, perhaps because
// the faults have cost the majority, it ends all faults and goes on.
func (o *operator) playEvent(ctx context.Context, e Event, random bool) error {
	begin := o.world.Now()
	var err error
	_, _ = waittest.Wait{Limit: patience, Every: time.Second}.Poll(ctx, waittest.Check(func() bool {
		err = o.apply(ctx, e)
		return random || !errors.Is(err, errLeftOut) // perhaps a candidate does not vote yet
	}))
	switch {
	case err == nil:
		o.record.note(fmt.Sprintf("%9.3f %s", begin.Seconds(), e), "events")
	case !random:
		return err
	case errors.Is(err, errLeftOut):
		o.record.note(fmt.Sprintf("%9.3f %s: %v", begin.Seconds(), e, err), "events left out")
		return nil
	default:
		o.record.note(fmt.Sprintf("%9.3f %s: %v", begin.Seconds(), e, err), "events failed")
		if err := o.mendAll(ctx); err != nil {
			return err
		}
	}
	o.inspect(ctx, recentKeys)
	return nil
}

func (o *operator) apply(ctx context.Context, e Event) error {
	o.world.Pause(time.Millisecond) // orders the record in virtual time
	switch e.Kind {
	case Add:
		return o.addPerson(ctx, e.Person)
	case Remove, RemoveUnmanaged:
		return o.removePerson(ctx, e.Person, e.Kind == RemoveUnmanaged)
	case CopyKey:
		return o.copyKey(ctx, e.Person, e.Node)
	case Deny:
		return o.denyPerson(ctx, e.Person, e.Node)
	case Dismiss:
		return o.dismissEntry(ctx)
	case OpenSession, Share, ShareTogether, ShareLater:
		return o.connectPeople(ctx, e)
	case SetScope:
		return o.setScope(ctx, e.Person, e.On)
	case AddTag, RemoveTag, Isolate, MakeCapable, Promote:
		return o.changeScopeNode(ctx, e)
	case ScopedSession:
		return o.connectScoped(e.Person)
	case RecoverMinority, RecoverMajority:
		return o.recoverCluster(ctx, e)
	case RestoreBackup, RestoreWithMaps:
		return o.restoreCluster(ctx, e)
	}
	return o.applyToNode(ctx, e)
}

// closeAll ends all faults, and does what the list says until it is empty. Then nothing may work.
func (o *operator) closeAll(ctx context.Context) error {
	if err := o.mendAll(ctx); err != nil {
		return err
	}
	if err := o.awaitEmptyList(ctx, func(e judge.Entry) { o.applyRemedy(ctx, e) }); err != nil {
		return err
	}
	o.inspect(ctx, len(o.retired))
	return nil
}

// findMaster waits for a master, and directs the following commands to it.
func (o *operator) findMaster(ctx context.Context) (master Node, err error) {
	err = o.within(patience, func() error {
		for range o.plan.Nodes {
			if master = o.world.Nodes()[o.master]; isMaster(ctx, master) {
				return nil
			}
			o.master = (o.master + 1) % o.plan.Nodes
		}
		return errNoMaster
	})
	return master, err
}

// order gives a command, and repeats it for a while if it fails.
func (o *operator) order(ctx context.Context, what func() command) error {
	return o.within(patience, func() error {
		if o.do(ctx, what()) != judge.Done {
			o.world.Pause(time.Second)
			return errors.New(o.record.last())
		}
		return nil
	})
}
