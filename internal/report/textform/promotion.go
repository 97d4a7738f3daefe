package textform

import (
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

// CodePromotion is the code of the finding that announces a node's promotion to master candidate. The
// finding's text is a whole sentence, which commands print even if their output goes to a pipe.
const CodePromotion finding.Code = "promotion"

// The words with which a job's announcement of a promotion begins. For a job without stored findings,
// commands rely on these prefixes to find the announcement in the job's log.
const (
	Promoted     = "Promoted "
	WouldPromote = "Would promote "
)

// DescribePromotion returns the finding that announces a node's promotion. The finding's text consists
// of the given verb, the node's name, and a description of what a candidate may do. If candidates have
// no SSH keys, pass cluster.ReachNone as reach.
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

// parseNotice converts the text of a notice in a job's log into a finding. It recognizes announcements
// of promotions.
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
