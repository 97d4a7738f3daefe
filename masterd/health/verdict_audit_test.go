package health

import (
	"strings"
	"testing"

	"rolekey/internal/report/audit"
	"rolekey/internal/report/finding"
)

// judgeWithContacts returns the verdict for readers, after change has been applied to the contact of each node.
func judgeWithContacts(t *testing.T, change func(*Contact)) Verdict {
	w := newWorld(t)
	for id, c := range w.Contacts {
		change(&c)
		w.Contacts[id] = c
	}
	_, public := JudgeCluster(Assess(w.Facts))
	return public
}

func TestUnwritableLogIsAWarning(t *testing.T) {
	for daemon, change := range map[string]func(*Contact){
		"noded":   func(c *Contact) { c.NodedAuditFails = true },
		"masterd": func(c *Contact) { c.MasterdAuditFails = true },
	} {
		v := judgeWithContacts(t, change)
		found := v.Findings.SelectCode(codeAuditUnwritable)
		if v.Level != finding.Warning || len(found) != 1 || !strings.HasPrefix(found[0].Text, daemon) {
			t.Errorf("%s: got the level %s and %+v, want one warning that names the daemon", daemon, v.Level, v.Findings)
		}

		v = judgeWithContacts(t, func(c *Contact) { change(c); c.Failed = true })
		if found := v.Findings.SelectCode(codeAuditUnwritable); len(found) > 0 {
			t.Errorf("%s: got %+v for silent nodes, want nothing", daemon, found)
		}
	}
}

func TestUnseenLoginsAreANotice(t *testing.T) {
	for cause, setting := range map[audit.UnseenCause]string{
		audit.UnseenLogLevel:       "LogLevel",
		audit.UnseenJournalLevel:   "MaxLevelStore",
		audit.UnseenJournalStorage: "Storage",
		audit.UnseenJournalLost:    "SystemMaxUse",
		audit.UnseenNoLine:         "RateLimitBurst",
		"a node's own text":        "RateLimitBurst",
		audit.UnseenNoSystemd:      "",
		audit.UnseenNoSSHSetup:     "",
	} {
		v := judgeWithContacts(t, func(c *Contact) { c.Unseen = cause })
		if v.Level != finding.OK || !strings.HasPrefix(v.Headline, "All is well") {
			t.Errorf("%s: got %s and %q, want that all is well", cause, v.Level, v.Headline)
		}

		found := v.Findings.SelectCode(codeLoginsUnseen)
		switch {
		case setting == "" && len(found) > 0:
			t.Errorf("%s: got %+v, want no notice", cause, found)
		case setting == "":
		case len(found) != 1 || !found[0].Advisory || !strings.Contains(found[0].Text, setting) || strings.Contains(found[0].Text, string(cause)):
			t.Errorf("%s: got %+v, want one notice that names %s", cause, found, setting)
		}
	}
}
