package auditsearch

import (
	"fmt"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/finding"
)

// This file has the wording of the findings. scope.go decides which of them an answer gets.

// gapTexts has the text of the finding for each kind of gap.
var gapTexts = map[GapKind]string{
	StartsLate:     "the log starts later than the period",
	OutsideCluster: "the machine was installed again, or was outside the cluster",
	UncleanStop:    "lines may be lost, because the daemon crashed or could not write its log before it stopped",
	LinesLost:      "lines were lost because the log could not be written",
	LinesLeftOut:   "the rate limit kept refused calls out of the log",
	LinesDamaged:   "damaged lines were skipped",
	LinesCut:       "changes were not logged whole, so their details may be missing or may not match",
	FilesMissing:   "files of the log are missing",
	Unreadable:     "files of the log could not be read",
	LoginsUnseen:   "noded could not see logins",
	LoginsLeftOut:  "an earlier release counted logins without logging their times",
	UnknownKeys:    "logins without a known key may be this person's",
	Unwritable:     "the log cannot be written, so the newest events are missing",
	JournalUnread:  "noded has not read the journal to its end, so the newest logins may be missing",
	NoList:         "for a part of the day, the log has no complete list of keys",
	OtherSources:   "sshd had sources of keys that noded cannot read",
	ClockSetBack:   "the clock was set back, so some of the access may belong to another day",
	TooMany:        "the log names more keys than can be listed",
}

// unseenTexts continues the text of a gap of the kind LoginsUnseen.
var unseenTexts = map[audit.UnseenCause]string{
	audit.UnseenLogLevel:       "sshd's LogLevel was below INFO",
	audit.UnseenJournalLevel:   "journald's MaxLevelStore was below info",
	audit.UnseenJournalStorage: "journald stored no entries",
	audit.UnseenNoLine:         "sshd's lines did not reach the journal",
	audit.UnseenJournalLost:    "the journal lost entries before noded had read them",
	audit.UnseenNoSystemd:      "the machine has no systemd journal",
	audit.UnseenNoSSHSetup:     "the cluster was created with --no-ssh-setup",
}

// gapAdvice has the remedies for the kinds of gaps that have one.
var gapAdvice = map[GapKind]finding.Remedy{
	Unreadable:    finding.GiveAdvice("look in /var/log/rolekey for files that are damaged, are not regular files, or are not compressed with gzip"),
	Unwritable:    finding.RunInCluster("gnt-cluster status").WithCondition("to see how to repair the log"),
	JournalUnread: finding.GiveAdvice("search again when noded runs and journalctl answers there"),
	UnknownKeys:   finding.GiveAdvice("search with --event ssh_login and without --person to see them"),
}

// describeGap returns the finding for a gap in the logs of a node. It is advisory unless a later search can
// close the gap. Use finding.List.GroupByCause to combine such findings.
func describeGap(node cluster.Name, g Gap) finding.Finding {
	detail := g.Daemon
	if g.Count > 0 {
		detail = fmt.Sprintf("%d of %s", g.Count, g.Daemon)
	}

	f := newGapFinding(gapTexts[g.Kind], makeSubject(finding.KindNode, string(node), detail, g))
	if g.Cause != "" {
		f.Text += ", because " + unseenTexts[g.Cause]
	}
	if advice, ok := gapAdvice[g.Kind]; ok {
		f.Remedies = []finding.Remedy{advice}
	}

	switch g.Kind {
	case LinesLeftOut: // the log has a line that counts them
		f.Severity = finding.OK
	case Unreadable:
		f.Code = finding.AuditUnreadable
		f.Advisory = false
	case Unwritable, JournalUnread:
		f.Code = finding.AuditPending
		f.Advisory = false
	}
	return f
}

func newGapFinding(text string, subjects ...finding.Subject) finding.Finding {
	return finding.Finding{Code: finding.AuditGap, Severity: finding.Unknown, Advisory: true, Text: text, Subjects: subjects}
}

// makeSubject returns a subject with the period of g, which it also appends to the detail.
func makeSubject(kind finding.Kind, name, detail string, g Gap) finding.Subject {
	// The text has whole seconds, and must not end before the gap does.
	until := formatTime(g.Until.Add(time.Second - 1))
	switch {
	case !g.Since.IsZero() && !g.Until.IsZero():
		detail += fmt.Sprintf(" from %s to %s", formatTime(g.Since), until)
	case !g.Since.IsZero():
		detail += " since " + formatTime(g.Since)
	case !g.Until.IsZero():
		detail += " until " + until
	}
	return finding.Subject{Kind: kind, Name: name, Detail: strings.TrimSpace(detail), Since: g.Since, Until: g.Until}
}

// KindChanges is the kind of a finding's subject that stands for a range of raft entries.
const KindChanges finding.Kind = "changes"

// describeMissingChanges returns the finding for ranges of raft entries that no node has logged.
func describeMissingChanges(holes []hole) finding.Finding {
	f := newGapFinding("no node that was searched has logged them")
	for _, h := range holes {
		f.Subjects = append(f.Subjects, makeSubject(KindChanges, "to the cluster", h.describeEntries(), h.gap))
	}
	return f
}

// describeRemoved returns the finding for a machine that was removed or replaced after the period began.
func describeRemoved(m RemovedMachine) finding.Finding {
	subject := makeSubject(finding.KindNode, string(m.Name), "a member", Gap{Until: m.Time})
	f := newGapFinding("the logs of a removed or replaced machine were not searched", subject)
	f.Remedies = []finding.Remedy{finding.GiveAdvice("run the search on that machine").WithCondition("if its disk still exists")}
	return f
}

// describeForgotten returns the finding for a period in which the cluster may have had machines that it no longer
// knows.
func describeForgotten(until time.Time) finding.Finding {
	return newGapFinding("machines that were removed before " + formatTime(until) + " were not searched, and their names are not known")
}

// describeUnknownPerson returns the finding for a search without results for a name that nobody has.
func describeUnknownPerson(name string) finding.Finding {
	return finding.Finding{
		Code:     finding.AuditNoPerson,
		Severity: finding.Warning,
		Advisory: true,
		People:   []string{name},
		Text:     fmt.Sprintf("no administrator or API user is named %s, and no event of the period has that name", name),
		Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster admin list").WithCondition("to see the names")},
	}
}

// describeLimit returns the finding for a result that lacks some of the matching events.
func describeLimit(shown, limit int, onlyRefusals bool) finding.Finding {
	advice := "search a shorter period, or add a filter"
	if shown == limit && limit < MaxLimit {
		advice = fmt.Sprintf("raise --limit (at most %d), %s", MaxLimit, advice)
	}

	text := fmt.Sprintf("older events match, too, but the answer is limited to the newest %d", shown)
	if onlyRefusals {
		text = fmt.Sprintf("older refused calls match, too, but the answer is limited to %d events; no other event was dropped", shown)
	}
	return finding.Finding{
		Code: finding.AuditLimit, Severity: finding.Warning, Advisory: true,
		Text:     text,
		Remedies: []finding.Remedy{finding.GiveAdvice(advice)},
	}
}
