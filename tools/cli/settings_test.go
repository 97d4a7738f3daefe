package cli

import (
	"cmp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"rolekey/internal/settings"
	"rolekey/internal/settings/settingstest"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

func TestEverySettingIsAnOptionOfModify(t *testing.T) {
	settingstest.RunEach(t, settings.InParams, func(t *testing.T, s *settings.Setting, v settings.Value) {
		var c clusterChange
		var cmd cobra.Command
		c.addFlags(&cmd)
		if err := cmp.Or(cmd.ParseFlags([]string{"--" + s.Flag, s.Format(v)}), c.parseFlags(&cmd)); err != nil {
			t.Fatal(err)
		}
		settingstest.Want(t, s, &c.m, v)
		if changed := settings.ListChanged(&c.m); len(changed) != 1 {
			t.Errorf("the request changes %d settings", len(changed))
		}
	})
}

func TestEverySettingIsAnOptionOfInit(t *testing.T) {
	settingstest.RunEach(t, settings.InInit, func(t *testing.T, s *settings.Setting, v settings.Value) {
		var f initFlags
		var cmd cobra.Command
		f.addFlags(&cmd)
		option := "--" + s.Flag + "=" + s.Format(v)
		if s == settings.SSHSetup {
			option = "--no-ssh-setup"
		}
		if err := cmd.ParseFlags([]string{"--node-name=node1", "--no-recovery-key", option}); err != nil {
			t.Fatal(err)
		}
		req, err := f.buildRequest("lab.test")
		if err != nil {
			t.Fatal(err)
		}
		settingstest.Want(t, s, &req, v)
	})
}

func TestInfoFollowsEverySetting(t *testing.T) {
	settingstest.RunEach(t, settings.InParams, func(t *testing.T, s *settings.Setting, v settings.Value) {
		m := upgraded(t, 1)
		var before, after wire.Info
		m.wantJSON(&before, Cluster, "info", "--json")
		m.b.Do(state.KindParamsChange, state.ParamsChange{Params: settingstest.Make[state.ParamsPatch](t, s, v)})
		m.wantJSON(&after, Cluster, "info", "--json")
		if was, is := describeSetting(s, &before), describeSetting(s, &after); was == is {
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
