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
