package state

import (
	"errors"
	"fmt"
	"slices"

	"rolekey/internal/grants"
)

// checkGrants validates the data about grants in a decoded snapshot. Commands keep this data valid.
func (s *State) checkGrants() error {
	for _, n := range s.Nodes {
		if n == nil {
			continue // State.check reports a nil node
		}
		if n.Issued != nil && !n.Issued.valid() {
			return fmt.Errorf("node %s: the issues of certificates are not in order", n.Name)
		}
		if n.Confirmed != nil && (n.Confirmed.Name.Check() != nil || !slices.IsSorted(n.Confirmed.Selectors)) {
			return fmt.Errorf("node %s: what root has confirmed is not well formed", n.Name)
		}
	}

	g := s.Grants
	if g == nil {
		return nil
	}

	if err := g.Config.Check(); err != nil {
		return err
	}
	if len(g.Text) > grants.MaxText ||
		!slices.EqualFunc(g.Authorities, g.Config.Authorities,
			func(a GrantAuthority, name string) bool { return a.Name == name }) {
		return errors.New("the authorities are not those of the description of the grants, or that is too long")
	}

	for i := range g.Authorities {
		if !g.Authorities[i].valid() {
			return fmt.Errorf("authority %s is not well formed", g.Authorities[i].Name)
		}
	}
	return errors.Join(g.checkValues(), s.checkPeople(), s.checkDormant(), s.checkNarrowed())
}

func (i *Issued) valid() bool {
	last := uint64(0)
	for _, s := range i.Live {
		if s.From <= last || s.To < s.From || s.To > i.Number || !validTime(s.Until) {
			return false
		}
		last = s.To
	}
	return len(i.Live) <= maxSpans && i.live() <= 2*maxLive
}

func (a *GrantAuthority) valid() bool {
	for _, r := range a.Roots {
		if len(r.Cert) == 0 || r.Key.IsZero() || max(len(r.Cert), len(r.Key.Reveal())) > MaxCertificate {
			return false
		}
	}
	sorted := slices.IsSortedFunc(a.Revoked, func(x, y Revoked) int { return slices.Compare(x.Serial[:], y.Serial[:]) })
	return sorted && len(a.Roots) > 0 && len(a.Roots) <= maxRoots && (!a.Next || len(a.Roots) > 1)
}

func (g *Grants) checkValues() error {
	sum := 0
	for i, v := range g.Values {
		content := v.Content.Reveal()
		if (i > 0 && g.Values[i-1].order(&v) >= 0) || (v.Kind != ValueSecret && v.Kind != ValueFile) || grants.CheckName(v.Name) != nil {
			return errors.New("the secrets and files are not in order")
		}
		if v.Size < 0 || len(content) != grants.SaltSize+v.Size || grants.Commitment(content[:grants.SaltSize], content[grants.SaltSize:]) != v.Digest {
			return fmt.Errorf("%s %s has not the content that it should have", v.Kind, v.Name)
		}
		sum += v.Size
	}

	if sum > grants.MaxValues {
		return fmt.Errorf("all secrets and files have %d bytes, the limit is %d", sum, grants.MaxValues)
	}
	return nil
}
