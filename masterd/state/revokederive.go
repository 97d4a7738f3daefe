package state

import (
	"encoding/json"
	"maps"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
)

// deriveRevocations reconstructs the record from what a state below LevelVerbatim keeps. Where
// the time of a revocation is not known, it assumes the latest possible one.
func (s *State) deriveRevocations() (r Revocations) {
	var chain []*candmap.Map
	for _, e := range s.Chain {
		if m, err := candmap.DecodeMap(e.Payload); err == nil { // the chain was checked
			chain = append(chain, m)
		}
	}
	if len(chain) == 0 {
		return r
	}

	prev := *chain[0]
	prev.People = nil // so that the ends of the first map's people are scheduled
	for _, m := range chain {
		r.followMap(&prev, m, s.Params.SSH().Authorize, s.Params.SSH().Authorize, memberPlaces{}, s.FeatureLevel)
		prev = *m
	}

	changes := s.listAdminJobs()
	r.deriveJobKeys(s, changes, chain)
	r.deriveMachines(s, chain)
	r.deriveGrants(s)

	if s.Lock.Generation > 1 { // the first generation replaces none
		r.deriveRecipients(s, changes)
	}
	if s.Lock.Generation > 0 {
		r.deriveDisks(s, chain)
	}
	return r
}

// adminJob is an operation that changed the access of a person, or may still do so.
type adminJob struct {
	Name   string `json:"name"`
	New    bool   `json:"new"`
	Remove bool   `json:"remove"`
	DryRun bool   `json:"dry_run"`

	job     *Job
	results [][2]string
}

// listAdminJobs returns the operations on people that have committed their change.
func (s *State) listAdminJobs() (list []adminJob) {
	for _, id := range slices.Sorted(maps.Keys(s.Jobs)) {
		j := s.Jobs[id]
		for i, raw := range j.Ops {
			op := adminJob{job: j}
			if opcode.ID(raw) != opcode.ClusterAdmin || json.Unmarshal(raw, &op) != nil || op.DryRun {
				continue
			}
			op.results = readResults(j, i)
			if len(op.results) > 0 {
				list = append(list, op)
			}
		}
	}
	return list
}

// readResults returns what an operation has changed. A running job has that in its data.
func readResults(j *Job, op int) [][2]string {
	var data struct {
		Results [][2]string `json:"results"`
	}
	if j.OpStatus[op] == JobRunning {
		_ = json.Unmarshal(j.Data, &data) // other data has no results
	} else {
		_ = json.Unmarshal(j.OpResult[op], &data.Results) // nor has an error
	}
	return data.Results
}

func (j *adminJob) listResults(name string) (values []string) {
	for _, r := range j.results {
		if r[0] == name {
			values = append(values, r[1])
		}
	}
	return values
}

// deriveJobKeys adds the keys that jobs name and that no map of the chain lists. The map
// that revoked them is at the latest the first of those that the chain has without a gap.
func (r *Revocations) deriveJobKeys(s *State, changes []adminJob, chain []*candmap.Map) {
	first := len(chain) - 1
	for first > 0 && chain[first-1].Version+1 == chain[first].Version {
		first--
	}
	_, known := listKeys(s.headMap, nil)
	for i := range r.Keys {
		known[r.Keys[i].Fingerprint] = &r.Keys[i]
	}
	expiry := computeExpiry(chain[first], chain[first].Issued, s.Params.SSH().Authorize)
	for _, j := range slices.Backward(changes) {
		for _, f := range slices.Concat(j.listResults("ssh_key_removed"), j.listResults("ssh_key_added")) {
			if known[f] == nil {
				known[f] = &listedKey{Holder: describePerson(j.Name), Credential: remaining.SSHKey, Fingerprint: f}
				r.Keys = append(slices.Clip(r.Keys), revokeKey(*known[f], chain[first], expiry))
			}
		}
	}
}

// deriveMachines adds the removed machines whose keys had not expired when the newest map was made.
func (r *Revocations) deriveMachines(s *State, chain []*candmap.Map) {
	for _, t := range s.Removed {
		i := slices.IndexFunc(chain, func(m *candmap.Map) bool { return !m.Issued.Before(t.Removed) })
		if n := s.NodeByName(t.Name); i < 0 || s.Nodes[t.UUID] != nil || (n != nil && n.CTime.After(t.Removed)) {
			continue
		}
		m := RemovedMachine{Node: t.UUID, Name: t.Name, Version: chain[i].At(), Expiry: computeExpiry(chain[i], t.Removed, s.Params.SSH().Authorize)}
		if m.Expiry.People.After(s.headMap.Issued) {
			r.addMachine(m, chain[i], nil, t.Removed, s.FeatureLevel)
		}
	}
}

// deriveGrants adds one record for each authority with revoked certificates. Their serial numbers
// do not tell whose they were.
func (r *Revocations) deriveGrants(s *State) {
	if s.Grants == nil {
		return
	}
	for _, a := range s.Grants.Authorities {
		if len(a.Revoked) > 0 {
			last := slices.MaxFunc(a.Revoked, func(x, y Revoked) int { return x.Until.Compare(y.Until) })
			holder := remaining.Holder{Kind: remaining.Authority, Name: a.Name}
			r.Grants = append(r.Grants, LostGrant{Holder: holder, Expires: last.Until, Roots: s.Grants.listIssuingRoots(a.Name)})
		}
	}
}

// deriveRecipients adds the people who may have lost a recipient key: those of whom a job says
// so, and removed ones without a job. If there is nobody, the key was the cluster's.
func (r *Revocations) deriveRecipients(s *State, changes []adminJob) {
	found, removed := map[string]RevokedRecipient{}, map[string]bool{}
	for _, j := range changes {
		removed[j.Name] = removed[j.Name] || j.Remove
		if len(j.listResults("recipient")) > 0 && !j.New {
			found[j.Name] = RevokedRecipient{Holder: describePerson(j.Name), Time: j.job.Received}
		}
	}
	for _, k := range r.Keys {
		if k.Holder.Kind == remaining.Person && !removed[k.Holder.Name] && s.Admin(k.Holder.Name) == nil {
			found[k.Holder.Name] = RevokedRecipient{Holder: k.Holder, Version: k.Version, Time: k.Time}
		}
	}
	if len(found) == 0 {
		found[SharedRecipient] = RevokedRecipient{Holder: remaining.UnlockKey, Time: s.Cluster.Created}
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		k := found[name]
		k.Generation = s.Lock.Generation
		r.Recipients = append(r.Recipients, k)
	}
}

// deriveDisks adds the members that are or were candidates. None has confirmed anything.
func (r *Revocations) deriveDisks(s *State, chain []*candmap.Map) {
	left := map[cluster.NodeID]cluster.Version{}
	for i, m := range chain[:len(chain)-1] {
		for _, c := range m.Candidates {
			left[c.UUID] = chain[i+1].At()
		}
	}
	for _, n := range s.SortedNodes() {
		version, was := left[n.UUID]
		switch {
		case n.listed():
			r.Disks = append(r.Disks, Disk{Node: n.UUID, Name: n.Name})
		case was:
			r.Disks = append(r.Disks, Disk{Node: n.UUID, Name: n.Name, Left: version})
		case n.WasCandidate:
			r.Disks = append(r.Disks, Disk{Node: n.UUID, Name: n.Name, Left: chain[0].At()})
		}
	}
}
