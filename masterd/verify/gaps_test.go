package verify

import (
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/redact"
)

func TestGapNamesItsFileToAdministratorsOnly(t *testing.T) {
	for _, account := range []string{"carol", "3 more accounts", remaining.HiddenName} {
		var whole, public string
		c := &check{out: func(line string) {
			whole += line
			public += redact.Filter{}.HideInLine(line)
		}}

		f := remaining.DescribeUnchecked("a home", finding.AboutNode("node2", "/home/carol/keys"))
		f.People = []string{account}
		f.Remedies = []finding.Remedy{finding.GiveAdvice("mount it")}
		c.reportGap(f)

		if !strings.Contains(whole, "/home/carol/keys. Remedy: mount it") {
			t.Errorf("got %q, want the file and the remedy", whole)
		}
		if strings.Contains(public, "carol") || !strings.Contains(public, "node2: not checked: a home") {
			t.Errorf("a reader gets %q, want the gap without the account", public)
		}
	}
}
