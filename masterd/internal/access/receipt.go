package access

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// receipt counts nodes, except for ended.
type receipt struct{ nodes, removed, refusing, accepting, ended int }

// maxEnded limits what one node can add to that number for one key.
const maxEnded = 10000

func (r *receipt) countNode(m *member, keys []*state.RevokedKey) {
	r.nodes++
	if slices.ContainsFunc(keys, func(k *state.RevokedKey) bool { return !m.hasEnforced(k) }) {
		return
	}
	r.removed++
	report := m.heard.Report
	if report == nil || report.Search == nil || slices.ContainsFunc(keys, func(k *state.RevokedKey) bool { return !m.reported.Covers(k) }) {
		return
	}
	refuses, accepts := true, false
	for _, k := range keys {
		var answer rpc.KeyOffer
		if i := slices.IndexFunc(report.Search.Offers, func(o rpc.KeyOffer) bool { return o.Key == k.Fingerprint }); i >= 0 {
			answer = report.Search.Offers[i]
		}
		refuses, accepts = refuses && answer.Refused, accepts || answer.AcceptedBy != ""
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
		if count > 0 && count == r.removed {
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

// countNode adds a node to the receipt. Nodes' lines have from=, so sshd refuses every probe. That a
// node refuses a key therefore rests on the files that sshd reads, and on an answer that is no acceptance.
func (p *prover) countNode(m *member) {
	p.others++
	if p.former.certificate == nil || !m.hasEnforced(p.former.certificate) {
		return
	}
	p.refuseCertificate++
	r := p.findReport(m)
	if r == nil {
		return
	}
	for _, k := range p.revoked {
		p.ended += min(max(r.Logins.Ended[k.Fingerprint], 0), maxEnded)
	}
	mayLogIn := func(f exposure) bool {
		return f.credential == remaining.SSHKey && f.reason != remaining.OtherAccount && slices.Contains(p.revoked, f.record)
	}
	if len(r.RootKeys.Problems) == 0 && !r.lacksAnswer(p.hasKey) && !slices.ContainsFunc(m.exposures, mayLogIn) {
		p.refuseKey++
	}
}

// formatReceipt returns a text such as "3 of 3 nodes refuse its certificate and SSH key".
func (p *prover) formatReceipt() string {
	text := fmt.Sprintf("%d of %d nodes refuse its certificate", p.refuseCertificate, p.others)
	switch {
	case len(p.revoked) == 0 || len(p.revoked) < len(p.Proof.keys): // it had no key, or one is still in use
	case p.refuseKey == p.refuseCertificate:
		text += " and SSH key"
	default:
		text += fmt.Sprintf(", and %d its SSH key", p.refuseKey)
	}
	return text + formatEnded(p.ended)
}

// formatEnded returns the last part of a receipt.
func formatEnded(sessions int) string {
	switch sessions {
	case 0:
		return ""
	case 1:
		return ", 1 session ended"
	}
	return fmt.Sprintf(", %d sessions ended", sessions)
}
