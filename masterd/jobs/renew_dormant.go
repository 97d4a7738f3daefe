package jobs

import (
	"context"
	"strings"

	"rolekey/masterd/engine"
	"rolekey/masterd/state"
)

// hasAuthorityKeys reports whether the cluster holds the key of any service CA, in use or dormant.
func hasAuthorityKeys(s *state.State) bool {
	return HasAuthorities(s) || len(s.Grants.ListDormant()) > 0
}

// listDormant returns the names of the dormant CAs that the renewal covers. Only a renewal of all service
// CAs covers them.
func (n *renewal) listDormant(s *state.State) (names []string) {
	if len(n.Services) == 0 || n.Rotation.Authority != "" {
		return nil
	}
	for _, a := range s.Grants.ListDormant() {
		names = append(names, a.Name)
	}
	return names
}

func describeDormantRenewal(names []string) string {
	return "rotate these dormant authorities if a grants file names them again: " + strings.Join(names, ", ")
}

// renewDormant records that the dormant CAs need new keys when they return. They keep their keys until
// then, because outside clients may still depend on them.
func renewDormant(ctx context.Context, r *engine.Run, n *renewal) error {
	names := n.listDormant(r.State())
	if len(names) == 0 {
		return nil
	}

	r.Log(" - INFO: The master will " + describeDormantRenewal(names))
	change := state.AuthoritiesChange{Step: state.AuthoritiesRenewDormant, IsExposed: n.Rotation.Exposed || n.Rotation.Now}
	_, err := r.CommitPhase(ctx, state.KindAuthorities, func(u *state.JobUpdate) any { change.Job = u; return change })
	return err
}
