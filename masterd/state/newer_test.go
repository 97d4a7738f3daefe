package state_test

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

func TestSnapshotOfNewerRelease(t *testing.T) {
	for _, text := range []string{
		"\x63{}",
		"\x06" + `{"format":99,"colour":"red"}`,
		"\x06" + fmt.Sprintf(`{"format":%d,"state":{"feature_level":%d,"colour":"red"}}`, state.Format, cluster.FeatureLevel+1),
	} {
		if _, err := state.DecodeSnapshot([]byte(text)); !cluster.IsNewerData(err) || !strings.HasSuffix(err.Error(), cluster.NewerDataAdvice) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
