package finding

import (
	"fmt"
	"strings"
	"testing"
)

func TestEqualCommandIsForAllNodes(t *testing.T) {
	var list List
	for i := range 30 {
		node := fmt.Sprint("node", i)
		list = append(list, Finding{Subjects: AboutNode(node, ""), Remedies: []Remedy{RunOnNode(node, "noded deny --undo bob")}})
	}
	group := list.GroupByCause()[0]
	lines := Reader{}.FormatRemedies(group.Remedies)
	if len(lines) != 2 || !strings.Contains(lines[0], "each of these 30 nodes") || group.Remedies[29].Node != "node29" {
		t.Errorf("want one command for 30 nodes, got %q", lines)
	}
	stored := list.Shorten(2500)[0].Remedies
	if len(stored) != MaxNamed+1 || stored[MaxNamed].Condition != "for 27 more" {
		t.Errorf("the shortened list does not say what it omits: %v", stored)
	}
}

func TestContinuedStepStaysWithItsStep(t *testing.T) {
	chain := func(node string) []Remedy {
		return []Remedy{RunOnNode(node, "look").WithCondition("to see why"), RunOnNode(node, "restart").WithCondition("then")}
	}
	list := List{{Remedies: []Remedy{RunInCluster("start"), RunInCluster("readd")}}, {Remedies: chain("n1")}, {Remedies: chain("n2")}}

	want := "  Run:|    start|  To see why, on n1, n2:|    look|  Then, on n1, n2:|    restart|  Run:|    readd"
	for _, groups := range []List{list.GroupByCause(), list.GroupByCause().GroupByCause()} {
		if got := strings.Join(Reader{}.FormatRemedies(groups[0].Remedies), "|"); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
