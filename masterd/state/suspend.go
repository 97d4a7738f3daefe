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

// MaxReturnedAtOnce is the maximum length of OverruledReport.Found. The rule that a suspension must
// leave somebody able to log in is applied to each report separately.
const MaxReturnedAtOnce = 1000

// OverruledReport records what the master has learned from the nodes about maps that a recovery missed.
// Applying it suspends the access in Found, except what is exempt from suspension.
type OverruledReport struct {
	Epoch uint64     `json:"epoch"`           // the epoch that the recovery began
	Found []Returned `json:"found,omitempty"` // results of FindReturned, or entries of the kind ReturnedClaim

	// Examined is the hash of the map that had revoked the access in the field Found. If the results
	// for one map are split over several reports, only the last report has the hash.
	Examined cluster.Digest   `json:"examined,omitzero"`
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
	d.mapMayChange = true
	return nil
}

// copyRecovered replaces d.Recovered with a copy that may be modified, and returns the copy.
func (d *draft) copyRecovered() *Recovered {
	r := *d.Recovered
	r.Restored = slices.Clone(r.Restored)
	r.Returned = slices.Clone(r.Returned)
	r.Unheard = maps.Clone(r.Unheard)
	d.Recovered = &r
	return &r
}

// suspendOthers handles the given revoked access, which a cluster recovery has restored. It adds each
// entry to Recovered.Returned, either as suspended or as exempt from suspension. Entries that would
// suspend an SSH key or restrict a login are returned instead, so that suspendLogins can decide on
// them.
func (d *draft) suspendOthers(found []Returned) (logins []Returned) {
	rec := d.Recovered
	restored := indexReturned(rec.Restored)
	open := indexReturned(rec.Returned)
	taken := map[returnedID]bool{}
	for _, r := range found {
		at, isRestored := restored[r.id()]
		_, isOpen := open[r.id()]
		switch {
		case taken[r.id()] || d.needsNoDecision(&r):
			continue
		case isRestored:
			r.Exemption = cmp.Or(r.Exemption, d.findExemption(&rec.Restored[at]))
		case (r.Kind == ReturnedClaim || r.Kind == ReturnedMark) && !isOpen, r.isLimit() && isOpen:
		default:
			continue // already recorded, or the administrator has decided on it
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

	rec.Restored = slices.DeleteFunc(rec.Restored, func(r Returned) bool { return taken[r.id()] })
	return logins
}

// findExemption returns the reason why r, access that a recovery restored, must not be suspended. It
// returns "" if r may be suspended.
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

// isChangedByRoot reports whether suspending r would take away something that the administrator granted
// after the recovery, even though the credential itself is unchanged.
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
	return slices.ContainsFunc(d.Recovered.Restored, isKey) || slices.ContainsFunc(d.Recovered.Returned, isKey)
}

// holdGrants suspends the grants of the node r.Node after a cluster recovery. It sets HeldGrants, so
// that the node keeps its current files. If the node has not reported since the recovery, the master
// has sent the node no files yet. The node then still has the files of r.Map, a map that is newer than
// the recovered data.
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

// digestKept returns the grants digest to publish in the roster so that a node keeps the files that it
// received under map r.Map. The result is never zero, because a zero digest makes a node delete its
// files.
func (r *Returned) digestKept() cluster.Digest {
	return cmp.Or(r.Grants, keepFiles)
}

// IsInForce reports whether the access r currently works. The access had been revoked, and a cluster
// recovery has restored it. Access works unless it is suspended. A node's grants are a special case,
// because suspending them only freezes the node's files. They still count as working if these files
// differ from those of r.Map, the map that revoked the access.
func (s *State) IsInForce(r *Returned) bool {
	return !r.IsSuspended() || (r.Kind == ReturnedGrants && s.Nodes[r.Node].HeldGrants != r.digestKept())
}

// suspendLogins repeats the given revocations, which a cluster recovery has undone. It suspends SSH
// keys and imposes login restrictions. If somebody could log in to all nodes before, at least one
// person must be certain to keep that access. suspendLogins uses the first of these choices that
// ensures this:
//   - exempt nothing;
//   - skip the restrictions, but suspend the keys;
//   - exempt the people who were still listed in the map that made the revocations;
//   - exempt everything.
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
			if isExempt(&r) && d.Admin(r.Name).Scope == nil {
				// Only people without a scope are exempted, because a person with a scope cannot be the
				// last one with access to all nodes.
				r.Exemption = exemptLastKey
			}
			d.Recovered.Returned = append(d.Recovered.Returned, r)
		}

		if !hadLogin || slices.ContainsFunc(d.Admins, d.logsInUnlimited) {
			return
		}
	}
}

// logsInUnlimited reports whether the person can log in to all nodes, and is free of restrictions that
// were imposed again after a cluster recovery. Such a restriction could lock the person out, by leaving
// no usable source network or too little time to log in.
func (d *draft) logsInUnlimited(a Admin) bool {
	return d.LogsIn(&a, d.now) && !slices.ContainsFunc(d.ListSuspended(HolderPerson, a.Name), func(r Returned) bool { return r.isLimit() })
}

// applySuspensions returns the map entry p without its suspended keys, and with the restrictions that
// suspensions impose. ok is false if no key or no source network is left.
func (s *State) applySuspensions(p candmap.Person) (_ candmap.Person, ok bool) {
	for _, r := range s.ListSuspended(HolderPerson, p.Name) {
		switch {
		case r.Kind == ReturnedSSHKey:
			p.SSH = slices.DeleteFunc(slices.Clone(p.SSH), func(k cluster.SSHKey) bool { return sshkeys.Fingerprint(k) == r.Value })
		case r.Kind == ReturnedUntil && isEarlierExpiry(r.Until, p.Until):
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
