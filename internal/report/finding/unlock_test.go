package finding

import "testing"

func TestAdviceToUnlockHasItsCondition(t *testing.T) {
	const condition = "if you know that it is not stolen, on your workstation: "
	for _, c := range []struct {
		nodes []string
		want  string
	}{
		{[]string{"node3"}, condition + "gnt-cluster unlock node3 --identity FILE"},
		{[]string{"a;b"}, condition + "gnt-cluster unlock 'a;b' --identity FILE"},
		{[]string{"node2", "node3"}, "for each locked node, " + condition + "gnt-cluster unlock node2 node3 --identity FILE"},
		{nil, "for each locked node, " + condition + "gnt-cluster unlock NODE --identity FILE"},
	} {
		if got := DescribeUnlock(c.nodes...); got != c.want {
			t.Errorf("DescribeUnlock(%q) = %q, want %q", c.nodes, got, c.want)
		}
	}
}
