package lastverify

import (
	"cmp"
	"encoding/json"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/finding"
)

// LevelOpen is the feature level from which a Coverage and a Result list the open findings.
const LevelOpen = 14

// MaxOpenBytes limits the JSON encoding of an OpenList, so that it fits into one raft entry.
const MaxOpenBytes = 128 << 10

// Check names a group of verify's checks that need the same evidence, and so are repeated together.
type Check string

// The checks of verify. Each comment names the evidence that the check needs.
const (
	CheckCluster        Check = "cluster"         // only what the master knows itself, so every run repeats it
	CheckState          Check = "state"           // the node's answer
	CheckAddress        Check = "address"         // the node's answer about the cluster address
	CheckAuthorizedKeys Check = "authorized-keys" // the content of the node's authorized_keys
	CheckMasterd        Check = "masterd"         // what the node's masterd says about its keys and files
	CheckCandidate      Check = "candidate"       // the same, for keys and files that only a candidate needs
	CheckFiles          Check = "files"           // the node's report about its files
	CheckDerivedFiles   Check = "derived-files"   // the files that the node has written from the newest map
	CheckMachine        Check = "machine"         // the results of the checks that "noded check" also makes
	CheckKeyCopies      Check = "key-copies"      // the node's search for private keys
	CheckRootKeys       Check = "root-keys"       // the node's list of the key lines that Rolekey did not write
	CheckGossip         Check = "gossip"          // the reports of the node and of the peer about gossip
	CheckLock           Check = "lock"            // a candidate's answer about its data keys
	CheckTPM            Check = "tpm"             // the answer of a candidate's TPM
	CheckServices       Check = "services"        // the node's report about its grants
	CheckHooks          Check = "hooks"           // the results of the node's hook scripts
	CheckConnection     Check = "connection"      // a connection from the node to the peer's masterd
	CheckRefusedCalls   Check = "refused-calls"   // unauthorized calls to the node, by the peer or else the master
	CheckOwnSSHD        Check = "own-sshd"        // the node's offer of an unknown key, or the peer's, to its own sshd
	CheckLogin          Check = "login"           // a login to the node from any candidate
	CheckFailedLogins   Check = "failed-logins"   // each of the FailedLogins from or to the node
	CheckUnknownKey     Check = "unknown-key"     // the peer's login to the node with an unknown key
	CheckForbiddenLogin Check = "forbidden-login" // the peer's login to the node although ssh_reach is none
)

// NeedsFailingLogins reports whether only a run with the option --failing-logins makes the check.
func (c Check) NeedsFailingLogins() bool { return c == CheckUnknownKey || c == CheckForbiddenLogin }

// Member identifies a node until it is removed or added again.
type Member struct {
	ID          cluster.NodeID `json:"id"`
	Incarnation uint64         `json:"incarnation"`
}

// Open is an error or warning that no later run of its check has replaced.
type Open struct {
	Check Check `json:"check"`

	// Node is the node on which the check ran. If it is zero, the check must be repeated on all nodes.
	Node Member `json:"node,omitzero"`

	// Peer is the other node that took part in the check, if any.
	Peer Member `json:"peer,omitzero"`

	// Key narrows the check to one object, if the finding is about one. It is the fingerprint of an
	// administrator's key for CheckRootKeys, and the name of a grant for CheckServices.
	Key string `json:"key,omitempty"`

	// Partial is true if the check had only a part of its evidence, as in a directory that is too large to
	// be searched. Another partial run then counts as a repetition.
	Partial bool `json:"partial,omitempty"`

	Finding finding.Finding `json:"finding"`
}

// OpenList is a list of open findings.
type OpenList []Open

// MeasureJSON returns the size of l's JSON encoding in bytes.
func (l OpenList) MeasureJSON() int {
	encoded, _ := json.Marshal(l) // a list that cannot be encoded is refused when it is committed
	return len(encoded)
}

// topic is equal for two entries that report the same problem, though perhaps with different details.
type topic struct {
	check      Check
	node, peer Member
	key, text  string
	code       finding.Code
}

func (e *Open) findTopic() topic {
	return topic{e.Check, e.Node, e.Peer, e.Key, e.Finding.Text, e.Finding.Code}
}

// OmitRepeated returns the entries of l that found does not report again.
func (l OpenList) OmitRepeated(found OpenList) OpenList {
	isFound := map[topic]bool{}
	for _, e := range found {
		isFound[e.findTopic()] = true
	}
	return slices.DeleteFunc(slices.Clone(l), func(e Open) bool { return isFound[e.findTopic()] })
}

// Merge returns the entries of found, and those of kept that found does not report again. The result is
// never nil, has at most MaxOpenBytes, and has the canonical encoding that commands require.
func Merge(kept, found OpenList) (OpenList, error) {
	// Only the decoded list has the canonical encoding, because encoding replaces invalid UTF-8.
	encoded, err := json.Marshal(found)
	if err != nil {
		return nil, err
	}
	var decoded OpenList
	if err := json.Unmarshal(encoded, &decoded); err != nil {
		return nil, err
	}

	kept = kept.OmitRepeated(decoded)
	decoded = decoded.limit()
	kept = kept.OmitRepeated(decoded) // the summaries of an earlier run may be repeated, too
	return append(OpenList{}, slices.Concat(kept, decoded).limit()...), nil
}

// summaryBytes is the space for the summaries of the entries that do not fit into a list.
const summaryBytes = 32 << 10

// limit returns l if it fits into MaxOpenBytes. Otherwise it keeps the most severe entries that fit, and
// summarizes the others.
func (l OpenList) limit() OpenList {
	if l.MeasureJSON() <= MaxOpenBytes {
		return l
	}

	l = slices.Clone(l)
	slices.SortStableFunc(l, func(a, b Open) int { return cmp.Compare(b.Finding.Severity.Rank(), a.Finding.Severity.Rank()) })

	room := MaxOpenBytes - summaryBytes
	fitting := 0
	for ; l[fitting:fitting+1].MeasureJSON() <= room; fitting++ {
		room -= l[fitting : fitting+1].MeasureJSON()
	}
	return append(l[:fitting:fitting], l[fitting:].summarize()...)
}

// summarize groups the findings of each check by cause, and shortens them to fit into summaryBytes. The
// resulting entries have no Node, so they stay until their check has been repeated on all nodes.
func (l OpenList) summarize() (summaries OpenList) {
	var checks []Check
	found := map[Check]finding.List{}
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
				summaries = append(summaries, Open{Check: check, Finding: f})
			}
		}
	}
	return summaries
}
