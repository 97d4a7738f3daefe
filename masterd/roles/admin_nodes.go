package roles

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// maxNamed is the maximum number of nodes, selectors or grants that one message lists.
const maxNamed = 10

// NodeAccess describes the nodes on which a person gains or loses root access through a change.
type NodeAccess struct {
	Before, After int            // number of nodes that the person's SSH keys give access to
	Gained, Lost  []cluster.Name // sorted node names

	// The remaining fields are set only if the person has a scope after the change.
	Nodes    []cluster.Name // nodes that the person's SSH keys give access to, sorted
	Excluded []ExcludedNode // nodes that match the scope but give no access, sorted by name
	Grants   []string       // grants whose files the person can read on Nodes, sorted
	Messages []Message      // human-readable summary and warnings, with remedies
}

// ExcludedNode describes a node to which a person gets no access, although the node matches one of the
// person's selectors, such as tag:TAG.
type ExcludedNode struct {
	Name     cluster.Name
	Selector string
	Reason   state.Exclusion
}

// CompareNodeAccess computes on which nodes a person gains or loses access. The arguments old and next
// describe the person before and after the change, and either may be nil.
func CompareNodeAccess(s *state.State, old, next *state.Admin, now time.Time) NodeAccess {
	was, is := s.ListOpenNodes(old, now), s.ListOpenNodes(next, now)
	c := NodeAccess{Before: len(was), After: len(is), Gained: nameNodesWithout(s, is, was), Lost: nameNodesWithout(s, was, is)}
	if next == nil || next.Scope == nil {
		return c
	}

	matches := s.MatchScope(next.Scope)
	c.Nodes = nameNodesWithout(s, is, nil)
	c.Excluded = listExcluded(matches)
	c.Grants = s.ListGrantsOn(is)
	c.Messages = slices.Concat(warnOfIdleSelectors(s, next, matches),
		warnOfExcluded(s, next.Name, c.Excluded), c.describeScope(s, next), warnOfOtherPowers(s, next.Name),
		c.warnOfFormerAccess(s, old, was))
	return c
}

// nameNodesWithout returns the sorted names of the nodes that are in the first list but not in the
// second. The second list must be sorted.
func nameNodesWithout(s *state.State, nodes, others []cluster.NodeID) (names []cluster.Name) {
	for _, id := range nodes {
		if _, ok := slices.BinarySearchFunc(others, id, state.CompareID); !ok {
			names = append(names, s.Node(id).Name)
		}
	}
	slices.Sort(names)
	return names
}

func listExcluded(matches []state.ScopeMatch) (list []ExcludedNode) {
	for _, m := range matches {
		if m.Excluded != "" {
			list = append(list, ExcludedNode{m.Node.Name, m.Selector, m.Excluded})
		}
	}
	slices.SortFunc(list, func(a, b ExcludedNode) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// warnOfIdleSelectors warns if the person's scope selects no node at all, or contains tags that no node
// has. Such tags are often typos.
func warnOfIdleSelectors(s *state.State, a *state.Admin, matches []state.ScopeMatch) []Message {
	if len(matches) == 0 {
		return []Message{warnOfPerson("scope-empty", a.Name, "the scope ("+FormatScope(s, a.Scope)+") selects no node, so the keys open nothing",
			finding.RunInCluster("gnt-node list --output name,tags").WithCondition("to see the tags"))}
	}

	var idle []string
	for _, tag := range a.Scope.Tags {
		if !slices.ContainsFunc(matches, func(m state.ScopeMatch) bool { return slices.Contains(m.Node.Tags, tag) }) {
			idle = append(idle, grants.ToTag+tag)
		}
	}

	if len(idle) == 0 {
		return nil
	}
	return []Message{warnOfPerson("selector-unused", a.Name, "in the scope, no node matches "+safetext.JoinNames(idle, maxNamed))}
}

func warnOfExcluded(s *state.State, name string, list []ExcludedNode) (out []Message) {
	for _, n := range list[:min(len(list), maxNamed)] {
		first := ""
		if n.Name == s.Node(s.Master).Name {
			first = ", make another node the master, and then run"
		}
		out = append(out, warnOfPerson("scope-excludes-node", name,
			fmt.Sprintf("gets no access to node %s, although %s selects it (%s)", n.Name, n.Selector, n.Reason.Describe()),
			finding.RunInCluster(n.Reason.FormatRemedy(n.Name)).WithCondition("if the access is intended"+first)))
	}

	if len(list) > maxNamed {
		out = append(out, warnOfPerson("scope-excludes-node", name, fmt.Sprintf("gets no access to %d more selected nodes", len(list)-maxNamed),
			finding.RunInCluster("gnt-cluster admin show "+safetext.QuoteWord(name)).WithCondition("to see all")))
	}
	return out
}

// describeScope returns messages that list the nodes on which a person with a scope is root, and the
// grants whose files the person can read there.
func (c *NodeAccess) describeScope(s *state.State, a *state.Admin) []Message {
	if c.After == 0 {
		return []Message{info("With the scope %s, %s is root on no node", FormatScope(s, a.Scope), a.Name)}
	}

	out := []Message{
		info("With the scope %s, %s is root on %d of %d nodes: %s", FormatScope(s, a.Scope),
			a.Name, c.After, len(s.Nodes), safetext.JoinNames(c.Nodes, maxNamed)),
	}

	for names := range slices.Chunk(c.Grants, maxNamed) {
		m := warnOfPerson("scope-reads-grants", a.Name,
			"as root on the nodes of the scope, can read the keys, secrets and files of these grants: "+
				safetext.JoinNames(names, maxNamed))
		if len(c.Gained) == 0 {
			// The person gains no nodes, so downgrade the warning to an informational message. Scripts
			// receive only the warnings.
			m = Message{Text: m.Text}
		}
		out = append(out, m)
	}
	return out
}

// warnOfFormerAccess warns that a person who loses access to nodes could have copied keys and secrets
// from those nodes. The parameter was lists the nodes that the person could access before the
// change.
func (c *NodeAccess) warnOfFormerAccess(s *state.State, old *state.Admin, was []cluster.NodeID) []Message {
	if len(c.Lost) == 0 {
		return nil
	}

	if old.Scope == nil {
		return []Message{
			warnOfPerson("secrets-known", old.Name,
				"was root on the master candidates, and a scope does not take back the keys and secrets that root could copy",
				finding.GiveAdvice(`follow the runbook "somebody left with a key"`).WithCondition("if you do not trust the person with them")),
		}
	}

	lost := slices.DeleteFunc(s.ListGrantsOn(was), func(name string) bool { return slices.Contains(c.Grants, name) })
	if len(lost) == 0 {
		return nil
	}
	return []Message{
		warnOfPerson("secrets-known", old.Name,
			"on the lost nodes, could read the keys and secrets of these grants: "+safetext.JoinNames(lost, maxNamed),
			finding.RunInCluster("gnt-cluster secret set NAME <FILE").WithCondition("to replace a secret")),
	}
}

// warnOfOtherPowers warns about access that a person's scope does not restrict: grants addressed to the
// person, and a remote API user of the same name who has more than read permission.
func warnOfOtherPowers(s *state.State, name string) (out []Message) {
	var named []string
	for _, p := range s.ListPersonGrants() {
		if p.Person == name {
			named = append(named, p.Grant.Name)
		}
	}
	if len(named) > 0 {
		out = append(out, warnOfPerson("beyond-scope", name,
			"the scope does not limit the grants that name admin:"+name+": "+safetext.JoinNames(named, maxNamed),
			finding.RunInCluster("gnt-cluster grants edit").WithCondition("to change them")))
	}

	if u := s.RAPI.User(name); u != nil && u.Permission != cluster.PermissionRead {
		out = append(out, warnOfPerson("beyond-scope", name,
			fmt.Sprintf("the scope does not limit the user %s of the remote API, who has a password and the permission %s", name, u.Permission),
			finding.RunInCluster("gnt-cluster rapi-user remove "+safetext.QuoteWord(name)).WithCondition("if it is the same person")))
	}
	return out
}
