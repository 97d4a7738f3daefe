package state

import (
	"cmp"
	"encoding/json"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

// LevelOpenFindings is the feature level from which a Coverage and a Result list the open findings.
const LevelOpenFindings = 14

// MaxOpenFindingBytes limits the JSON encoding of an OpenFindings, so that it fits into one raft entry.
const MaxOpenFindingBytes = 128 << 10

// VerifyCheck names a group of verify's checks that need the same evidence, and so are repeated together.
type VerifyCheck string

// The checks of verify. Each comment names the evidence that the check needs.
const (
	CheckCluster        VerifyCheck = "cluster"         // only what the master knows itself, so every run repeats it
	CheckState          VerifyCheck = "state"           // the node's answer
	CheckAddress        VerifyCheck = "address"         // the node's answer about the cluster address
	CheckAuthorizedKeys VerifyCheck = "authorized-keys" // the content of the node's authorized_keys
	CheckMasterd        VerifyCheck = "masterd"         // what the node's masterd says about its keys and files
	CheckCandidate      VerifyCheck = "candidate"       // the same, for keys and files that only a candidate needs
	CheckFiles          VerifyCheck = "files"           // the node's report about its files
	CheckDerivedFiles   VerifyCheck = "derived-files"   // the files that the node has written from the newest map
	CheckMachine        VerifyCheck = "machine"         // the results of the checks that "noded check" also makes
	CheckKeyCopies      VerifyCheck = "key-copies"      // the node's search for private keys
	CheckRootKeys       VerifyCheck = "root-keys"       // the node's list of the key lines that Rolekey did not write
	CheckGossip         VerifyCheck = "gossip"          // the reports of the node and of the peer about gossip
	CheckLock           VerifyCheck = "lock"            // a candidate's answer about its data keys
	CheckTPM            VerifyCheck = "tpm"             // the answer of a candidate's TPM
	CheckServices       VerifyCheck = "services"        // the node's report about its grants
	CheckHooks          VerifyCheck = "hooks"           // the results of the node's hook scripts
	CheckConnection     VerifyCheck = "connection"      // a connection from the node to the peer's masterd
	CheckRefusedCalls   VerifyCheck = "refused-calls"   // unauthorized calls to the node, by the peer or else the master
	CheckOwnSSHD        VerifyCheck = "own-sshd"        // the node's offer of an unknown key, or the peer's, to its own sshd
	CheckLogin          VerifyCheck = "login"           // a login to the node from any candidate
	CheckFailedLogins   VerifyCheck = "failed-logins"   // each of the FailedLogins from or to the node
	CheckUnknownKey     VerifyCheck = "unknown-key"     // the peer's login to the node with an unknown key
	CheckForbiddenLogin VerifyCheck = "forbidden-login" // the peer's login to the node although ssh_reach is none
)

// NeedsFailingLogins reports whether only a run with the option --failing-logins makes the check.
func (c VerifyCheck) NeedsFailingLogins() bool {
	return c == CheckUnknownKey || c == CheckForbiddenLogin
}

// VerifyMember identifies a node until it is removed or added again.
type VerifyMember struct {
	ID          cluster.NodeID `json:"id"`
	Incarnation uint64         `json:"incarnation"`
}

// OpenFinding is an error or warning that no later run of its check has replaced.
type OpenFinding struct {
	Check VerifyCheck `json:"check"`

	// Node is the node on which the check ran. If it is zero, the check must be repeated on all nodes.
	Node VerifyMember `json:"node,omitzero"`

	// Peer is the other node that took part in the check, if any.
	Peer VerifyMember `json:"peer,omitzero"`

	// Key narrows the check to one object, if the finding is about one. It is the fingerprint of an
	// administrator's key for CheckRootKeys, and the name of a grant for CheckServices.
	Key string `json:"key,omitempty"`

	// Partial is true if the check had only a part of its evidence, as in a directory that is too large to
	// be searched. Another partial run then counts as a repetition.
	Partial bool `json:"partial,omitempty"`

	Finding finding.Finding `json:"finding"`
}

// OpenFindings is a list of open findings.
type OpenFindings []OpenFinding

// MeasureJSON returns the size of l's JSON encoding in bytes.
func (l OpenFindings) MeasureJSON() int {
	encoded, _ := json.Marshal(l) // a list that cannot be encoded is refused when it is committed
	return len(encoded)
}

// topic is equal for two entries that report the same problem, though perhaps with different details.
type topic struct {
	check      VerifyCheck
	node, peer VerifyMember
	key, text  string
	code       finding.Code
}

func (e *OpenFinding) findTopic() topic {
	return topic{e.Check, e.Node, e.Peer, e.Key, e.Finding.Text, e.Finding.Code}
}

// OmitRepeated returns the entries of l that found does not report again.
func (l OpenFindings) OmitRepeated(found OpenFindings) OpenFindings {
	isFound := map[topic]bool{}
	for _, e := range found {
		isFound[e.findTopic()] = true
	}
	return slices.DeleteFunc(slices.Clone(l), func(e OpenFinding) bool { return isFound[e.findTopic()] })
}

// MergeOpenFindings returns the entries of found, and those of kept that found does not report again. The result is
// never nil, has at most MaxOpenFindingBytes, and has the canonical encoding that commands require.
func MergeOpenFindings(kept, found OpenFindings) (OpenFindings, error) {
	// Only the decoded list has the canonical encoding, because encoding replaces invalid UTF-8.
	encoded, err := json.Marshal(found)
	if err != nil {
		return nil, err
	}
	var decoded OpenFindings
	if err := json.Unmarshal(encoded, &decoded); err != nil {
		return nil, err
	}

	kept = kept.OmitRepeated(decoded)
	decoded = decoded.limit()
	kept = kept.OmitRepeated(decoded) // the summaries of an earlier run may be repeated, too
	return append(OpenFindings{}, slices.Concat(kept, decoded).limit()...), nil
}

// summaryBytes is the space for the summaries of the entries that do not fit into a list.
const summaryBytes = 32 << 10

// limit returns l if it fits into MaxOpenFindingBytes. Otherwise it keeps the most severe entries that fit, and
// summarizes the others.
func (l OpenFindings) limit() OpenFindings {
	if l.MeasureJSON() <= MaxOpenFindingBytes {
		return l
	}

	l = slices.Clone(l)
	slices.SortStableFunc(l, func(a, b OpenFinding) int { return cmp.Compare(b.Finding.Severity.Rank(), a.Finding.Severity.Rank()) })

	room := MaxOpenFindingBytes - summaryBytes
	fitting := 0
	for ; l[fitting:fitting+1].MeasureJSON() <= room; fitting++ {
		room -= l[fitting : fitting+1].MeasureJSON()
	}
	return append(l[:fitting:fitting], l[fitting:].summarize()...)
}

// summarize groups the findings of each check by cause, and shortens them to fit into summaryBytes. The
// resulting entries have no Node, so they stay until their check has been repeated on all nodes.
func (l OpenFindings) summarize() (summaries OpenFindings) {
	var checks []VerifyCheck
	found := map[VerifyCheck]finding.List{}
	for _, e := range l {
		if found[e.Check] == nil {
			checks = append(checks, e.Check)
		}
		found[e.Check] = append(found[e.Check], e.Finding)
	}

	// Half of the space is left for the other members of the entries.
	for _, check := range checks {
		for _, f := range found[check].Shorten(summaryBytes / 2 / len(checks)) {
			if f.Severity.Rank() >= finding.Warning.Rank() {
				summaries = append(summaries, OpenFinding{Check: check, Finding: f})
			}
		}
	}
	return summaries
}
