package sshkeys

import (
	"strings"
	"testing"
)

func TestRefuseConnectionConcernsPeople(t *testing.T) {
	for value, want := range map[string]bool{"yes": true, "no": false} {
		c := ParseConfig("refuseconnection " + value + "\n")
		reasons := strings.Join(c.JudgePerson(Account{Name: "root"}, Visitor{}), "; ")
		if strings.Contains(reasons, "RefuseConnection") != want {
			t.Errorf("RefuseConnection %s: got the reasons %q, want that setting among them: %t", value, reasons, want)
		}
	}
}
