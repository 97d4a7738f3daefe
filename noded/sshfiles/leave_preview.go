package sshfiles

import (
	"context"
	"slices"

	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// PreviewLeave returns what Leave would return with deleteAdminKeys false, and changes nothing. On a
// machine that is in no cluster, the reply's Kept lists the lines left over from earlier clusters.
func (f *Files) PreviewLeave(ctx context.Context) (rpc.LeaveReply, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	set, err := f.cfg.SSHD.Current(ctx)
	if err != nil {
		return rpc.LeaveReply{}, err
	}

	reply := f.describeOwnKey(ctx, set)
	var kept []sshkeys.PersonLine
	if f.cfg.Cluster.IsZero() {
		kept = f.listPresentPeople(set, true)
	} else if reply.NoOwnKey {
		kept, err = f.currentPeople(set)
	}

	reply.Kept = describeKeys(kept, nil)
	reply.Deleted = describeKeys(f.listPresentPeople(set, false), kept)
	return reply, err
}

// listPresentPeople returns the unexpired lines that this cluster has written for people. If withKept
// is true, it adds the lines left over from earlier clusters. It skips files that cannot be read.
func (f *Files) listPresentPeople(set *sshd.Settings, withKept bool) (lines []sshkeys.PersonLine) {
	for _, path := range f.listFiles(set) {
		text, err := readKeys(path)
		if err != nil {
			continue
		}

		if !f.cfg.Cluster.IsZero() {
			lines = append(lines, f.owner().ListPersonLines(text, f.cfg.SSHD.Zone())...)
		}
		if withKept {
			for _, id := range f.listEarlierClusters(text) {
				lines = append(lines, sshkeys.Owner{Cluster: id}.ListPersonLines(text, f.cfg.SSHD.Zone())...)
			}
		}
	}

	return slices.DeleteFunc(lines, func(l sshkeys.PersonLine) bool { return !l.Until.IsZero() && !l.Until.After(f.cfg.Now()) })
}

// describeKeys returns one entry for each distinct key that is in the first list of lines but not in
// the second.
func describeKeys(lines, except []sshkeys.PersonLine) (keys []rpc.KeptKey) {
	seen := map[string]bool{}
	for _, l := range except {
		seen[l.Key.Fingerprint()] = true
	}
	for _, l := range lines {
		if fingerprint := l.Key.Fingerprint(); !seen[fingerprint] {
			seen[fingerprint] = true
			keys = append(keys, rpc.KeptKey{Name: l.Name, Fingerprint: fingerprint, From: l.From, Until: l.Until})
		}
	}
	return keys
}
