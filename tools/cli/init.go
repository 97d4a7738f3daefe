package cli

import (
	"context"
	"errors"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// Defaults for the settings of a new cluster.
const (
	defaultPool     = 5
	defaultLease    = 2 * time.Minute
	defaultSSHLease = 24 * time.Hour

	defaultPeopleLease = 30 * 24 * time.Hour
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
	pool              int
	lease, sshLease   time.Duration
	policy, sshReach  string
	authorize         string
	failoverBy        string
	peopleLease       time.Duration
	master            addressFlags
	ssh               sshFlags
}

func (a *app) initCommand() *cobra.Command {
	var f initFlags
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "init NAME",
		Short: "Create a cluster with this node as its master",
		Long: `Creates a cluster with this node as its only node and master. Both noded and masterd
must be running.

The recovery key saves the cluster when a majority of its voters is lost. Its private
half is written once, encrypted to the recipients: age, ssh or OpenPGP public keys, or
files with some. Without a recovery key, such a cluster is lost. So you must choose
between --recovery-recipient and --no-recovery-key.

The command refuses, and changes nothing, if the machine cannot work as a node, as when
a port is taken. It warns of all else that noded check finds.

If the command was interrupted, run it again: it finishes what it began.`,
		Example: `  gnt-cluster init cluster.example.org --recovery-recipient alice.pub
  gnt-cluster init lab.test --node-name node1.lab.test --address 192.0.2.1 --no-recovery-key --map-lease 3s`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req, err := f.request(args[0])
			if err != nil {
				return err
			}
			to, err := readRecipientKeys("recovery-recipient", f.recipients, cmd.InOrStdin(), a.now())
			if err != nil {
				return err
			}
			req.RecoveryRecipient = to.listTexts()
			return a.init(cmd.Context(), req, to)
		},
	})
	f.add(cmd)
	return cmd
}

func (f *initFlags) add(cmd *cobra.Command) {
	s := cmd.Flags()
	s.StringVar(&f.node, "node-name", "", "this node's name (default: the machine's full name, by its host name and /etc/hosts)")
	s.StringArrayVar(&f.addresses, "address", nil, "this node's address (repeatable; default: from noded.toml, or the machine's only address)")
	s.StringArrayVar(&f.recipients, "recovery-recipient", nil, "age, ssh or OpenPGP public key, or a file with some, to encrypt the recovery key to (repeatable)")
	s.BoolVar(&f.noRecovery, "no-recovery-key", false, "make no recovery key: the loss of a majority of the voters is then final")
	s.IntVarP(&f.pool, "candidate-pool-size", "C", defaultPool, "wanted number of master candidates")
	f.lease, f.sshLease, f.peopleLease = defaultLease, defaultSSHLease, defaultPeopleLease
	s.Var(spanValue{&f.lease}, "map-lease", "how long nodes trust a candidate map without news")
	s.Var(spanValue{&f.sshLease}, "ssh-lease", "how long sshd trusts the cluster's keys without news")
	s.Var(spanValue{&f.peopleLease}, "people-lease", "how long sshd accepts the keys of administrators without news")
	f.policy, f.sshReach = string(cluster.PolicyStrict), string(cluster.ReachCandidates)
	f.failoverBy, f.authorize = string(cluster.FailoverByVoters), string(cluster.AuthorizeFile)
	s.Var(wordValue{to: &f.policy, words: policyWords}, "map-policy", policyHelp)
	s.Var(wordValue{to: &f.sshReach, words: reachWords}, "ssh-reach", reachHelp)
	s.Var(wordValue{to: &f.failoverBy, words: failoverByWords}, "failover-by", failoverByHelp)
	s.Var(wordValue{to: &f.authorize, words: authorizeWords}, "ssh-authorize", authorizeHelp)
	s.BoolVar(&f.noSSH, "no-ssh-setup", false, "leave root's SSH keys and files alone, until gnt-cluster modify --ssh-setup=yes")
	f.ssh.add(cmd, true)
	f.master.add(cmd)
}

func (f *initFlags) request(name string) (req rpc.InitRequest, err error) {
	req.CandidatePoolSize, req.NoRecoveryKey, req.SSHSetup = f.pool, f.noRecovery, !f.noSSH
	if f.noRecovery == (len(f.recipients) > 0) {
		return req, usage("%s", chooseRecovery)
	}
	if f.node == "" {
		if f.node, err = machineName(hostsFile); err != nil {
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
	if req.LeaseSeconds, err = wholeSeconds("map-lease", f.lease); err != nil {
		return req, err
	}
	if req.SSHLeaseSeconds, err = wholeSeconds("ssh-lease", f.sshLease); err != nil {
		return req, err
	}
	if f.peopleLease != defaultPeopleLease {
		if req.PeopleLeaseSeconds, err = wholeSeconds("people-lease", f.peopleLease); err != nil {
			return req, err
		}
	}
	if req.Policy, err = cluster.ParsePolicy(f.policy); err != nil {
		return req, usage("%v", err)
	}
	if req.SSHReach, err = cluster.ParseSSHReach(f.sshReach); err != nil {
		return req, usage("%v", err)
	}
	if by, err := cluster.ParseFailoverBy(f.failoverBy); err != nil {
		return req, usage("%v", err)
	} else if by != cluster.FailoverByVoters {
		req.FailoverBy = by
	}
	if req.SSHAuthorize, err = cluster.ParseSSHAuthorize(f.authorize); err != nil {
		return req, usage("%v", err)
	}
	if err = f.ssh.found(&req); err != nil {
		return req, err
	}
	if req.MasterAddress, err = f.master.read(); err != nil {
		return req, err
	}
	return req, nil
}

func (a *app) init(ctx context.Context, req rpc.InitRequest, to recipientKeys) error {
	node := a.client.noded()
	defer node.Close()
	var reply rpc.InitReply
	stop := a.working("the node daemon")
	err := node.Do(ctx, http.MethodPost, rpc.LocalInit, req, &reply)
	stop()
	switch {
	case errors.Is(err, os.ErrPermission):
		return mustBeRoot()
	case unanswered(err):
		return errNodedSilent
	case err != nil:
		return err
	}
	if reply.RecoveryFile != "" {
		a.noteRecoveryReaders(to, reply.RecoveryFile)
		a.warn("The encrypted recovery key is in %s. Keep a copy outside the cluster.", reply.RecoveryFile)
	}
	a.warnOfMachine(ctx)
	if err := a.awaitReady(ctx); err != nil {
		return err
	}
	if a.asJSON {
		return a.printJSON(reply)
	}
	a.note("Cluster %s is created, and %s is its master.", req.Cluster, req.Node)
	a.note("To add another machine:  gnt-node add NAME")
	return nil
}

// awaitReady asks masterd, at growing intervals, until it is the master.
func (a *app) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, awaitMaster)
	defer cancel()
	var last error
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 500*time.Millisecond) {
		var info wire.Info
		err := a.client.get(ctx, "/2/info", &info)
		if err == nil && info.Rolekey.Ready {
			return nil
		}
		if err != nil && ctx.Err() == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			if context.Cause(ctx) == context.Canceled {
				return context.Canceled
			}
			a.note("The cluster is created, but its master daemon is not ready after %s.", awaitMaster)
			if last == nil {
				last = &exitError{ExitFailed, "See the log of masterd."}
			}
			return last
		case <-time.After(pause):
		}
	}
}
