package cli

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/cluster/settings/settingstest"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tools/cli/clusterwide"
)

func TestInfo(t *testing.T) {
	m := threeNodes(t)
	out := m.want(Cluster, "info")
	for _, want := range []string{"Cluster name: lab.test\n", "Master node: node1.lab.test\n", "  candidate pool size: 5\n", "  modify ssh setup: True\n", "Voters:\n  - node1.lab.test\n"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in\n%s", want, out)
		}
	}
	var i wire.Info
	m.wantJSON(&i, Cluster, "info", "--json")
	if i.Master != "node1.lab.test" || i.PoolSize != 5 || !i.Rolekey.Ready {
		t.Errorf("%+v", i)
	}
}

// TestInfoOnATerminal: a terminal gets words, and a pipe Ganeti's forms.
func TestInfoOnATerminal(t *testing.T) {
	m, u := upgraded(t, 1), succeeds(`[]`)
	u.Log = []state.LogLine{{Text: " - INFO: one line"}, {Text: " - WARNING: a hook failed"}}
	m.ends(u)
	m.want(Cluster, "renew-crypto", "--new-gossip-key")
	jobWords := []string{"action: cluster renew-crypto\n", "status: success\n", " one line\n", "findings:\n", "WARNING: a hook failed\n"}
	jobForms := []string{"OP_CLUSTER_RENEW_CRYPTO", "Unreachable: []", "- INFO: one line", "Findings: |"}
	for _, c := range []struct {
		p              Program
		args           string
		terminal, pipe []string
	}{
		{
			Cluster, "info",
			[]string{"ssh key type: ed25519\n", "Voters: node1.lab.test\n", "locked master candidates: none\n"},
			[]string{"ssh_key_type: ed25519\n", "ssh_key_bits", "Voters:\n  - node1.lab.test\n", "[]"},
		},
		{Job, "info 1", jobWords, jobForms},
		{Cluster, "renew-crypto --status", jobWords, jobForms},
	} {
		terminal, pipe := m.runOnTerminal(c.p, strings.Fields(c.args)...), m.want(c.p, strings.Fields(c.args)...)
		for _, text := range c.terminal {
			if !strings.Contains(terminal, text) {
				t.Errorf("%s: the terminal lacks %q:\n%s", c.args, text, terminal)
			}
		}
		for _, text := range c.pipe {
			if !strings.Contains(pipe, text) || strings.Contains(terminal, text) {
				t.Errorf("%s: %q belongs in the pipe alone:\n%s\nterminal:\n%s", c.args, text, pipe, terminal)
			}
		}
	}
}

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

func TestAdoptionShowsInInfoAndPreventsDestroy(t *testing.T) {
	m := master(t, 1)
	m.serveNoded(rpc.LocalStatusReply{State: "member"})
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	m.b.Do(state.KindParamsChange, statetest.GanetiParams(cluster.GanetiFull))
	m.b.Do(state.KindGaneti, state.GanetiChange{Mode: cluster.GanetiFull, UUID: statetest.GanetiUUID})
	if text := m.want(Cluster, "info", "--json"); !strings.Contains(strings.ReplaceAll(text, " ", ""), `"ganeti":"full"`) {
		t.Error(text)
	}
	if m.fail(ExitFailed, "rolekey ganeti release", Cluster, "destroy", "--yes-do-it"); m.left != 0 {
		t.Error("the cluster was destroyed")
	}
}
