package verify

import (
	"context"
	"fmt"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// GrantAsker is a Nodes that can also ask nodes what their services have.
type GrantAsker interface {
	GrantsSettle(ctx context.Context, node cluster.NodeID, r rpc.GrantsSettleRequest) (rpc.GrantsReport, error)
}

// grantsWait is how long a node may take to follow a change that has just been made.
const grantsWait = 2 * time.Second

// grantReports are what the nodes say about the files of their services. The nodes are asked
// in the background during the other checks.
type grantReports struct {
	all   task.Fanout
	asked map[cluster.NodeID]rpc.GrantsSettleRequest

	mu      sync.Mutex
	reports map[cluster.NodeID]rpc.GrantsReport
	failed  map[cluster.NodeID]error
}

// askGrants asks all nodes that answered, if the cluster has grants.
func (c *check) askGrants(ctx context.Context) *grantReports {
	r := &grantReports{asked: map[cluster.NodeID]rpc.GrantsSettleRequest{}, reports: map[cluster.NodeID]rpc.GrantsReport{}, failed: map[cluster.NodeID]error{}}
	asker, ok := c.ask.(GrantAsker)
	if !ok || c.s.Grants == nil || c.s.FeatureLevel < state.LevelGrants {
		return r
	}
	c.answered(func(n *state.Node, _ rpc.NodeState) {
		req := settled(c.s, n.UUID)
		r.asked[n.UUID] = req
		r.all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, askTimeout)
			defer cancel()
			report, err := asker.GrantsSettle(ctx, n.UUID, req)
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.reports[n.UUID] = report; err != nil {
				r.failed[n.UUID] = err
			}
		})
	})
	return r
}

// settled asks whether the services of a node have what the roster says.
func settled(s *state.State, id cluster.NodeID) rpc.GrantsSettleRequest {
	req := rpc.GrantsSettleRequest{Full: true, WaitMS: grantsWait.Milliseconds()}
	if set := s.Roster().Settings(); set != nil {
		req.Trust = set.Grants
	}
	if n := s.Roster().Node(id); n != nil {
		req.List = n.Grants
	}
	return req
}

// grants checks what the nodes get for their services, and what they have.
func (c *check) grants(r *grantReports) {
	r.all.Wait()
	if c.s.Grants == nil || c.s.FeatureLevel < state.LevelGrants {
		return
	}
	c.section("Verifying grants for services")
	c.authorities()
	c.values()
	latest, _ := c.view()
	c.answered(func(n *state.Node, _ rpc.NodeState) {
		asked, ok := r.asked[n.UUID]
		switch err := r.failed[n.UUID]; {
		case !ok, latest.Node(n.UUID) == nil, settled(latest, n.UUID) != asked: // changed meanwhile
		case err != nil:
			c.node(n, CodeNodeRPC, "while asking what its services have: %v", err)
		default:
			c.services(n, asked, r.reports[n.UUID])
		}
	})
	c.unconfirmed()
}

// authorities checks the certificates that issue others, and those that did so before.
func (c *check) authorities() {
	const itself = "the master does that by itself within a minute; if it does not, the log of rolekey-masterd there says why"
	switch {
	case c.s.Grants.Held.IsZero():
	case len(c.s.Grants.Authorities) == 0:
		c.grantsOfAll("ERROR", "the cluster was recovered from a state without authorities for services, so the nodes keep those that they trust, and get no new certificates").
			cure(RepairNone, "describe the grants again: gnt-cluster grants apply FILE")
	default:
		c.grantsOfAll("ERROR", "the cluster was recovered without its newest list of revoked certificates, and the authorities for services are not replaced yet").cure(RepairNone, itself)
	}
	for _, a := range c.s.Grants.Authorities {
		for _, r := range a.Roots[1:] {
			if !r.Ends.IsZero() && c.now.Sub(r.Ends) > time.Hour {
				c.grantsOfAll("WARNING", fmt.Sprintf("a former certificate of authority %s is still trusted, although the last one that it issued ended %s", a.Name, at(r.Ends))).cure(RepairNone, itself)
			}
		}
	}
}

// values reports secrets and files that grants name and that have no value.
func (c *check) values() {
	for _, kind := range []string{state.ValueSecret, state.ValueFile} {
		users := map[string][]string{}
		var names []string
		for _, g := range c.s.Grants.Config.Grants {
			name := map[string]string{state.ValueSecret: g.Secret, state.ValueFile: g.File}[kind]
			if name == "" || c.s.Grants.Value(kind, name) != nil {
				continue
			}
			if users[name] == nil {
				names = append(names, name)
			}
			users[name] = append(users[name], g.Name)
		}
		for _, name := range names {
			c.grantsOfAll("ERROR", fmt.Sprintf("%s %s has no value, so these grants give nothing: %s", kind, name, some(users[name]))).
				cure(RepairNone, "gnt-cluster %s set %s <FILE", kind, name)
		}
	}
}

func (c *check) grantsOfAll(severity, text string) *Finding {
	if severity == "ERROR" {
		return c.report(CodeClusterGrant, "cluster", "", "%s", text)
	}
	return c.line(severity, CodeClusterGrant, "cluster", "", text)
}

// unconfirmed reports nodes that get less than the grants say until root confirms them.
func (c *check) unconfirmed() {
	for _, n := range c.s.SortedNodes() {
		names, renamed := c.s.Withheld(n.UUID)
		switch {
		case !n.HeldGrants.IsZero():
			c.node(n, CodeNodeGrant, "keeps what its services had before the recovery, and renews nothing, until root confirms what it gets: %s", gets(c.s.GrantsOf(n.UUID))).
				cure(RepairNone, "if that is right: gnt-cluster grants confirm %s", n.Name)
		case len(names) > 0:
			c.line("WARNING", CodeNodeGrant, "node", string(n.Name), "it was changed over the remote API, so it does not get these grants until root confirms them: "+some(names)).
				cure(RepairNone, "if that is right: gnt-cluster grants confirm %s", n.Name)
		case renamed:
			c.line("WARNING", CodeNodeGrant, "node", string(n.Name), "its name or addresses were changed over the remote API, so its certificates have the former ones until root confirms that").
				cure(RepairNone, "if that is right: gnt-cluster grants confirm %s", n.Name)
		}
	}
}

func gets(l *grants.List) string {
	var names []string
	for _, i := range l.Items {
		names = append(names, i.Name)
	}
	if len(names) == 0 {
		return "nothing"
	}
	return some(names)
}

func at(t time.Time) string { return t.UTC().Format(time.RFC3339) }
