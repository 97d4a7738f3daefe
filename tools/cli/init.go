package cli

import (
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"rolekey/internal/settings"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/internal/apiclient"
)

// awaitMaster is how long init waits for the new cluster's master.
const awaitMaster = 20 * time.Second

// chooseRecovery is the error of an init without a decision about the recovery key.
const chooseRecovery = `Say who can save the cluster when a majority of its voters is lost. Your public SSH key will do:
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

func (a *app) newInitCommand() *cobra.Command {
	var f initFlags
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "init NAME",
		Short: "Create a cluster with this node as its master",
		Long: `Creates a cluster with this node as its only node and master. Both noded and masterd
must be running.

The recovery key saves the cluster when a majority of its voters is lost. Its private
half is written once, encrypted to the recipients: age, ssh or OpenPGP public keys, or
files of such keys. Without a recovery key, such a cluster is lost. So you must choose
between --recovery-recipient and --no-recovery-key.

The command refuses, and changes nothing, if the machine cannot work as a node, as when
a port is taken. It warns of all else that noded check finds.

If the command was interrupted, run it again: it finishes what it began.`,
		Example: `  gnt-cluster init cluster.example.org --recovery-recipient alice.pub
  gnt-cluster init lab.test --node-name node1.lab.test --address 192.0.2.1 --no-recovery-key --map-lease 3s`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req, err := f.buildRequest(args[0])
			if err != nil {
				return err
			}
			to, err := readRecipientKeys("recovery-recipient", f.recipients, cmd.InOrStdin(), a.now())
			if err != nil {
				return err
			}
			req.RecoveryRecipient = to.listTexts()
			return a.initCluster(cmd.Context(), req, to)
		},
	})
	f.addFlags(cmd)
	return cmd
}

func (f *initFlags) addFlags(cmd *cobra.Command) {
	s := cmd.Flags()
	s.StringVar(&f.node, "node-name", "", "this node's name (default: the machine's full name, by its host name and /etc/hosts)")
	s.StringArrayVar(&f.addresses, "address", nil, "this node's address (repeatable; default: from noded.toml, or the machine's only address)")
	s.StringArrayVar(&f.recipients, "recovery-recipient", nil, "age, ssh or OpenPGP public key, or a file of such keys, to encrypt the recovery key to (repeatable)")
	s.BoolVar(&f.noRecovery, "no-recovery-key", false, "make no recovery key: the loss of a majority of the voters is then final")
	s.BoolVar(&f.noSSH, "no-ssh-setup", false, "leave root's SSH keys and files alone, until gnt-cluster modify --ssh-setup=yes")
	list := slices.DeleteFunc(settings.ListIn(settings.InInit), func(s *settings.Setting) bool { return s == settings.SSHSetup })
	f.settings = addSettingFlags(cmd, list, true)
}

func (f *initFlags) buildRequest(name string) (req rpc.InitRequest, err error) {
	req.NoRecoveryKey, req.SSHSetup = f.noRecovery, !f.noSSH
	if f.noRecovery == (len(f.recipients) > 0) {
		return req, usageErrorf("%s", chooseRecovery)
	}
	if f.node == "" {
		if f.node, err = findMachineName(hostsFile); err != nil {
			return req, err
		}
	}
	if req.Cluster, err = parseName(name); err != nil {
		return req, err
	}
	if req.Node, err = parseName(f.node); err != nil {
		return req, err
	}
	if req.Addresses, err = parseAddresses(f.addresses); err != nil {
		return req, err
	}
	err = f.settings.fillInitRequest(&req)
	return req, err
}

func (a *app) initCluster(ctx context.Context, req rpc.InitRequest, to recipientKeys) error {
	node := a.client.NewNodedClient()
	defer node.Close()
	var reply rpc.InitReply
	stop := a.showWait("the node daemon")
	err := node.Do(ctx, http.MethodPost, rpc.LocalInit, req, &reply)
	stop()
	switch {
	case errors.Is(err, os.ErrPermission):
		return apiclient.ErrNotRoot
	case isUnanswered(err):
		return errNodedSilent
	case err != nil:
		return err
	}
	if reply.RecoveryFile != "" {
		a.noteRecoveryReaders(to, reply.RecoveryFile)
		a.printWarning("The encrypted recovery key is in %s. Keep a copy outside the cluster.", reply.RecoveryFile)
	}
	a.warnOfMachine(ctx)
	if err := a.awaitReady(ctx); err != nil {
		return err
	}
	if a.asJSON {
		return a.printJSON(reply)
	}
	a.printNote("Cluster %s is created, and %s is its master.", req.Cluster, req.Node)
	a.printNote("To add another machine:  gnt-node add NAME")
	return nil
}

// awaitReady asks masterd, at growing intervals, until it is the master.
func (a *app) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, awaitMaster)
	defer cancel()
	var last error
	err := task.Retry(ctx, task.Backoff{First: 10 * time.Millisecond, Max: 500 * time.Millisecond}, func() (bool, error) {
		var info wire.Info
		err := a.client.Get(ctx, "/2/info", &info)
		if err != nil && ctx.Err() == nil {
			last = err
		}
		return err == nil && info.Rolekey.Ready, nil
	})
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	a.printWarning("The cluster is created, but its master daemon is not ready after %s.", awaitMaster)
	if last == nil {
		last = &exitError{ExitFailed, "See the log of masterd."}
	}
	return last
}
