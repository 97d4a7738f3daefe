package directops

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// GrantsChange is a change of what nodes get for their services.
type GrantsChange struct {
	ops.Command
	DryRun bool
	Made   bool // the state has it already
}

// Effect is what a GrantsChange does.
type Effect struct {
	wire.GrantsPlan
	Next    *state.State
	Follow  bool // a job must wait until the nodes have it
	Revokes bool // certificates
}

// PlanEffect returns what the change means for the nodes, or the state's refusal.
func (c GrantsChange) PlanEffect(s *state.State, ask AskNode, now time.Time) (Effect, error) {
	explain := c.Kind() != state.KindGrantsConfirm
	if c.Made { // an earlier job may not have reached all nodes
		return Effect{GrantsPlan: planForNodes(ask, s, s, explain), Next: s, Follow: explain}, nil
	}
	next, err := c.Simulate(s, now)
	if err != nil {
		return Effect{}, err
	}
	plan := planForNodes(ask, s, next, explain)
	addScopedPeople(&plan, s, next)
	plan.Units = planUnits(s, next)
	plan.Warnings = append(plan.Warnings, c.listWarnings(s, next, now)...)
	return Effect{GrantsPlan: plan, Next: next, Follow: next.Head().Version != s.Head().Version, Revokes: revokesCertificates(s, next)}, nil
}

// revokesCertificates reports whether the change from one state to the next revokes certificates.
func revokesCertificates(s, next *state.State) bool {
	return next.Grants != nil && slices.ContainsFunc(next.Grants.Authorities, func(a state.GrantAuthority) bool {
		return slices.ContainsFunc(a.Revoked, func(r state.Revoked) bool {
			return s.Grants == nil || !slices.ContainsFunc(s.Grants.Authorities, func(old state.GrantAuthority) bool { return old.HasRevoked(r.Serial) })
		})
	})
}

// listWarnings returns the warnings for a change from one state to the next. Only who changes the
// description is told about all of it.
func (c GrantsChange) listWarnings(s, next *state.State, now time.Time) []string {
	if c.Kind() != state.KindGrants {
		known := listAllWarnings(s, now)
		return slices.DeleteFunc(listAllWarnings(next, now), func(w string) bool { return slices.Contains(known, w) })
	}
	if c.DryRun {
		return slices.Concat(listAllWarnings(next, now), warnOfUnsetValues(next), WarnOfRevokedPeople(s, next))
	}
	return append(listAllWarnings(next, now), WarnOfRevokedPeople(s, next)...)
}

// PlanGrants plans to replace the description of the grants.
func PlanGrants(s *state.State, req wire.GrantsPut, now time.Time) (GrantsChange, error) {
	config, err := parseGrants(s, req.Text)
	if err != nil {
		return GrantsChange{}, err
	}
	c := state.GrantsChange{Text: req.Text, Config: *config, Was: cluster.DigestOf([]byte(s.GrantsText()))}
	made := s.Grants != nil && s.Grants.Held.IsZero() && s.GrantsText() == req.Text && reflect.DeepEqual(c.Config, s.Grants.Config)
	if req.Was != "" && !made {
		if err := c.Was.UnmarshalText([]byte(req.Was)); err != nil {
			return GrantsChange{}, ops.RefuseInput("Invalid value for was: want the SHA-256 of the text in hex digits")
		}
	}
	if c.New, err = generateRoots(s, c.Config.Authorities, now); err != nil {
		return GrantsChange{}, err
	}
	return GrantsChange{Command: ops.GrantsApply.MakeCommand(c), DryRun: req.DryRun, Made: made}, nil
}

// parseGrants reads a description, and gives the nodes in it their full names.
func parseGrants(s *state.State, text string) (*grants.Config, error) {
	config, err := grants.Parse("grants", text)
	if err != nil {
		return nil, wrapParseError(err)
	}
	config.Qualify(func(ref string) (cluster.Name, bool) {
		n := s.Find(ref)
		if n == nil {
			return "", false // a warning says so
		}
		return n.Name, true
	})
	return config, nil
}

// wrapParseError returns the error for a text that describes no grants.
func wrapParseError(err error) error {
	return cluster.Errorf(cluster.CodeBadFormat, "%v", err).WithHint("%s", cluster.HintOf(err))
}

// generateRoots makes a certificate for each authority that does not exist yet.
func generateRoots(s *state.State, names []string, now time.Time) (roots []state.NewRoot, err error) {
	for _, name := range names {
		if s.Grants.Authority(name) != nil {
			continue
		}
		root, err := rotation.MakeRoot(s, name, now)
		if err != nil {
			return nil, fmt.Errorf("make authority %s: %w", name, err)
		}
		key, err := root.MarshalKey()
		if err != nil {
			return nil, fmt.Errorf("make authority %s: %w", name, err)
		}
		roots = append(roots, state.NewRoot{Authority: name, Cert: root.Cert.Raw, Key: key})
	}
	return roots, nil
}

// PlanConfirmation plans to give nodes what they would have got already if root had made the
// changes that came over the remote API.
func PlanConfirmation(s *state.State, req wire.GrantsConfirm) (GrantsChange, error) {
	nodes, err := FindNodes(s, req.Nodes)
	if err != nil {
		return GrantsChange{}, err
	}
	ids := listUnconfirmed(s, nodes)
	return GrantsChange{Command: ops.GrantsConfirm.MakeCommand(state.GrantsConfirm{Nodes: ids}), DryRun: req.DryRun, Made: len(ids) == 0}, nil
}

// PlanRenewal plans that the nodes replace the certificates of a grant.
func PlanRenewal(s *state.State, req wire.GrantRenew) GrantsChange {
	order := state.GrantRenewal{Grant: req.Grant, Number: s.Grants.CountRenewals(req.Grant) + 1}
	return GrantsChange{Command: ops.GrantRenew.MakeCommand(order), DryRun: req.DryRun}
}

// FindNodes returns the nodes with these names; none: all.
func FindNodes(s *state.State, refs []string) ([]*state.Node, error) {
	if len(refs) == 0 {
		return s.SortedNodes(), nil
	}
	var out []*state.Node
	for _, ref := range refs {
		n := s.Find(ref)
		if n == nil {
			return nil, cluster.Errorf(cluster.CodeNotFound, "Node '%.253s' not known", ref)
		}
		if !slices.Contains(out, n) {
			out = append(out, n)
		}
	}
	return out, nil
}

// compareGrants compares what all nodes get in two states.
func compareGrants(before, after *state.State) wire.GrantsPlan {
	plan := wire.GrantsPlan{Nodes: []wire.GrantsNodePlan{}, Warnings: []string{}}
	for _, n := range after.SortedNodes() {
		had, gets := before.GrantsOf(n.UUID), after.GrantsOf(n.UUID)
		if had == gets || had.Digest() == gets.Digest() { // lists that do not change are shared
			continue
		}
		added, changed, removed := grants.Diff(had, gets)
		p := wire.GrantsNodePlan{
			Node:    string(n.Name),
			Added:   append([]string{}, added...),
			Changed: append([]string{}, changed...),
			Removed: append([]string{}, removed...),
		}
		if len(p.Added)+len(p.Changed)+len(p.Removed) > 0 {
			plan.Nodes = append(plan.Nodes, p)
		}
	}
	return plan
}

// PlanUnconfirmed returns what nodes would get if root confirmed all of them.
func PlanUnconfirmed(s *state.State, now time.Time) wire.GrantsPlan {
	ids := listUnconfirmed(s, nil)
	if len(ids) == 0 {
		return compareGrants(s, s)
	}
	next, err := ops.GrantsConfirm.MakeCommand(state.GrantsConfirm{Nodes: ids}).Simulate(s, now)
	if err != nil { // the confirmation itself will say why
		return compareGrants(s, s)
	}
	return compareGrants(s, next) // held nodes are not in it: their lists stay the same
}

// listUnconfirmed returns those of the nodes that root has something to confirm of; nil: of all.
func listUnconfirmed(s *state.State, among []*state.Node) (ids []cluster.NodeID) {
	if among == nil {
		among = s.SortedNodes()
	}
	for _, n := range among {
		if n.Confirmed != nil || !n.HeldGrants.IsZero() || s.KeepsRevokedFiles(n) || s.HasReturnedGrants(n.UUID) {
			ids = append(ids, n.UUID)
		}
	}
	return ids
}
