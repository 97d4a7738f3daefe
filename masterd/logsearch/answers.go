package logsearch

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/auditsearch"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// SearchEvents returns the newest events in the logs of the given nodes of st that match q, which must have passed
// its Check method. A node that fails is named in a finding. No other search starts until ctx is done.
func (s *Searcher) SearchEvents(ctx context.Context, via Nodes, st *state.State, nodes []*state.Node, q auditsearch.Query) (wire.AuditEvents, error) {
	q = completeQuery(st, q)
	merger := auditsearch.NewMerger(q, describeScope(st, nodes))
	accept := func(n *state.Node, reply []byte) error {
		result, err := rpc.DecodeAuditResult(reply)
		if err == nil {
			merger.Add(n.Name, result)
		}
		return err
	}

	missing, err := s.askAll(ctx, &round{via: via, method: rpc.MethodAuditSearch, request: prepareRequest(st, q), accept: accept}, nodes)
	if err != nil {
		return wire.AuditEvents{}, err
	}

	events, findings := merger.Finish()
	return wire.AuditEvents{Events: events, Findings: append(missing, findings...)}, nil
}

// maxAccess limits the size of the holders of all nodes in one answer; see estimateSize.
const maxAccess = 4 << 20

// ListAccess is like SearchEvents, but returns who could log in as root on the day that begins at the given
// time. A node whose holders do not fit maxAccess any more is named in a finding.
func (s *Searcher) ListAccess(ctx context.Context, via Nodes, st *state.State, nodes []*state.Node, day time.Time) (wire.AuditAccess, error) {
	list := []auditsearch.Access{}
	var omitted []*state.Node
	room := maxAccess
	accept := func(n *state.Node, reply []byte) error {
		access, err := rpc.DecodeAuditAccess(reply)
		if err != nil {
			return err
		}

		access = auditsearch.CleanAccess(n.Name, access)
		if size := estimateSize(access); size <= room {
			room -= size
			list = append(list, access)
		} else {
			omitted = append(omitted, n)
		}
		return nil
	}

	request := rpc.AuditAccessRequest{Day: day}
	findings, err := s.askAll(ctx, &round{via: via, method: rpc.MethodAuditAccess, request: request, accept: accept}, nodes)
	if err != nil {
		return wire.AuditAccess{}, err
	}

	for _, n := range omitted {
		findings = append(findings, describeMissing(n, "", "the answer is full", finding.GiveAdvice("ask for fewer nodes at a time, with --node")))
	}

	slices.SortFunc(list, func(a, b auditsearch.Access) int { return cmp.Compare(a.Node, b.Node) })
	findings = append(findings, describeScope(st, nodes).DescribeAccess(list, day)...)
	return wire.AuditAccess{Nodes: list, Findings: findings.GroupByCause()}, nil
}

// estimateSize returns roughly how many bytes the holders in a take, in memory or as JSON.
func estimateSize(a auditsearch.Access) (size int) {
	const overhead = 32 // for each string
	for _, h := range a.Holders {
		size += 2*overhead + len(h.Name) + 3*overhead*len(h.Periods)
		for _, key := range h.Keys {
			size += overhead + len(key)
		}
		for name, value := range h.Details {
			size += 2*overhead + len(name) + len(value)
		}
	}
	return size
}

// maxReason limits the length of the text of an error, which a node may have supplied.
const maxReason = 200

// describeFailure returns the finding for a node whose call has failed with err.
func describeFailure(n *state.Node, err error) finding.Finding {
	switch cluster.CodeOf(err) {
	case cluster.CodeTooOld:
		return describeMissing(n, "", "the installed release cannot search them",
			finding.GiveAdvice("upgrade rolekey there, or read the files in /var/log/rolekey there"))
	case cluster.CodeBusy:
		return describeMissing(n, "", "noded is busy, probably with an earlier search",
			finding.GiveAdvice("try again; if noded stays busy, check the disk that holds /var/log/rolekey there"))
	}

	detail := safetext.Shorten(strings.TrimPrefix(err.Error(), string(n.Name)+": "), maxReason)
	if n.Flags.Offline {
		detail = "set offline; " + detail
	}
	return describeMissing(n, detail, "noded gave no usable answer",
		finding.RunInCluster("gnt-node info "+safetext.QuoteWord(string(n.Name))).WithCondition("to see the node's state"))
}

// describeMissing returns the finding for a node whose logs are not in the answer.
func describeMissing(n *state.Node, detail, cause string, remedy finding.Remedy) finding.Finding {
	return finding.Finding{
		Code:     finding.AuditNotAsked,
		Severity: finding.Unknown,
		Subjects: finding.AboutNode(n.Name, detail),
		Text:     "the audit logs are left out, because " + cause,
		Remedies: []finding.Remedy{remedy},
	}
}
