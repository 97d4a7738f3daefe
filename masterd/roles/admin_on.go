package roles

import (
	"cmp"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// changeScope sets the given person's scope from r.On. The scope is the set of nodes that the person's
// SSH keys give access to. It is kept even when all keys are removed, so that a key added later does
// not give access to all nodes.
func (r AdminRequest) changeScope(s *state.State, a *state.Admin) error {
	if r.On == nil {
		return nil
	}

	scope, err := parseScope(s, *r.On, a.Scope)
	switch {
	case err != nil:
		return err
	case scope == nil || scope.Equal(a.Scope):
	case len(a.SSH) == 0:
		return refuseLimitWithoutKey(r.Name, "on")
	}

	a.Scope = scope
	return nil
}

// parseScope parses selectors such as tag:TAG and node:NAME into a scope, the set of nodes to which a
// person's access is limited. A nil result means all nodes. The parameter present is the person's
// current scope. A selector may refer to a removed node only if the current scope lists that node.
func parseScope(s *state.State, selectors []string, present *state.Scope) (*state.Scope, error) {
	switch {
	case len(selectors) == 0 || slices.Equal(selectors, []string{state.ScopeAll}):
		return nil, nil
	case slices.Equal(selectors, []string{state.ScopeNone}):
		return new(state.Scope), nil
	}

	scope := new(state.Scope)
	for _, text := range selectors {
		if id, ok := s.FindRemovedNode(present, text); ok {
			scope.Nodes = append(scope.Nodes, id)
		} else if err := addSelector(s, scope, text); err != nil {
			return nil, err
		}
	}

	slices.Sort(scope.Tags)
	slices.SortFunc(scope.Nodes, state.CompareID)
	scope.Tags, scope.Nodes = slices.Compact(scope.Tags), slices.Compact(scope.Nodes)
	if len(scope.Tags) > state.MaxScopeTags {
		return nil, refuse(WrongInput, "The scope has %d tags, the limit is %d", len(scope.Tags), state.MaxScopeTags)
	}
	return scope, nil
}

func addSelector(s *state.State, scope *state.Scope, text string) error {
	if tag, ok := strings.CutPrefix(text, grants.ToTag); ok && cluster.CheckTag(tag) == nil {
		scope.Tags = append(scope.Tags, tag)
		return nil
	}

	ref, ok := strings.CutPrefix(text, state.OriginNode)
	if !ok || ref == "" || strings.ContainsAny(ref, "!, ") {
		return refuseSelector(text)
	}

	n, err := Find(s, ref)
	if err == nil {
		scope.Nodes = append(scope.Nodes, n.UUID)
	}
	return err
}

// refuseSelector returns an error that explains why text is not a valid scope selector.
func refuseSelector(text string) error {
	tag, isTag := strings.CutPrefix(text, grants.ToTag)
	switch {
	case text == state.ScopeAll || text == state.ScopeNone:
		return refuse(WrongInput, "The scope '%s' cannot be combined with other selectors", text)
	case strings.Contains(text, "!") || strings.HasPrefix(text, "-") || strings.HasPrefix(text, "not "):
		return refuse(WrongInput, "%.80q: a selector cannot be negated, because the removal of a tag would then give access", text).
			withHint("Give the wanted nodes a tag: gnt-node add-tags NODE TAG")
	case strings.Contains(text, ","):
		return refuse(WrongInput, "%.80q is no selector: give each one by itself, as in --on tag:db --on tag:web", text).
			withFileMessage(`%.80q is no selector: give each one by itself, as in on = ["tag:db", "tag:web"]`, text)
	case isTag:
		return refuse(WrongInput, "%.80q is no selector: %v", text, cluster.CheckTag(tag))
	}
	return refuse(WrongInput, "%.80q is no selector: want tag:TAG, node:NAME or %s", text, state.ScopeAll)
}

// checkScopedPowers returns an error if a person who is limited to a scope would also have a
// cluster-wide privilege, such as a recipient key.
func (r AdminRequest) checkScopedPowers(s *state.State, a *state.Admin) error {
	if err := a.CheckScopedPowers(cmp.Or(r.Permission, s.FindPermission(r.Name))); err != nil {
		refusal := refuse(WrongState, "%v", err).withHint("%s", cluster.HintOf(err))
		if a.Recipient != "" {
			return refusal.withFileHint(`Delete either "on" or "recipient" from the person's table`)
		}
		return refusal.withFileHint(
			`Delete "on" from the table. Or first replace the certificate, which is not part of the file: `+
				`gnt-cluster admin modify %s --csr FILE --permission read`,
			r.Name)
	}
	return nil
}

// checkRepeatedScope returns an error if the request adds an existing person again with a different
// scope.
func (r AdminRequest) checkRepeatedScope(s *state.State, old *state.Admin) error {
	if r.On == nil || (old.Scope == nil && len(old.SSH) == 0) {
		return nil
	}
	if scope, err := parseScope(s, *r.On, old.Scope); err != nil || scope.Equal(old.Scope) {
		return err
	}
	return refuse(WrongState, "There is already an administrator %s, with another scope: %s", old.Name, FormatScope(s, old.Scope)).
		withHint("To change it: gnt-cluster admin modify %s --on SELECTOR", old.Name)
}

// FormatScope formats up to maxNamed selectors of the scope c for a message. A nil c means all nodes.
func FormatScope(s *state.State, c *state.Scope) string {
	return cmp.Or(safetext.JoinNames(s.ListSelectors(c), maxNamed), state.ScopeAll)
}
