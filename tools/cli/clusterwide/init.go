package clusterwide

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
	"rolekey/tools/nodereport"
)

// masterReadyTimeout is how long "gnt-cluster init" waits for the new cluster's master to become ready.
const masterReadyTimeout = 20 * time.Second

// chooseRecovery is the error message for a "gnt-cluster init" that was not given exactly one of
// --recovery-recipient and --no-recovery-key.
const chooseRecovery = `Say who can save the cluster when a majority of its voters is lost.
Name a public key that stays with the team, such as the emergency SSH key:
  --recovery-recipient FILE.pub
Or give --no-recovery-key; then the cluster is lost in that case.`

// initFlags are the flags of gnt-cluster init.
type initFlags struct {
	node              string
	addresses         []string
	recipients        []string
	noRecovery, noSSH bool
	settings          settingFlags
}

// NewInitCommand returns the command "gnt-cluster init".
func NewInitCommand(a *core.App) *cobra.Command {
	var f initFlags
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "init NAME",
		Short: "Create a cluster with this node as its master",
		Example: `  gnt-cluster init cluster.example.org --recovery-recipient alice.pub
  gnt-cluster init lab.test --node-name node1.lab.test --address 192.0.2.1 --no-recovery-key --map-lease 3s`,
		Args: core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req, err := f.buildRequest(args[0])
			if err != nil {
				return err
			}

			to, err := core.ReadRecipientKeys("recovery-recipient", f.recipients, cmd.InOrStdin(), a.Now())
			if err != nil {
				return err
			}

			req.RecoveryRecipient = to.ListTexts()
			return initCluster(cmd.Context(), a, req, to)
		},
	})

	f.addFlags(cmd)
	return cmd
}

func (f *initFlags) addFlags(cmd *cobra.Command) {
	s := cmd.Flags()
	s.StringVar(&f.node, "node-name", "", "this node's name (default: the fully qualified host name, looked up in /etc/hosts)")
	s.StringArrayVar(&f.addresses, "address", nil, "this node's address (repeatable; default: from noded.toml, or the machine's only address)")
	s.StringArrayVar(&f.recipients, "recovery-recipient", nil,
		"age, SSH or OpenPGP public key, or a file of such keys, to encrypt the recovery key to (repeatable)")
	s.BoolVar(&f.noRecovery, "no-recovery-key", false, "create no recovery key; the cluster then cannot recover from losing a majority of its voters")
	s.BoolVar(&f.noSSH, "no-ssh-setup", false, "do not manage root's SSH keys and files; to turn that on later, run gnt-cluster modify --ssh-setup=yes")
	list := slices.DeleteFunc(settings.ListIn(settings.InInit), func(s *settings.Setting) bool { return s == settings.SSHSetup })
	f.settings = addSettingFlags(cmd, list, true)
}

func (f *initFlags) buildRequest(name string) (req rpc.InitRequest, err error) {
	req.NoRecoveryKey = f.noRecovery
	req.SSHSetup = !f.noSSH
	if f.noRecovery == (len(f.recipients) > 0) {
		return req, console.UsageErrorf("%s", chooseRecovery)
	}

	if f.node == "" {
		if f.node, err = FindMachineName(HostsFile); err != nil {
			return req, err
		}
	}

	if req.Cluster, err = core.ParseName(name); err != nil {
		return req, err
	}
	if req.Node, err = core.ParseName(f.node); err != nil {
		return req, err
	}
	if req.Addresses, err = core.ParseAddresses(f.addresses); err != nil {
		return req, err
	}

	err = f.settings.fillInitRequest(&req)
	return req, err
}

func initCluster(ctx context.Context, a *core.App, req rpc.InitRequest, to core.RecipientKeys) error {
	node := a.Client.NewNodedClient()
	defer node.Close()

	var reply rpc.InitReply
	stop := a.ShowWait("the node daemon")
	err := node.Do(ctx, http.MethodPost, rpc.LocalInit, req, &reply)
	stop()
	switch {
	case errors.Is(err, os.ErrPermission):
		return client.ErrNotRoot
	case core.IsUnanswered(err):
		return core.ErrNodedSilent
	case err != nil:
		return err
	}

	if reply.RecoveryFile != "" {
		core.NoteRecoveryReaders(a, to, reply.RecoveryFile)
		a.PrintWarning("The encrypted recovery key is in %s. Keep a copy outside the cluster.", reply.RecoveryFile)
	}

	WarnOfMachine(ctx, a)
	if err := AwaitReady(ctx, a); err != nil {
		return err
	}

	if a.AsJSON {
		return a.PrintJSON(reply)
	}
	noteNextSteps(a, req)
	return nil
}

func noteNextSteps(a *core.App, req rpc.InitRequest) {
	a.PrintNote("Created cluster %s with %s as its master.", req.Cluster, req.Node)
	if req.SSHSetup && cmp.Or(req.SSHReach, cluster.ReachCandidates) == cluster.ReachCandidates {
		a.PrintNote("The first nodes become master candidates, which can log in to all nodes as root.\n" +
			"To prevent these logins: gnt-cluster modify --ssh-reach=none")
	}
	a.PrintNote(`Next steps:
  Add a machine:      gnt-node add NAME
  Add a person:       gnt-cluster admin add NAME --ssh-key FILE
  Check the cluster:  gnt-cluster status`)
}

// AwaitReady polls masterd at growing intervals until it is the active master, for at most masterReadyTimeout.
func AwaitReady(ctx context.Context, a *core.App) error {
	ctx, cancel := context.WithTimeout(ctx, masterReadyTimeout)
	defer cancel()

	var last error
	err := task.Retry(ctx, task.Backoff{First: 10 * time.Millisecond, Max: 500 * time.Millisecond}, func() (bool, error) {
		var info wire.Info
		err := a.Client.Get(ctx, "/2/info", &info)
		if err != nil && ctx.Err() == nil {
			last = err
		}
		return err == nil && info.Rolekey.Ready, nil
	})
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}

	a.PrintWarning("The cluster is created, but its master daemon is not ready after %s.", masterReadyTimeout)
	if last == nil {
		last = &console.ExitError{Code: console.ExitFailed, Text: "See the log of masterd."}
	}
	return last
}

// WarnOfMachine runs the checks of "noded check" on a machine that has just become a node, and prints
// any problems as a warning. The checks cannot run earlier, because noded learns the cluster's settings
// only when the machine becomes a node. A fatal problem would already have made noded refuse to become
// a node.
func WarnOfMachine(ctx context.Context, a *core.App) {
	node := a.Client.NewNodedClient()
	defer node.Close()
	reply, err := nodereport.FetchCheck(rpc.CheckRequest{}, func(verb, path string, req, resp any) error { return node.Do(ctx, verb, path, req, resp) })
	if err != nil {
		reply = nodereport.DescribeCheckFailure(err)
	}
	nodereport.WarnOfFaults(a.Err, reply)
}
