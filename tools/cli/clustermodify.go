package cli

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/remaining"
	"rolekey/internal/settings"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// clusterChange holds the flags of gnt-cluster modify.
type clusterChange struct {
	settings settingFlags
	m        wire.ClusterModify
}

func (a *app) newModifyClusterCommand() *cobra.Command {
	var c clusterChange
	var lock lockFlags
	var s submission
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "modify",
		Short: "Change the cluster's parameters",
		Long: `Changes parameters of the cluster, and waits until all nodes that answer have the new
candidate map. Exit code 3 means that some did not answer, or cannot follow the change;
the command names them.

A larger candidate pool is filled at once. A smaller one demotes nobody: the command
names the nodes that stay candidates.

With --autolock=yes, master candidates encrypt their data with keys that are locked to the
administrators' recipient keys. After a reboot, a candidate waits until somebody unlocks
it (gnt-cluster unlock). First you prove that you can: --identity names your private key.
Without it, the command prints messages for gpg or age, and takes the code in one of them.
Then all keys are renewed that were readable on a disk, and SSH keys are kept in memory
(--ssh-key-storage=agent). If a node does not answer, the master finishes when it is back;
so does the same command.`,
		Example: `  gnt-cluster modify --candidate-pool-size=7
  gnt-cluster modify --ssh-reach=master --map-lease=1m
  gnt-cluster modify --ssh-key-type=ecdsa --ssh-key-bits=384
  gnt-cluster modify --ssh-key-mode=shared --ssh-key-storage=agent
  gnt-cluster modify --autolock=yes --identity ~/.ssh/id_ed25519
  gnt-cluster modify --master-netdev=eth0 --master-ip=192.0.2.9/24`,
		Args: exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := c.parseFlags(cmd)
			alone := errors.Is(err, errNoChange)
			if err != nil && (!alone || lock == lockFlags{}) {
				return err
			}
			if err := lock.checkFlags(!alone); err != nil {
				return err
			}
			if lock.on != nil {
				return a.changeLock(cmd.Context(), s, lock)
			}
			if err := a.checkSettingsLevel(cmd.Context(), &c, cmd.Flags().Changed); err != nil {
				return err
			}
			return a.changeCluster(cmd.Context(), s, "/2/modify", c.m)
		},
	})
	c.addFlags(cmd)
	lock.addFlags(cmd)
	s.addFlags(cmd)
	s.addHooksFlag(cmd)
	return cmd
}

func (c *clusterChange) addFlags(cmd *cobra.Command) {
	c.settings = addSettingFlags(cmd, settings.ListIn(settings.InParams), false)
	cmd.Flags().BoolVar(&c.m.NoMasterAddress, "no-master-ip", false, "remove the address that the master holds")
}

// parseFlags converts the flags to a request.
func (c *clusterChange) parseFlags(cmd *cobra.Command) error {
	if err := c.settings.fillModifyRequest(cmd.Flags().Changed, &c.m); err != nil {
		return err
	}
	if c.m == (wire.ClusterModify{}) {
		return errNoChange
	}
	return nil
}

// checkSettingsLevel refuses the settings and values that a master of release 0.2.0 does not know.
func (a *app) checkSettingsLevel(ctx context.Context, c *clusterChange, given func(string) bool) error {
	for _, f := range c.settings {
		if !given(f.setting.Flag) {
			continue
		}
		v, _ := f.parseValue() // parseFlags has checked it
		if level := f.setting.FindValueLevel(v); level >= state.LevelScopes {
			if err := a.requireLevel(ctx, strings.TrimSpace("--"+f.setting.Flag+" "+v.Word)+" needs", level); err != nil {
				return err
			}
		}
	}
	return nil
}

var errNoChange = usageErrorf("Please give at least one of the parameters.")

// clusterChanged is the JSON of a change of the cluster.
type clusterChanged struct {
	Job         int64              `json:"job"`
	Unreachable []wire.Unreachable `json:"unreachable"`
	Incomplete  []string           `json:"incomplete,omitempty"` // other nodes on which a part of the change is not done
}

// clusterModified is clusterChanged for a change that may take access away.
type clusterModified struct {
	clusterChanged
	Remaining remaining.List `json:"remaining,omitzero"`
}

// changeCluster submits a job that changes the whole cluster.
func (a *app) changeCluster(ctx context.Context, s submission, path string, body any) error {
	id, state, ok, err := a.runJob(ctx, s, http.MethodPut, path, body)
	if !ok {
		return err
	}
	if a.asJSON {
		if err := a.printJSON(clusterModified{clusterChanged{id, state.unreachable, state.listIncomplete()}, state.remaining}); err != nil {
			return err
		}
	}
	return a.reportPending(state)
}
