package access

import (
	"cmp"
	"maps"

	"rolekey/cluster"
	"rolekey/internal/machinekey"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

const (
	maxClaims = 8   // keys in one reply
	maxStored = 256 // machines and keys in one command, so that it stays well below state.MaxCommand
)

// RootKeys are the default SSH keys of root that a machine has proved to have.
type RootKeys remaining.RootKeys

// SelectUnstored returns some of the machines whose keys the state does not have yet, or nil.
func SelectUnstored(s *state.State, all map[cluster.NodeID]RootKeys) (some map[cluster.NodeID]remaining.RootKeys) {
	room := maxStored
	for id, keys := range all {
		stored := s.Revocations.RootKeys[id]
		isStored := len(stored.Files) >= len(keys.Files) && stored.Complete == keys.Complete // keys are only added
		if isStored || room <= 0 || s.FeatureLevel < remaining.LevelMachines {
			continue
		}
		if _, isRemoved := s.WasRemoved(id); !isRemoved && s.Node(id) == nil {
			continue
		}
		if some == nil {
			some = map[cluster.NodeID]remaining.RootKeys{}
		}
		some[id] = remaining.RootKeys(keys)
		room -= 1 + len(keys.Files)
	}
	return some
}

// AddReply returns the keys together with those that a node proves in a reply. A claim without a valid
// signature adds no key, and makes the result incomplete. The signature of a known key is not verified.
func (r RootKeys) AddReply(id cluster.UUID, node cluster.NodeID, reply rpc.MachineKeysReply) RootKeys {
	isComplete := reply.Problem == "" && len(reply.Keys) <= maxClaims
	out := RootKeys{Files: map[string]string{}, Complete: isComplete}
	maps.Copy(out.Files, r.Files)
	for _, k := range reply.Keys[:min(len(reply.Keys), maxClaims)] {
		switch fingerprint := k.Key.Fingerprint(); {
		case out.hasKey(fingerprint):
		case len(out.Files) == remaining.MaxRootKeys:
			out.Complete = false
		case machinekey.Verify(k.Key, machinekey.FormatClaim(id, node), k.Signature):
			out.Files[fingerprint] = quote(k.File)
		default:
			out.Complete = false
		}
	}
	return out
}

func (r RootKeys) hasKey(fingerprint string) bool {
	_, ok := r.Files[fingerprint]
	return ok
}

// knowsRootKeys reports whether the master has a report of the default keys of a present or removed node.
func (in Input) knowsRootKeys(node cluster.NodeID) bool { return in.RootKeys[node].Complete }

// noteRootKeyGaps notes the members that have lost their role and whose default keys are not known, and
// the nodes that have not reported whether they accept such keys.
func (a *assessment) noteRootKeyGaps(all gaps) {
	if !a.State.Params.SSHSetup {
		return
	}
	wasCandidate := map[cluster.NodeID]bool{}
	for _, k := range a.listLostCertificates() {
		wasCandidate[k.Node] = true
	}

	holders := map[cluster.Name]bool{}
	for _, keys := range a.indexLostKeys() {
		for _, k := range keys {
			holders[k.name] = true
		}
	}

	for _, n := range a.State.SortedNodes() {
		hasLostRole := !n.Flags.MasterCandidate && (wasCandidate[n.UUID] || isOutOfService(n))
		if hasLostRole && !a.knowsRootKeys(n.UUID) {
			reason := cmp.Or(quote(a.RootKeyProblems[n.UUID]), "the node has not proved which keys root has in .ssh")
			all.notePlace(gapRootKeys, gapPlace{node: n.Name, reason: reason})
		}

		isOnlyHolder := len(holders) == 1 && holders[n.Name] && hasLostRole
		if len(holders) > 0 && !isOnlyHolder {
			all.noteRootKeySearch(a.describeMember(n))
		}
	}
}

// noteRootKeySearch notes what a node has left out of the search for the keys of other machines.
func (all gaps) noteRootKeySearch(m *member) {
	r := m.heard.Report
	if r == nil || !m.heard.Answers || m.heard.MissedReport {
		all.noteReport(m, nil)
		return
	}
	all.noteReport(m, r)
	all.noteAccountSearch(m, r)
}
