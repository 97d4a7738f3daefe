package clusterwide

import (
	"context"
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/cluster/settings"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/cli/keys"
	"rolekey/tools/console"
)

// clusterChange holds the flags of gnt-cluster modify.
type clusterChange struct {
	settings settingFlags
	m        wire.ClusterModify
}

// NewModifyClusterCommand returns the command "gnt-cluster modify".
func NewModifyClusterCommand(a *core.App) *cobra.Command {
	var c clusterChange
	var lock keys.LockFlags
	var s core.Submission

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "modify",
		Short: "Change the cluster's settings",
		Example: `  gnt-cluster modify --candidate-pool-size=7
  gnt-cluster modify --ssh-reach=master --map-lease=1m
  gnt-cluster modify --ssh-key-type=ecdsa --ssh-key-bits=384
  gnt-cluster modify --ssh-key-mode=shared --ssh-key-storage=agent
  gnt-cluster modify --autolock=yes --identity ~/.ssh/id_ed25519
  gnt-cluster modify --master-netdev=eth0 --master-ip=192.0.2.9/24`,
		Args: core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := c.parseFlags(cmd)
			alone := errors.Is(err, errNoChange)
			if err != nil && (!alone || lock == keys.LockFlags{}) {
				return err
			}
			if err := lock.CheckFlags(!alone); err != nil {
				return err
			}

			if lock.On != nil {
				return keys.ChangeLock(cmd.Context(), a, s, lock)
			}

			return changeCluster(cmd.Context(), a, s, "/2/modify", c.m)
		},
	})

	c.addFlags(cmd)
	lock.AddFlags(cmd)
	s.AddFlags(cmd)
	s.AddHooksFlag(cmd)
	return cmd
}

func (c *clusterChange) addFlags(cmd *cobra.Command) {
	c.settings = addSettingFlags(cmd, settings.ListIn(settings.InParams), false)
	cmd.Flags().BoolVar(&c.m.NoMasterAddress, "no-master-ip", false, "remove the IP address that moves with the master")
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

var errNoChange = console.UsageErrorf("Please give at least one of the parameters.")

// clusterModified is the JSON output for a change of the cluster that may revoke access. It extends
// ClusterChanged with the revoked access that may still work.
type clusterModified struct {
	core.ClusterChanged
	Remaining remaining.List `json:"remaining,omitzero"`
}

// changeCluster submits a job that changes the whole cluster.
func changeCluster(ctx context.Context, a *core.App, s core.Submission, path string, body any) error {
	return core.RunJob(ctx, a, s, http.MethodPut, path, body, func(e *jobresult.Ending) error {
		e.JSON = clusterModified{core.DescribeClusterChange(e.Job), e.Job.Remaining}
		return nil
	})
}
