package auditlog

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/auditsearch"
	"rolekey/tools/cli/core"
)

func TestAccessOfManyNodesIsGrouped(t *testing.T) {
	holder := func(kind auditsearch.HolderKind, name string, details audit.Values) auditsearch.Holder {
		return auditsearch.Holder{Kind: kind, Name: name, Keys: []string{"SHA256:k"}, Details: details}
	}
	answers := make([]auditsearch.Access, 100)
	for i := range answers {
		answers[i].Node = cluster.Name(fmt.Sprintf("n%02d", i))
		if i != 50 {
			answers[i].Holders = []auditsearch.Holder{holder(auditsearch.Node, "n00", nil), holder(auditsearch.Person, "alice", nil)}
		}
		if i == 7 || i == 8 {
			answers[i].Holders = append(answers[i].Holders, holder(auditsearch.UnmanagedKey, "/k:1", audit.Values{"comment": "a\nb"}))
		}
	}

	answers[50].Gaps = []auditsearch.Gap{{Kind: auditsearch.NoList}}

	var out strings.Builder
	if err := printAccess(&core.App{Out: &out}, answers, "2027-03-01"); err != nil {
		t.Fatal(err)
	}
	const want = `Who could log in as root at some time of 2027-03-01 (UTC):

On all 100 nodes that were searched, except n50:
  Kind   Who   Keys     Details
  person alice SHA256:k -
  node   n00   SHA256:k -

On n07, n08:
  Kind Who  Keys     Details
  key  /k:1 SHA256:k comment: a\nb

On n50:
  The log names nobody.

Not known: others may have had access, too, on n50.
`
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &out, want)
	}
}
