package nodes

import (
	"context"
	"strings"
	"testing"

	"rolekey/tools/cli/core"
)

func TestInterruptionNamesSkippedNodes(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var out strings.Builder
	err := forEachNode(ctx, &core.App{Err: &out}, []string{"node1", "node2", "node3"}, func(node string) error {
		if node == "node2" {
			interrupt()
		}
		return ctx.Err()
	})
	if text := out.String(); err == nil || strings.Count(text, "not changed") != 1 || !strings.Contains(text, "node3: not changed") {
		t.Errorf("%v\n%s", err, text)
	}
}
