package auditsearch

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

// The daemons that have a log.
const (
	noded   = "noded"
	masterd = "masterd"
)

func isDaemon(name string) bool { return name == noded || name == masterd }

// gapTexts has the text of the finding for each kind of gap.
var gapTexts = map[GapKind]string{
	StartsLate:     "the log starts later than the period",
	LinesLost:      "lines were lost because the log could not be written",
	LinesLeftOut:   "the rate limit kept refused calls out of the log",
	LinesDamaged:   "damaged lines were skipped",
	FilesMissing:   "files of the log are missing",
	Unreadable:     "files of the log could not be read",
	NoList:         "for a part of the day, the log has no complete list of keys",
	OutsideCluster: "for a part of the day, the machine was in no cluster",
	OtherSources:   "sshd had sources of keys that noded cannot read",
	ClockSetBack:   "the clock was set back, so some of the access may belong to another day",
	TooMany:        "the log names more keys than can be listed",
}

// gapList has at most one gap for each kind and daemon.
type gapList []Gap

// add adds g, or adds its count to the gap that has the same kind and daemon.
func (l *gapList) add(g Gap) {
	const maxCount = 1 << 52 // prevents an overflow, and is exact in every JSON parser

	i := slices.IndexFunc(*l, func(h Gap) bool { return h.Kind == g.Kind && h.Daemon == g.Daemon })
	if i < 0 {
		i = len(*l)
		*l = append(*l, Gap{Kind: g.Kind, Daemon: g.Daemon, Time: g.Time})
	}
	(*l)[i].Count = min((*l)[i].Count+min(max(g.Count, 0), maxCount), maxCount)
}

// cleanGaps returns a bounded and valid form of the gaps that a node has sent. A gap that this release does
// not understand becomes Unreadable, so that the answer does not appear complete.
func cleanGaps(gaps []Gap) (clean gapList) {
	for _, g := range gaps {
		if gapTexts[g.Kind] == "" || !isDaemon(g.Daemon) {
			g = Gap{Kind: Unreadable, Daemon: noded}
		}
		if g.Time = g.Time.UTC(); !isPlausible(g.Time) {
			g.Time = time.Time{}
		}
		clean.add(g)
	}
	return clean
}

// DescribeGaps returns one finding for each kind of gap in the logs of a node. Only the finding for
// Unreadable is not advisory. Use finding.List.GroupByCause to combine the findings of several nodes.
func DescribeGaps(node cluster.Name, gaps []Gap) (findings finding.List) {
	var kinds []GapKind
	details := map[GapKind][]string{}
	for _, g := range cleanGaps(gaps) {
		if !slices.Contains(kinds, g.Kind) {
			kinds = append(kinds, g.Kind)
		}

		switch {
		case !g.Time.IsZero():
			details[g.Kind] = append(details[g.Kind], g.Daemon+" at "+formatTime(g.Time))
		case g.Count > 0:
			details[g.Kind] = append(details[g.Kind], fmt.Sprintf("%d of %s", g.Count, g.Daemon))
		}
	}

	for _, kind := range kinds {
		f := finding.Finding{
			Code: finding.AuditGap, Severity: finding.Unknown, Advisory: true, Text: gapTexts[kind],
			Subjects: finding.AboutNode(node, strings.Join(details[kind], ", ")),
		}
		switch kind {
		case LinesLeftOut: // the log has a line that counts them
			f.Severity = finding.OK
		case Unreadable:
			f.Code = finding.AuditUnreadable
			f.Advisory = false
			f.Remedies = []finding.Remedy{finding.GiveAdvice(
				"look in /var/log/rolekey for files that are damaged, are not regular files, or are not compressed with gzip")}
		}
		findings = append(findings, f)
	}
	return findings
}

// describeLimit returns the finding for a result that has only the newest of the matching events.
func describeLimit(shown, limit int) finding.Finding {
	advice := "search a shorter period, or add a filter"
	if shown == limit && limit < MaxLimit {
		advice = fmt.Sprintf("raise --limit (at most %d), %s", MaxLimit, advice)
	}
	return finding.Finding{
		Code: finding.AuditLimit, Severity: finding.Warning, Advisory: true,
		Text:     fmt.Sprintf("older events match, too, but the answer is limited to the newest %d", shown),
		Remedies: []finding.Remedy{finding.GiveAdvice(advice)},
	}
}
