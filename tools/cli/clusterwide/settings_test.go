package clusterwide

import (
	"cmp"
	"testing"

	"github.com/spf13/cobra"

	"rolekey/cluster/settings"
	"rolekey/cluster/settings/settingstest"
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
