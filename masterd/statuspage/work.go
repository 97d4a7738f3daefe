package statuspage

import "rolekey/masterd/state"

// grantsOf lists the grants, and how many nodes get each.
func grantsOf(s *state.State) []Grant {
	out := []Grant{}
	if s.Grants == nil {
		return out
	}

	nodes := map[string]int{}
	for id := range s.Nodes {
		for _, item := range s.GrantsOf(id).Items {
			nodes[item.Name]++
		}
	}

	for _, g := range s.Grants.Config.Grants {
		kind := ""
		switch {
		case g.Certificate != nil:
			kind = "certificate of " + g.Certificate.Authority
		case g.Trust != "":
			kind = "trust in " + g.Trust
		case g.Secret != "":
			kind = "secret " + g.Secret
		case g.File != "":
			kind = "file " + g.File
		}
		out = append(out, Grant{Name: g.Name, Kind: kind, Nodes: nodes[g.Name]})
	}
	return out
}

// Limits of the lists on the page.
const (
	mostJobs      = 20
	mostWaiting   = 20
	mostFindings  = 20
	mostRemaining = 20
	mostEvents    = 12
)
