package auditlog

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/auditsearch"
	"rolekey/internal/report/finding"
	"rolekey/internal/slack"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// machine is the machine on which the command runs. The command reads its logs directly if the master
// cannot be asked.
type machine struct {
	name           cluster.Name
	noded, masterd auditsearch.Log
	client         *client.Client
	notice         finding.Finding // says that the answer has only this machine's logs, and why
}

// describeMachine returns this machine. code is that of the failed request to the master. ok is false
// if the machine has no log, as on a workstation.
func describeMachine(ctx context.Context, a *core.App, code cluster.Code) (m machine, ok bool) {
	m.noded = auditsearch.Log{Daemon: "noded", Path: a.Client.Layout.NodedAudit()}
	m.masterd = auditsearch.Log{Daemon: "masterd", Path: a.Client.Layout.MasterdAudit()}
	files, _ := os.ReadDir(a.Client.Layout.LogDir()) // on error, the caller reports the failed request
	isLog := func(f os.DirEntry) bool { return strings.HasPrefix(f.Name(), filepath.Base(m.noded.Path)) }
	if !slices.ContainsFunc(files, isLog) {
		return m, false
	}

	ctx, cancel := slack.WithTimeout(ctx, namesTimeout)
	defer cancel()
	status, _ := a.Client.FetchNodeStatus(ctx) // on error, the status has no names
	host, _ := os.Hostname()
	m.name = cmp.Or(status.Name, cluster.Name(host))
	m.noded.Node, m.masterd.Node = m.name, m.name
	m.notice = explainLocalAnswer(code, status.Master)
	m.client = a.Client
	return m, true
}

// completeLogs has the daemons write the events that wait in them, and returns gaps for those that are still missing.
// If noded does not answer, only the journal has the latest logins.
func (m machine) completeLogs(ctx context.Context) []auditsearch.Gap {
	ctx, cancel := slack.WithTimeout(ctx, completeTimeout)
	defer cancel()
	noded := m.client.NewNodedClient()
	defer noded.Close()

	var reply rpc.AuditCompleteReply
	if err := noded.Do(ctx, http.MethodPost, rpc.LocalAuditComplete, struct{}{}, &reply); err != nil {
		return []auditsearch.Gap{{Kind: auditsearch.JournalUnread, Daemon: "noded"}}
	}
	return reply.Gaps
}

// completeTimeout is longer than the time that a working noded takes to give up on its logs.
const completeTimeout = 35 * time.Second

// explainLocalAnswer returns the finding for an answer from this machine's logs. code is that of the
// failed request. master is the master according to noded, or empty.
func explainLocalAnswer(code cluster.Code, master cluster.Name) finding.Finding {
	reason := "its masterd does not answer"
	advice := "for other nodes, run the command on each of them, or on the master if there is one"
	switch code {
	case cluster.CodeLocked:
		reason = "its masterd is locked"
	case cluster.CodeNoQuorum:
		reason = "it finds no master"
	case cluster.CodeNoMap:
		reason = "it is in no cluster"
		advice = "to search a cluster, add --via HOST with the name of any node"
	case cluster.CodeNotMaster:
		reason = "it is not the master"
		advice = fmt.Sprintf("to search all nodes, run the command on %s; on a master candidate, you can add --on-master", cmp.Or(master, "the master"))
	}

	return finding.Finding{
		Code:     finding.AuditLocal,
		Severity: finding.Unknown,
		Text:     "only this machine's logs were read, because " + reason,
		Remedies: []finding.Remedy{finding.GiveAdvice(advice)},
	}
}

// isSelectedBy reports whether the values of --node include this machine, by its full or its short name.
func (m machine) isSelectedBy(nodes []string) bool {
	isOwn := func(ref string) bool { return strings.HasPrefix(string(m.name)+".", core.NormalizeName(ref)+".") }
	return len(nodes) == 0 || slices.ContainsFunc(nodes, isOwn)
}

// searchEvents answers q from this machine's logs.
func (m machine) searchEvents(ctx context.Context, q auditsearch.Query) (wire.AuditEvents, error) {
	waiting := m.completeLogs(ctx)
	result, err := auditsearch.Search(ctx, []auditsearch.Log{m.noded, m.masterd}, q)
	if err != nil {
		return wire.AuditEvents{}, err
	}

	result.Gaps = append(result.Gaps, waiting...)
	merger := auditsearch.NewMerger(q, auditsearch.Scope{})
	merger.Add(m.name, result)
	events, findings := merger.Finish()
	return wire.AuditEvents{Events: events, Findings: append(finding.List{m.notice}, findings...)}, nil
}

// listAccess says who could log in to this machine on the day in UTC that begins at the given time.
func (m machine) listAccess(ctx context.Context, day, now time.Time) (wire.AuditAccess, error) {
	if day.After(now) {
		return wire.AuditAccess{}, console.UsageErrorf("--on %s: the day has not begun in UTC", day.Format(time.DateOnly))
	}

	isUnrelated := func(g auditsearch.Gap) bool { return g.Kind != auditsearch.Unwritable || g.Daemon != m.noded.Daemon }
	waiting := slices.DeleteFunc(m.completeLogs(ctx), isUnrelated)
	access, err := auditsearch.ListAccess(ctx, m.noded, day)
	if err != nil {
		return wire.AuditAccess{}, err
	}

	access.Gaps = append(access.Gaps, waiting...)
	answers := []auditsearch.Access{auditsearch.CleanAccess(m.name, access)}
	findings := auditsearch.Scope{}.DescribeAccess(answers, day).GroupByCause()
	return wire.AuditAccess{Nodes: answers, Findings: append(finding.List{m.notice}, findings...)}, nil
}
