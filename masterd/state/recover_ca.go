package state

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"rolekey/candmap"
)

// listRosterCAs returns the CAs that a roster trusts, the issuing one first. The roster may be nil.
func listRosterCAs(r *candmap.Roster) [][]byte {
	if r == nil || r.Settings() == nil {
		return nil
	}
	return r.Settings().CA
}

func hasCert(list [][]byte, der []byte) bool {
	return slices.ContainsFunc(list, func(c []byte) bool { return bytes.Equal(c, der) })
}

// IsCAReplaced reports whether the cluster's CA was replaced after s was saved. The parameters
// newest and roster are the newest known map and its roster. The result is true if s lacks that
// map, and the roster has a different issuing CA than s. In that case the CA key in s may have
// leaked, and the key of the newer CA is lost.
func (s *State) IsCAReplaced(newest *candmap.Verified, roster *candmap.Roster) bool {
	e, ok := s.Entry(newest.At())
	contained := ok && e.Hash == newest.Hash
	trusted := listRosterCAs(roster)
	return !contained && len(trusted) > 0 && !bytes.Equal(trusted[0], s.CA.Cert)
}

// adoptCAs chooses the cluster CAs that a recovered state trusts. CAs from the newest roster stay
// trusted while their certificates are being renewed. Some may be left out, because the number of
// trusted CAs is limited. Retired CAs are dropped, unless this node still needs the saved state's CA.
// Trusting a CA gives nobody access, because a key is accepted only if the map or the roster pins it.
func (d *draft) adoptCAs(r Revival) {
	trusted := listRosterCAs(r.Roster)
	own := d.CA.Cert
	if len(trusted) == 0 {
		return
	}

	replaced := !bytes.Equal(trusted[0], own)
	// If the cluster is recovered on an existing node, that node keeps its certificates. The CA of the
	// saved state must then stay trusted.
	needsOwn := r.Replace == nil
	switch {
	case !replaced:
		d.CA.Old = notEmpty(slices.DeleteFunc(slices.Clone(d.CA.Old), func(der []byte) bool { return !hasCert(trusted, der) }))
	case r.CA == nil || (needsOwn && d.limitFormerCAs() == 1):
		d.CA.Old = [][]byte{trusted[0]}
	default:
		if needsOwn && !hasCert(trusted, own) {
			trusted = [][]byte{trusted[0], own}
		}
		d.CA = CA{Cert: r.CA.Cert, Key: r.CA.Key, Old: slices.Clone(trusted[:min(len(trusted), d.limitFormerCAs())])}
	}

	for _, n := range d.Nodes { // the nodes may be modified, because adoptNode has copied them
		// A renewal may have been in progress. If the state lacks this node's certificates, the master
		// can finish that renewal only by renewing them again.
		inRenewal := len(d.CA.Old) > 0 || len(n.Server) > 1 || len(n.Identity) > 1
		if replaced || (inRenewal && n.Certs.Server == nil) {
			n.RenewBefore = d.now
		}
	}
}

// ListCAWarnings returns warnings for the administrator about the cluster CA after a recovery from s.
// The parameters next, newest and roster are the recovered state, the newest map that the recovery
// used, and that map's roster.
func (s *State) ListCAWarnings(next *State, newest *candmap.Verified, roster *candmap.Roster) (lines []string) {
	if !s.IsCAReplaced(newest, roster) {
		return nil
	}
	if bytes.Equal(s.CA.Cert, next.CA.Cert) {
		return []string{
			fmt.Sprintf("The cluster returns to a CA that it had replaced, "+
				"and whose key may have leaked. At feature level %d a recovery cannot make a new one. "+
				"Give it to no client. Remove the lost nodes, and then: gnt-cluster renew-crypto --new-cluster-certificate", next.FeatureLevel),
		}
	}

	text := "The cluster gets a new CA, because the key of its last one is lost."
	if advice := next.AdviseCAUpdate(next.NameOf(next.Master), next.headMap.Issued); len(advice) > 0 {
		text += " Clients of the remote API need it"
		if next.Lock.On {
			text += ", and again when autolock has renewed the keys"
		}
		text += ":\n  " + strings.Join(advice, "\n  ")
	}
	lines = append(lines, text)

	if slices.ContainsFunc(listRosterCAs(roster), func(der []byte) bool { return !hasCert(next.CA.Old, der) }) {
		lines = append(lines, fmt.Sprintf("A change of the CA was not finished, and at feature level %d the cluster cannot trust all CAs of map %s. "+
			"Add the nodes again that do not follow, which revokes their present keys: gnt-node add --readd NAME", next.FeatureLevel, newest.At()))
	}
	if next.Lock.On && !next.HasRoomForCA() {
		lines = append(lines, "Autolock cannot renew the CA until every node has answered, or you have removed it or added it again.")
	}
	return lines
}
