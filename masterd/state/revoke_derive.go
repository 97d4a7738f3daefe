package state

import (
	"encoding/json"
	"maps"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
)

// deriveRevocations reconstructs the record of revocations from maps, jobs and tombstones, for a state
// below feature level LevelVerbatim, which does not store it. Where the time of a revocation is
// unknown, it assumes the latest possible time.
func (s *State) deriveRevocations() (r Revocations) {
	var chain []*candmap.Map
	for _, e := range s.Chain {
		if m, err := candmap.DecodeMap(e.Payload); err == nil { // cannot fail: the chain has been validated
			chain = append(chain, m)
		}
	}
	if len(chain) == 0 {
		return r
	}

	prev := *chain[0]
	// Make the people of the first map look newly added, so that followMap records their expiry dates.
	prev.People = nil
	for _, m := range chain {
		r.followMap(&prev, m, s.Params.SSH().Authorize, s.Params.SSH().Authorize, memberPlaces{}, s.FeatureLevel)
		prev = *m
	}

	changes := s.listAdminJobs()
	r.deriveJobKeys(s, changes, chain)
	r.deriveMachines(s, chain)
	r.deriveGrants(s)

	if s.Lock.Generation > 1 {
		// Generation 1 only means that autolock was turned on. Later generations may result from a
		// removed recipient key.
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

// listAdminJobs returns the operations in the stored jobs that have committed a change to a person's
// access.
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

// readResults returns the changes made by the operation at index op of j, as pairs of a name and a
// value. While the operation is running, they are in j.Data instead of j.OpResult.
func readResults(j *Job, op int) [][2]string {
	var data struct {
		Results [][2]string `json:"results"`
	}
	if j.OpStatus[op] == JobRunning {
		_ = json.Unmarshal(j.Data, &data) // data in any other format contains no results
	} else {
		_ = json.Unmarshal(j.OpResult[op], &data.Results) // fails for an error result, which lists no changes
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

// deriveJobKeys adds revocation records for SSH keys that are known only from the results of the given
// jobs. None of the stored maps lists such a key, so it is unknown which map revoked the key. The
// latest possible map is assumed. That is the first stored map after the last gap in the version
// numbers.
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

// deriveGrants adds one LostGrant for each service CA that has revoked certificates. The CA is recorded
// as the holder, because the serial numbers do not show which node had the certificates.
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

// deriveRecipients adds a record for each person whose recipient key may have been revoked. There are
// two cases:
//   - one of the given jobs reports a change of the person's recipient key;
//   - the person was removed, and the job of the removal is not stored.
//
// If there is no such person, deriveRecipients assumes that the cluster's unlock key was replaced.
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

// deriveDisks adds a Disk for each node that is or was a candidate. It assumes that no node has
// confirmed locking or erasing its disk.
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
