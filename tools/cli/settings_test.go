package cli

import (
	"strings"
	"testing"

	"rolekey/internal/settings"
	"rolekey/internal/settings/settingstest"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tools/internal/cli/clusterwide"
)

func TestInfoFollowsEverySetting(t *testing.T) {
	settingstest.RunEach(t, settings.InParams, func(t *testing.T, s *settings.Setting, v settings.Value) {
		m := upgraded(t, 1)
		var before, after wire.Info
		m.wantJSON(&before, Cluster, "info", "--json")
		m.b.Do(state.KindParamsChange, state.ParamsChange{Params: settingstest.Make[state.ParamsPatch](t, s, v)})
		m.wantJSON(&after, Cluster, "info", "--json")
		if was, is := clusterwide.DescribeSetting(s, &before), clusterwide.DescribeSetting(s, &after); was == is {
			t.Errorf("info still shows %v", is)
		}
	})
}

func TestInfoKeepsTheLinesOfSettings(t *testing.T) {
	const want = `  lease: 2m
  policy when stale: strict
Cluster parameters:
  candidate pool size: 5
  master netdev: none
  master ip: none
  modify ssh setup: True
  ssh_key_type: ed25519
  ssh_key_bits: 256
  ssh key mode: per-candidate
  ssh key storage: file
  failover by: voters
  ssh reach: candidates
  ssh authorize: file
  ssh lease: 24h
  people lease: 30d
  rapi may promote: True
  master capability rapi modifiable: False
`
	if out := master(t, 1).want(Cluster, "info"); !strings.Contains(out, want) || !strings.Contains(out, "  autolock: False\n") {
		t.Errorf("info:\n%s", out)
	}
}
