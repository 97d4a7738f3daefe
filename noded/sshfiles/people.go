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

// People returns the administrators whose keys open this node now, each with the time at
// which that ends if the node hears nothing more.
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

// FilterPeople makes the files admit only the keys of people that filter keeps.
func (f *Files) FilterPeople(filter func([]sshkeys.Person) []sshkeys.Person) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.quick.Lock()
	defer f.quick.Unlock()
	f.filter = filter
}

// ListPossiblePeople returns the people of the map whom an earlier run may have let in: also those
// whose time is over, and those whose scope this node may have left.
func (f *Files) ListPossiblePeople(m *candmap.Map) []sshkeys.Person {
	if m.IsScopeNode(f.cfg.Node) {
		return sshd.SelectUnexpired(m.ListAllPeople(), time.Time{})
	}
	return sshd.People(m, time.Time{})
}

// ListWorkingKeys returns the keys of People that sshd's configuration accepts.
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

// ListKeysByFile returns, for each file that has the block, the keys of ListWorkingKeys that have an
// unexpired line in it.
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

// listAllowed returns the people whom the map admits, without the filter, and until when their lease lasts.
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

// peopleLease returns until when people's keys are accepted. They have to repair a cluster
// without a master, so a stale map does not shorten this time.
func peopleLease(m *candmap.Map, until, now time.Time, t Trust) time.Time {
	lease := m.PeopleLease()
	return renewLease(lease, lease/10*9, until, now, t, false)
}

// listAdmitted lists the people whose access has not ended. last is the newest time that the
// cluster confirmed: if somebody's access had ended by then, a clock that is set back does not
// give it again.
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
