package masterd

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

func TestPromotionHintCoversIncapableNodes(t *testing.T) {
	for _, capable := range []bool{true, false} {
		hint := advisePromotion(&state.Node{Name: "node4", Flags: cluster.Flags{MasterCapable: capable}})
		if strings.Contains(hint, "--master-capable=yes node4") == capable || !strings.HasSuffix(hint, "--master-candidate=yes node4") {
			t.Errorf("master capable %t: got the hint %q", capable, hint)
		}
	}
}
