package keys

import (
	"errors"
	"strings"
	"testing"

	"rolekey/tools/cli/core"
)

func TestNodesSeparatedByCommasGetHint(t *testing.T) {
	for node, wantsHint := range map[string]bool{"node1,node2": true, "node1": false} {
		var out strings.Builder
		a := &core.App{}
		a.Err = &out
		err := visitNodes(a, []string{node}, "unlocked", func(string) (string, error) { return "", errors.New("no such host") })
		if err == nil || strings.Contains(out.String(), "with spaces") != wantsHint {
			t.Errorf("%s: %v, %q", node, err, &out)
		}
	}
}
