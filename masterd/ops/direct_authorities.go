package ops

import (
	"fmt"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
)

// listMissingAuthorities returns the service CAs that are in use in s and that are not among names.
func listMissingAuthorities(s *state.State, names []string) []string {
	if s.Grants == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.Grants.Config.Authorities), func(name string) bool { return slices.Contains(names, name) })
}

// describeAuthorityChanges returns a message for each service CA that the grants file of next drops or
// brings back, and for each dormant CA that is deleted.
func describeAuthorityChanges(s, next *state.State) (messages []string) {
	named, err := grants.Parse("grants", next.GrantsText())
	if err != nil {
		return nil // cannot happen: the plan has parsed the text
	}
	for _, name := range listMissingAuthorities(s, named.Authorities) {
		messages = append(messages, "the file does not name the authority "+name+". "+describeDropped(next, name))
	}

	for _, a := range s.Grants.ListDormant() {
		if back := next.Grants.Authority(a.Name); back != nil {
			messages = append(messages, describeReturn(&a, back))
		} else if next.Grants.FindDormant(a.Name) == nil {
			messages = append(messages, "this deletes the dormant authority "+a.Name+" with its key, because there are too many")
		}
	}
	return messages
}

// describeDropped says what has become, in s, of the named service CA, which the grants file has dropped.
func describeDropped(s *state.State, name string) string {
	if s.Grants.FindDormant(name) != nil {
		return fmt.Sprintf("It stays dormant for %d days, and then is deleted with its key. Until then, a file with [authority.%s] gets it back",
			state.DormantTime/(24*time.Hour), name)
	}
	return "This deletes it with its key, which only a backup can bring back"
}

// describeReturn returns the message for a dormant CA that is in use again. back is the CA after its
// return.
func describeReturn(dormant *state.DormantAuthority, back *state.GrantAuthority) string {
	text := "the dormant authority " + back.Name + " comes back with its key and its revocations"

	var nodes []string
	for _, h := range dormant.Holders {
		isRevoked := func(grant string) bool {
			return slices.ContainsFunc(h.Live, func(span state.IssuedSpan) bool {
				serial := grants.SerialOf(h.Node, h.Incarnation, span.To, grant)
				return back.HasRevoked(serial) && !dormant.HasRevoked(serial)
			})
		}
		if slices.ContainsFunc(h.Grants, isRevoked) {
			nodes = append(nodes, string(h.Name))
		}
	}
	if len(nodes) > 0 {
		slices.Sort(nodes)
		text += ". This revokes the certificates that no grant covers any more, of " + joinFirstNodes(nodes)
	}

	switch {
	case back.Rotation == nil:
	case back.Rotation.Exposed:
		text += ". Somebody who is no master candidate may know the key, so a rotation replaces it: gnt-cluster grants status"
	default:
		text += ". A renewal is not finished, so a rotation replaces the key: gnt-cluster grants status"
	}
	return text
}
