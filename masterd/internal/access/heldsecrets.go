package access

import (
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/lists"
	"rolekey/masterd/state"
)

// ListHeldSecrets returns the sorted names of the secrets whose current value node n has received
// through its own grants. A node that is set offline counts, because it may have kept its files.
//
// The result omits what the node knows from being a master candidate, now or earlier. The loss of that
// role has its own warning, and its own entries in the list of remaining access.
func ListHeldSecrets(s *state.State, n *state.Node) (names []string) {
	hasNeverJoined := !n.Joined && n.Incarnation <= 1
	if s.Grants == nil || n.Flags.MasterCandidate || hasNeverJoined {
		return nil
	}

	flags := n.Flags
	flags.Offline = false
	facts := grants.FactsOf(n.Name, n.Addresses, flags, n.Tags)
	withheld, _ := s.Withheld(n.UUID)

	for _, g := range s.Grants.Config.Grants {
		v := s.Grants.Value(state.ValueSecret, g.Secret)
		if v == nil || !facts.Selects(g.To) || slices.Contains(withheld, g.Name) {
			continue
		}

		// Setting a node offline updates its MTime, and the node receives no value after that.
		isUndelivered := n.Flags.Offline && v.Changed.After(n.MTime)
		if !isUndelivered && !knewAsCandidate(s, n, v) {
			names = lists.AppendNew(names, v.Name)
		}
	}

	slices.Sort(names)
	return names
}

// knewAsCandidate reports whether v is recorded as known to a former master candidate, and node n was a
// candidate while the secret had this value.
func knewAsCandidate(s *state.State, n *state.Node, v *state.GrantValue) bool {
	if v.Exposed.IsZero() {
		return false
	}

	lost := Input{Revocations: s.ListRevocations()}.listRevokedCertificates()
	return slices.ContainsFunc(lost, func(k *state.RevokedKey) bool {
		return k.Node == n.UUID && !v.Changed.Truncate(time.Second).After(k.Time)
	})
}
