package ops

import (
	"encoding/json"
	"testing"

	"rolekey/cluster/settings"
	"rolekey/cluster/settings/settingstest"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state/statetest"
)

func TestRequestBecomesPatch(t *testing.T) {
	lab := statetest.New(t)
	settingstest.RunEach(t, settings.InParams, func(t *testing.T, s *settings.Setting, v settings.Value) {
		body, err := json.Marshal(settingstest.Make[wire.ClusterModify](t, s, v))
		var m wire.ClusterModify
		if err != nil || json.Unmarshal(body, &m) != nil {
			t.Fatalf("request %s: %v", body, err)
		}
		patch, err := MakePatch(lab.S, m)
		if changed := settings.ListChanged(&patch); err != nil || len(changed) != 1 {
			t.Fatalf("patch %+v: %v", patch, err)
		}
		settingstest.Want(t, s, &patch, v)
		if got := ClusterSetParams.NeedsOf(m).Level; got != max(s.Level, 1) {
			t.Errorf("the request needs level %d", got)
		}
	})
}
