package textform

import (
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
)

// CodePromotion announces that a node is made a master candidate. Its text is a whole sentence, which
// commands print even in a pipe.
const CodePromotion finding.Code = "promotion"

// The first words of that sentence in a job. Below feature level 8, commands find it in the log by them.
const (
	Promoted     = "Promoted "
	WouldPromote = "Would promote "
)

// DescribePromotion returns the announcement of a promotion. Its sentence is the verb, the node, and
// what a candidate may do. reach is cluster.ReachNone if candidates have no SSH keys.
func DescribePromotion(verb string, node cluster.Name, reach cluster.SSHReach) finding.Finding {
	powers := "it may call every node, log in there as root, and become the master"
	switch reach {
	case cluster.ReachNone:
		powers = "it may call every node and become the master, but gets no SSH access"
	case cluster.ReachMaster:
		powers = "it may call every node and become the master; only the master may log in to other nodes"
	}
	return finding.Finding{
		Code:     CodePromotion,
		Severity: finding.OK,
		Advisory: true,
		Subjects: finding.AboutNode(node, ""),
		Text:     verb + string(node) + ": " + powers,
	}
}

// parseNotice returns the finding of a notice in a job's log.
func parseNotice(text string) finding.Finding {
	f := finding.Finding{Code: "notice", Severity: finding.OK, Text: text, Advisory: true}
	for _, verb := range []string{Promoted, WouldPromote} {
		if rest, ok := strings.CutPrefix(text, verb); ok {
			node, _, _ := strings.Cut(rest, ": ")
			f.Code = CodePromotion
			f.Subjects = finding.AboutNode(node, "")
		}
	}
	return f
}
