package sshfiles

import (
	"context"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// People returns the administrators who may currently log in to this node. Each entry's Until is when
// the access expires if the node receives no further confirmation of the map.
func (f *Files) People(v *candmap.View, t Trust) []sshkeys.Person {
	f.quick.Lock()
	defer f.quick.Unlock()
	list, _ := f.listAllowed(v, t)
	return f.applyFilter(list)
}

func (f *Files) applyFilter(list []sshkeys.Person) []sshkeys.Person {
	if f.filter == nil {
		return list
	}
	return f.filter(list)
}

// FilterPeople sets a filter for the people in the map. Only the keys that filter returns are
// authorized.
func (f *Files) FilterPeople(filter func([]sshkeys.Person) []sshkeys.Person) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.quick.Lock()
	defer f.quick.Unlock()
	f.filter = filter
}

// ListPossiblePeople returns the people in m whom an earlier run of noded may have let in. That
// includes people whose access has expired, and people whose scope may once have included this node.
func (f *Files) ListPossiblePeople(m *candmap.Map) []sshkeys.Person {
	if m.IsScopeNode(f.cfg.Node) {
		return sshd.SelectUnexpired(m.ListAllPeople(), time.Time{})
	}
	return sshd.People(m, time.Time{})
}

// ListWorkingKeys returns the keys of the administrators who may currently log in (see People), leaving
// out keys that sshd would refuse.
func (f *Files) ListWorkingKeys(v *candmap.View, t Trust) (keys []cluster.SSHKey) {
	for _, p := range f.People(v, t) {
		for _, k := range p.Keys {
			if f.isAccepted(k) && f.cfg.SSHD.KnowsOptions(p.Options.Find(k)) {
				keys = append(keys, k)
			}
		}
	}
	return keys
}

// ListKeysByFile returns one list for each key file that holds the cluster's block. Each list has the
// keys from ListWorkingKeys that have an unexpired line in that file.
func (f *Files) ListKeysByFile(ctx context.Context, v *candmap.View, t Trust) (lists [][]cluster.SSHKey, err error) {
	working := f.ListWorkingKeys(v, t)
	set, err := f.recallSettings(ctx)
	if err != nil {
		return nil, err
	}

	for _, path := range f.listHolders(set) {
		lines, err := f.readLimits(path)
		if err != nil {
			return nil, err
		}

		lists = append(lists, slices.DeleteFunc(slices.Clone(working), func(k cluster.SSHKey) bool {
			l, ok := lines[sshkeys.Fingerprint(k)]
			return !ok || (!l.Until.IsZero() && !f.cfg.Now().Before(l.Until))
		}))
	}
	return lists, nil
}

// listAllowed returns the people whom the map admits to this node, before f.filter is applied, and the
// time at which the lease on their keys expires.
func (f *Files) listAllowed(v *candmap.View, t Trust) ([]sshkeys.Person, time.Time) {
	if v.Map == nil {
		return nil, time.Time{}
	}
	listed := v.Map.ListPeopleOn(f.cfg.Node)
	if len(listed) == 0 {
		return nil, time.Time{}
	}
	now := f.cfg.Now()
	lease := peopleLease(v.Map.Map, f.keys.lease, now, f.dateByOwnClock(t))
	return listAdmitted(listed, lease, now, t.Last), lease
}

// peopleLease returns the expiry time for people's keys. The argument "until" is their current expiry
// time. A stale map does not shorten this time, because people must be able to log in to repair a
// cluster that has no master.
func peopleLease(m *candmap.Map, until, now time.Time, t Trust) time.Time {
	lease := m.PeopleLease()
	return renewLease(lease, lease/10*9, until, now, t, false)
}

// listAdmitted returns the people whose access has not expired. It caps each expiry time at the end of
// the lease.
//
// The parameter last is the latest time at which the cluster confirmed the map. Access that had
// expired by then stays expired, even if the local clock is set back.
func listAdmitted(people []candmap.Person, lease, now, last time.Time) []sshkeys.Person {
	ended := now
	if last.After(now) {
		ended = last
	}
	list := sshd.SelectUnexpired(people, ended)
	for i := range list {
		if p := &list[i]; p.Until.IsZero() || p.Until.After(lease) {
			p.Until = lease
		}
		list[i].Until = list[i].Until.Truncate(time.Second)
	}
	return slices.DeleteFunc(list, func(p sshkeys.Person) bool { return !now.Before(p.Until) })
}
