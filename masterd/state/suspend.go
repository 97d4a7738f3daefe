package state

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/sshkeys"
)

// MaxReturnedAtOnce is how many entries one OverruledReport may have. The rule for the last SSH
// key applies to each report.
const MaxReturnedAtOnce = 1000

// OverruledReport records what the master has learned from nodes since a recovery. It suspends
// what it may of Found.
type OverruledReport struct {
	Epoch    uint64           `json:"epoch"`             // that the recovery began
	Found    []Returned       `json:"found,omitempty"`   // by FindReturned, or claims
	Examined cluster.Digest   `json:"examined,omitzero"` // the map of which Found is the last part
	Heard    []cluster.NodeID `json:"heard,omitempty"`
}

func (c *OverruledReport) level() int {
	if slices.ContainsFunc(c.Found, func(r Returned) bool { return r.OtherSelectors }) {
		return LevelInventory
	}
	return LevelVerbatim
}

func (c *OverruledReport) apply(d *draft) error {
	switch {
	case d.Recovered == nil || d.Recovered.Epoch != c.Epoch:
		return conflict("there is no record of a recovery that began epoch %d", c.Epoch)
	case len(c.Found) > MaxReturnedAtOnce:
		return badFormat("%d entries of returned access, the limit is %d", len(c.Found), MaxReturnedAtOnce)
	}
	next := d.copyRecovered()
	d.suspendLogins(d.suspendOthers(c.Found))
	if !c.Examined.IsZero() {
		next.Examined = append(slices.Clone(next.Examined[max(0, len(next.Examined)-MaxNodes):]), c.Examined)
	}
	for _, id := range c.Heard {
		delete(next.Unheard, id)
	}
	d.mapped = true
	return nil
}

// copyRecovered makes Recovered a copy that may be changed.
func (d *draft) copyRecovered() *Recovered {
	r := *d.Recovered
	r.Carried = slices.Clone(r.Carried)
	r.Returned = slices.Clone(r.Returned)
	r.Unheard = maps.Clone(r.Unheard)
	d.Recovered = &r
	return &r
}

// suspendOthers records all that was found, except what decides on SSH logins and may be
// suspended. It returns that.
func (d *draft) suspendOthers(found []Returned) (logins []Returned) {
	rec := d.Recovered
	restored := indexReturned(rec.Carried)
	open := indexReturned(rec.Returned)
	taken := map[returnedID]bool{}
	for _, r := range found {
		at, isRestored := restored[r.id()]
		_, isOpen := open[r.id()]
		switch {
		case taken[r.id()] || d.isSettled(&r):
			continue
		case isRestored:
			r.Spared = cmp.Or(r.Spared, d.findExemption(&rec.Carried[at]))
		case (r.Kind == ReturnedClaim || r.Kind == ReturnedMark) && !isOpen, r.isLimit() && isOpen:
		default:
			continue // it is known, or root has decided on it
		}

		taken[r.id()] = true
		if r.IsSuspended() && (r.Kind == ReturnedSSHKey || r.isLimit()) {
			logins = append(logins, r)
			continue
		}

		if r.IsSuspended() && r.Kind == ReturnedGrants {
			d.holdGrants(&r)
		}
		rec.Returned = append(rec.Returned, r)
	}

	rec.Carried = slices.DeleteFunc(rec.Carried, func(r Returned) bool { return taken[r.id()] })
	return logins
}

// findExemption says why restored access must not be suspended, or returns "".
func (d *draft) findExemption(r *Returned) string {
	switch r.Kind {
	case ReturnedRecipient, ReturnedUnlockKey:
		return exemptLockKey
	case ReturnedMember, ReturnedCandidate, ReturnedRecoveryKey, ReturnedSetting:
		return exemptDecision
	}
	if r.Regiven || d.isChangedByRoot(r) {
		return exemptRegiven
	}
	return ""
}

// isChangedByRoot reports whether a suspension would take something that root gave after the
// recovery, although the credential is still the same.
func (d *draft) isChangedByRoot(r *Returned) bool {
	isLater := func(changed time.Time) bool { return changed.After(d.Recovered.Time) && !d.isMisdated(changed, d.now) }
	switch r.Kind {
	case ReturnedPassword:
		return isLater(d.RAPI.User(r.Name).Changed)
	case ReturnedCertificate:
		return isLater(d.RAPI.AdminNamed(r.Name).Changed)
	case ReturnedGrants:
		n := d.Nodes[r.Node]
		return n.HeldGrants.IsZero() && !n.KeepsRevoked && d.digestGrantsAsRecovered(r.Node) != r.Grants
	case ReturnedFrom, ReturnedUntil:
		return slices.ContainsFunc(d.Admin(r.Name).SSH, func(k cluster.SSHKey) bool { return !d.isRestoredKey(r.Name, k) })
	}
	return false
}

func (d *draft) isRestoredKey(name string, k cluster.SSHKey) bool {
	id := returnedID{kind: ReturnedSSHKey, name: name, value: sshkeys.Fingerprint(k)}
	isKey := func(r Returned) bool { return r.id() == id && !r.Regiven }
	return slices.ContainsFunc(d.Recovered.Carried, isKey) || slices.ContainsFunc(d.Recovered.Returned, isKey)
}

// holdGrants has a node keep what it has. An unheard node has what the overruled map gave it,
// because the master has sent it nothing since.
func (d *draft) holdGrants(r *Returned) {
	n := *d.Nodes[r.Node]
	if !n.HeldGrants.IsZero() {
		return
	}
	n.HeldGrants = d.rosterGrants(&n)
	if d.IsUnheard(r.Node) {
		n.HeldGrants = r.digestKept()
	}
	d.putNode(&n)
}

// digestKept returns the digest with which a node keeps what the overruled map gave it. It is not
// zero, because a node deletes its files if it gets nothing.
func (r *Returned) digestKept() cluster.Digest {
	return cmp.Or(r.Grants, keepFiles)
}

// IsInForce reports whether access that has returned works. Suspended grants do if the node has
// other files than the overruled map gave it.
func (s *State) IsInForce(r *Returned) bool {
	return !r.IsSuspended() || (r.Kind == ReturnedGrants && s.Nodes[r.Node].HeldGrants != r.digestKept())
}

// suspendLogins suspends SSH keys and applies limits, but leaves somebody who is certain to be
// able to log in. It exempts first the people whom the overruled map still lists.
func (d *draft) suspendLogins(found []Returned) {
	before := d.Recovered.Returned
	hadLogin := slices.ContainsFunc(d.Admins, func(a Admin) bool { return d.LogsIn(&a, d.now) })
	for _, isExempt := range []func(*Returned) bool{
		func(*Returned) bool { return false },
		(*Returned).isLimit,
		func(r *Returned) bool { return r.Listed },
		func(*Returned) bool { return true },
	} {
		d.Recovered.Returned = slices.Clone(before)
		for _, r := range found {
			if isExempt(&r) && d.Admin(r.Name).Scope == nil { // a scoped person is never the last one
				r.Spared = exemptLastKey
			}
			d.Recovered.Returned = append(d.Recovered.Returned, r)
		}
		if !hadLogin || slices.ContainsFunc(d.Admins, d.logsInUnlimited) {
			return
		}
	}
}

// logsInUnlimited reports whether a person logs in without limits from an overruled map. Those
// may leave no place or no time to log in.
func (d *draft) logsInUnlimited(a Admin) bool {
	return d.LogsIn(&a, d.now) && !slices.ContainsFunc(d.ListSuspended(HolderPerson, a.Name), func(r Returned) bool { return r.isLimit() })
}

// applySuspensions returns the entry of a person without what is suspended; ok is false if no
// key or no place is left.
func (s *State) applySuspensions(p candmap.Person) (_ candmap.Person, ok bool) {
	for _, r := range s.ListSuspended(HolderPerson, p.Name) {
		switch {
		case r.Kind == ReturnedSSHKey:
			p.SSH = slices.DeleteFunc(slices.Clone(p.SSH), func(k cluster.SSHKey) bool { return sshkeys.Fingerprint(k) == r.Value })
		case r.Kind == ReturnedUntil && isEarlierEnd(r.Until, p.Until):
			p.Until = r.Until
		case r.Kind == ReturnedOptions:
			p.Options = r.restrictOptions(&p)
		case r.Kind == ReturnedFrom:
			p.From = intersectNetworks(p.From, r.From)
			if len(p.From) == 0 {
				return p, false
			}
		}
	}
	return p, len(p.SSH) > 0
}
