package ui

import (
	"time"

	"rolekey/masterd/state"
)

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

// nextExpiry returns the node whose newest certificates for services end first.
func nextExpiry(s *state.State) (next *Expiry) {
	for _, n := range s.SortedNodes() {
		if n.Flags.Offline || n.Issued == nil || !hasCertificate(s, n) {
			continue
		}
		var last time.Time
		for _, span := range n.Issued.Live {
			if span.Until.After(last) {
				last = span.Until
			}
		}
		if !last.IsZero() && (next == nil || last.Before(next.At)) {
			next = &Expiry{n.Name, last.UTC()}
		}
	}
	return next
}

func hasCertificate(s *state.State, n *state.Node) bool {
	for _, item := range s.GrantsOf(n.UUID).Items {
		if item.Certificate != nil {
			return true
		}
	}
	return false
}

// Limits of the lists on the page.
const (
	mostJobs      = 20
	mostWaiting   = 20
	mostFindings  = 20
	mostRemaining = 20
	mostEvents    = 12
)
