package access

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// receipt counts how many nodes have enforced the revocation of people's SSH keys. The counts are shown
// to the user. A node that is counted in the field "removed" may also be counted in either "refusing"
// or "accepting". No other node is counted in these two fields.
type receipt struct {
	nodes     int // nodes on which at least one of the keys was authorized
	removed   int // nodes that enforce the revocation
	refusing  int // nodes whose sshd has refused all the keys
	accepting int // nodes whose sshd has accepted at least one of the keys
	ended     int // SSH sessions that the nodes have terminated
}

// maxEnded caps the number of terminated sessions that one node can report for one key.
const maxEnded = 10000

func (r *receipt) countNode(m *member, keys []*state.RevokedKey) {
	r.nodes++
	if slices.ContainsFunc(keys, func(k *state.RevokedKey) bool { return !m.hasEnforced(k) }) {
		return
	}
	r.removed++

	report := m.heard.Report
	isUnreported := func(k *state.RevokedKey) bool { return !m.reported.Covers(k) }
	hasSearched := report != nil && report.Search != nil && !slices.ContainsFunc(keys, isUnreported)
	isOfEarlierCommand := !m.heard.Answers || m.heard.MissedReport
	if !hasSearched || isOfEarlierCommand {
		return
	}

	refuses, accepts := true, false
	for _, k := range keys {
		var answer rpc.KeyOffer
		isOfKey := func(o rpc.KeyOffer) bool { return o.Key == k.Fingerprint }
		if i := slices.IndexFunc(report.Search.Offers, isOfKey); i >= 0 {
			answer = report.Search.Offers[i]
		}
		refuses = refuses && answer.Refused
		accepts = accepts || answer.AcceptedBy != ""
		r.ended += min(max(report.Logins.Ended[k.Fingerprint], 0), maxEnded)
	}

	if accepts {
		r.accepting++
	} else if refuses {
		r.refusing++
	}
}

// String returns a text such as "5 of 5 nodes: key removed, sshd refuses it, 2 sessions ended".
func (r receipt) String() string {
	parts := []string{fmt.Sprintf("%d of %d nodes: key removed", r.removed, r.nodes)}
	addPart := func(count int, text string) {
		isUnanimous := count > 0 && count == r.removed
		if isUnanimous {
			parts = append(parts, text)
		} else if count > 0 {
			parts = append(parts, fmt.Sprintf("%s on %d", text, count))
		}
	}

	addPart(r.refusing, "sshd refuses it")
	addPart(r.accepting, "sshd accepts it")
	addPart(r.removed-r.refusing-r.accepting, "sshd not asked")
	return strings.Join(parts, ", ") + formatEnded(r.ended)
}

// countNode adds node m to the counts of nodes that refuse or accept a former candidate's revoked
// credentials.
//
// noded tests a key by offering it to the local sshd. For a candidate's key, a refusal in this test
// proves little: the key is authorized with a from= option, so sshd refuses the local test even before
// the revocation. So m is counted as refusing the key only if, in addition, the key is absent from m's
// key files.
func (p *prover) countNode(m *member) {
	p.others++
	refusesCertificate := p.wasCandidate() && m.hasEnforced(p.former.certificate)
	if !refusesCertificate {
		return
	}
	p.refuseCertificate++

	r := p.findReport(m)
	if r == nil {
		return
	}

	p.ended += min(max(r.Logins.Ended[p.Loss.Node.String()], 0), maxEnded)
	for _, k := range p.revoked {
		p.ended += min(max(r.Logins.Ended[k.Fingerprint], 0), maxEnded)
	}

	mayLogIn := func(f accessPath) bool {
		isKeyForRoot := f.credential == remaining.SSHKey && f.reason != remaining.OtherAccount
		return isKeyForRoot && slices.Contains(p.revoked, f.record)
	}
	isChecked := len(r.RootKeys.Problems) == 0 && !r.lacksAnswer(p.hasKey)
	isSeen := func(f accessPath) bool { return mayLogIn(f) && f.reason != remaining.Unknown }
	switch {
	case slices.ContainsFunc(m.accessPaths, isSeen):
		p.acceptKey++
	case isChecked && !slices.ContainsFunc(m.accessPaths, mayLogIn):
		p.refuseKey++
	}
}

// formatReceipt returns a text such as "3 of 3 nodes refuse its certificate and SSH key".
func (p *prover) formatReceipt() string {
	text := fmt.Sprintf("%d of %d nodes refuse its certificate", p.refuseCertificate, p.others)

	hasLostAllKeys := len(p.revoked) > 0 && len(p.revoked) >= len(p.Proof.keys)
	switch unchecked := p.refuseCertificate - p.refuseKey - p.acceptKey; {
	case !hasLostAllKeys || p.refuseCertificate == 0:
		// Do not mention the SSH key: the node had none, one of its keys is still in use, or no node
		// has confirmed the revocation.
	case p.refuseKey == p.refuseCertificate:
		text += " and SSH key"
	case unchecked == 0:
		text += fmt.Sprintf(", and %d its SSH key", p.refuseKey)
	case p.refuseKey == 0:
		text += fmt.Sprintf(" (its SSH key was not checked on %d)", unchecked)
	default:
		text += fmt.Sprintf(", and %d its SSH key (not checked on %d)", p.refuseKey, unchecked)
	}
	return text + formatEnded(p.ended)
}

// formatEnded returns a suffix such as ", 2 sessions ended", or "" if sessions is 0.
func formatEnded(sessions int) string {
	switch sessions {
	case 0:
		return ""
	case 1:
		return ", 1 session ended"
	}
	return fmt.Sprintf(", %d sessions ended", sessions)
}
