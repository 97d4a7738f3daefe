package rapi

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/gorilla/mux"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

func (a *api) getRootAccess(r *http.Request) (any, error) {
	return a.describeRootAccess(mux.Vars(r)["node"])
}

// describeRootAccess returns who has root access to the node with the name or UUID ref, and why.
func (a *api) describeRootAccess(ref string) (*wire.RootAccess, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	n := s.Find(ref)
	if n == nil {
		return nil, cluster.Errorf(cluster.CodeNotFound, "Node '%.64s' not known", ref).WithHint("gnt-node list shows all")
	}

	h := a.b.AssessNodes(s)
	out := &wire.RootAccess{Node: n.Name, Problem: explainOldMap(h, n), Denied: safetext.Line(h.Contacts[n.UUID].Denied)}
	out.Entries = append(listRootPeople(s, n, a.now()), listRootNodes(s.HeadMap())...)
	out.Current = out.Problem == ""
	return out, nil
}

// explainOldMap returns the reason why root access on n may differ from what the newest map allows. It
// returns "" if n is known to enforce that map.
func explainOldMap(h *health.Assessment, n *state.Node) string {
	head := h.State.Head().Version
	c := h.Contacts[n.UUID]

	switch {
	case !h.Leads:
		return "only the master knows which map the node enforces"
	case c.Enforced.IsZero():
		return fmt.Sprintf("the node has not confirmed to this master that it enforces map %s, so it may admit others", head)
	case head.Newer(c.Enforced):
		return fmt.Sprintf("the node has confirmed map %s and the newest is %s, so it may admit others", c.Enforced, head)
	case c.Unenforced != "":
		return "the node does not enforce all of its map: " + safetext.Line(c.Unenforced)
	}
	return ""
}

// listRootPeople returns an entry for each administrator with SSH keys who is configured for access to
// n: either the person's node selectors match n, or the person has access to all nodes. The entry's
// Root field tells whether the newest map actually gives that person access to n.
func listRootPeople(s *state.State, n *state.Node, now time.Time) []wire.RootEntry {
	list := []wire.RootEntry{}
	admitted := s.HeadMap().ListPeopleOn(n.UUID)
	for i := range s.Admins {
		a := &s.Admins[i]
		match := state.ScopeMatch{Node: n}
		selected := true
		if a.Scope != nil {
			match, selected = a.Scope.MatchNode(n)
		}

		if selected && len(a.SSH) > 0 {
			isAdmitted := func(p candmap.Person) bool { return p.Name == a.Name && (p.Until.IsZero() || now.Before(p.Until)) }
			e := wire.RootEntry{
				Name:     a.Name,
				Kind:     wire.RootPerson,
				Root:     slices.ContainsFunc(admitted, isAdmitted),
				Selector: match.Selector,
				From:     s.Origins(a),
				Until:    omitZeroTime(a.Until),
			}
			explainRootPerson(&e, match, a.Expired(now))
			list = append(list, e)
		}
	}
	return list
}

func explainRootPerson(e *wire.RootEntry, match state.ScopeMatch, expired bool) {
	switch {
	case e.Root && match.Selector == "":
		e.Reason, e.Detail = wire.RootUnscoped, "root on all nodes"
	case e.Root:
		e.Reason = wire.RootScoped
		e.Detail = "the scope has " + match.Selector
	case match.Excluded != "":
		e.Reason = wire.RootReason(match.Excluded)
		e.Detail = fmt.Sprintf("the scope has %s, but the node is excluded (%s)",
			match.Selector, match.Excluded.Describe())
		e.Remedy = match.Excluded.FormatRemedy(match.Node.Name)
	case expired:
		e.Reason = wire.RootExpired
		e.Detail = "the access has expired"
		e.Remedy = "gnt-cluster admin modify " + e.Name + " --until TIME"
	default:
		e.Reason, e.Detail = wire.RootUnlisted, "the keys are suspended since a recovery, or may be used only from removed nodes"
	}
}

// listRootNodes returns the candidates whose SSH keys give root access to every node under the map m.
func listRootNodes(m *candmap.Map) (list []wire.RootEntry) {
	for _, c := range m.Candidates {
		e := wire.RootEntry{Name: string(c.Name), Kind: wire.RootNode, Root: true, Reason: wire.RootCandidate, Detail: "master candidate"}
		if c.UUID == m.Master {
			e.Reason, e.Detail = wire.RootMaster, "master"
		}
		e.Detail += ", with --ssh-reach=" + string(m.SSHReach)
		if len(c.SSH) > 0 && (m.SSHReach == cluster.ReachCandidates || (m.SSHReach == cluster.ReachMaster && c.UUID == m.Master)) {
			list = append(list, e)
		}
	}
	slices.SortFunc(list, func(a, b wire.RootEntry) int { return compareNames(cluster.Name(a.Name), cluster.Name(b.Name)) })
	return list
}
