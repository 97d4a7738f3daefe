package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"rolekey/cluster"
	"rolekey/internal/report/pending"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/chaos/judge"
)

// prepareScopes allows the remote API all that a cluster can allow it.
func (o *operator) prepareScopes(ctx context.Context) error {
	o.History().Scoped, o.History().Tags = scopedPeople, scopeTags
	body := wire.ClusterModify{RAPIMayPromote: new(true), MasterCapabilityRAPIModifiable: new(true)}
	return o.order(ctx, func() command { return command{key: "allow RAPI", verb: http.MethodPut, path: "/2/modify", body: body} })
}

// setScope limits a person to other nodes, with the same key.
func (o *operator) setScope(ctx context.Context, name string, on []string) error {
	if o.scopes[name] = on; !o.present[name] {
		return o.addPerson(ctx, name)
	}
	return o.order(ctx, func() command {
		return command{
			key: "scope/" + name, value: strings.Join(on, ","), verb: http.MethodPut, path: formatAccessPath(name),
			body: wire.AdministratorAccess{On: &on}, facts: o.listScopeFacts(name),
		}
	})
}

// listScopeFacts says of each selector whether a person's scope has it. It is nil without a scope.
func (o *operator) listScopeFacts(name string) map[judge.Fact]bool {
	on, scoped := o.scopes[name]
	if !scoped {
		return nil
	}
	facts := map[judge.Fact]bool{}
	for _, tag := range scopeTags {
		facts[judge.Fact{Person: name, Tag: tag}] = slices.Contains(on, "tag:"+tag)
	}
	for _, n := range o.world.Nodes() {
		facts[judge.Fact{Person: name, Node: n.Short()}] = slices.Contains(on, "node:"+n.Short())
	}
	return facts
}

// changeScopeNode changes what decides whether a node is in scopes. The cluster may refuse that.
func (o *operator) changeScopeNode(ctx context.Context, e Event) error {
	if _, err := o.findMaster(ctx); err != nil {
		return err
	}
	if e.Kind == Isolate && o.isCandidate(e.Node) && (!o.canSpare(e.Node) || o.countNodes(o.isCandidate) < scriptPool) {
		return errLeftOut
	}
	if e.Remote {
		if err := o.addRemoteUser(ctx); err != nil {
			return err
		}
	}
	if o.do(ctx, buildScopeCommand(e, o.world.Nodes()[e.Node].Short())) == judge.Unknown {
		return errors.New(o.record.last())
	}
	o.updateTagRemovals(e)
	return nil
}

func (o *operator) updateTagRemovals(e Event) {
	o.tagRemovals = slices.DeleteFunc(o.tagRemovals, func(old Event) bool { return old.Node == e.Node && old.Tag == e.Tag })
	if e.Kind == RemoveTag {
		o.tagRemovals = append(o.tagRemovals, Event{Kind: RemoveTag, Node: e.Node, Tag: e.Tag})
	}
}

func buildScopeCommand(e Event, node string) command {
	c := command{key: "scope/" + node, value: strings.TrimSpace(fmt.Sprint(e.Kind, " ", e.Tag)), remote: e.Remote}
	c.verb, c.path = http.MethodPost, "/2/nodes/"+node+"/modify"
	gives := e.Kind == AddTag || e.Kind == Isolate
	switch e.Kind {
	case AddTag:
		c.verb, c.path = http.MethodPut, "/2/nodes/"+node+"/tags?tag="+e.Tag
	case RemoveTag:
		c.verb, c.path = http.MethodDelete, "/2/nodes/"+node+"/tags?tag="+e.Tag
	case Promote:
		c.key, c.value, c.body = "role/"+node, judge.Candidate, wire.NodeModify{MasterCandidate: new(true), Force: true}
		return c
	default:
		c.body = wire.NodeModify{MasterCapable: new(!gives), AutoPromote: true, Force: true}
	}
	if !gives || !e.Remote { // no request over the network widens a scope
		c.facts = map[judge.Fact]bool{{Node: node, Tag: e.Tag}: gives}
	}
	return c
}

// addRemoteUser sets the user of the remote API anew, because a recovery may have suspended it.
func (o *operator) addRemoteUser(ctx context.Context) error {
	hash, err := bcrypt.GenerateFromPassword([]byte(remotePassword), bcrypt.MinCost)
	if err != nil {
		return err
	}
	q := request{verb: http.MethodPut, path: "/2/users/" + remoteUser, id: rpc.NewRequestID(), in: wire.UserSet{Permission: cluster.PermissionAdmin, Hash: hash}}
	if no := o.ask(ctx, &q); no != nil {
		return no
	}
	return nil
}

// connectScoped opens a session on each node that lets a person in.
func (o *operator) connectScoped(name string) error {
	shell, ok := o.site.(Shell)
	if !ok || !o.present[name] {
		return errLeftOut
	}
	for node, n := range o.world.Nodes() {
		if o.broken[node] == nil {
			_ = o.connectAtOnce(shell, n, judge.Session, []string{name}) // it fails outside the scope
		}
	}
	return nil
}

// tryWithScoped tries keys together with those that scoped people have, and notes who is a
// candidate meanwhile.
func (o *operator) tryWithScoped(ctx context.Context, keys []*Key) []judge.Call {
	if len(o.scopes) == 0 {
		return o.tryKeys(ctx, keys)
	}
	keys = slices.Clone(keys)
	for _, name := range scopedPeople {
		if k := o.latest[name]; k != nil && !slices.Contains(keys, k) {
			keys = append(keys, k)
		}
	}
	begin, before := o.world.Now(), o.listCandidates()
	calls := o.tryKeys(ctx, keys)
	for _, name := range o.listCandidates() {
		if h := o.History(); slices.Contains(before, name) {
			h.Candidacies = append(h.Candidacies, judge.Candidacy{Node: name, Begin: begin, End: o.world.Now()})
		}
	}
	return calls
}

func (o *operator) listCandidates() (names []string) {
	m, err := newestMap(o.world.Nodes())
	for _, n := range o.world.Nodes() {
		if err == nil && entryOf(m, n) != nil {
			names = append(names, n.Short())
		}
	}
	return names
}

// settleScopes gives the scoped people new keys in a cluster without faults, where these must work. A node
// that a fault has kept from completing its isolation is in no scope until the master has asked it again.
func (o *operator) settleScopes(ctx context.Context) error {
	if err := o.within(patience, func() error { return o.checkNotPending(ctx, []pending.Kind{pending.Isolation}) }); err != nil {
		return err
	}
	o.History().Settled = o.world.Now()
	for _, name := range scopedPeople {
		o.scopes[name] = []string{"tag:" + scopeTags[0], "tag:" + scopeTags[1]}
		if err := o.addPerson(ctx, name); err != nil {
			return err
		}
	}
	o.inspect(ctx, recentKeys)
	return nil
}
