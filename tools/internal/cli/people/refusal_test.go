package people

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/tools/internal/cli/core"
)

func TestForbiddenProfileIsSentToTheMaster(t *testing.T) {
	for code, want := range map[cluster.Code]bool{cluster.CodeForbidden: true, cluster.CodeConflict: false} {
		var out strings.Builder
		a := &core.App{Out: &out, Err: &out, Notes: &out}
		a.Remote.Profile = "lab"

		a.FinishRun(t.Context(), explainRefusedTeam(t.Context(), a, nil, cluster.Errorf(code, "refused")))
		if strings.Contains(out.String(), "omit --profile") != want {
			t.Errorf("%s: got %q", code, out.String())
		}
	}
}
