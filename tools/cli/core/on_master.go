package core

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// CheckOnMaster returns an error if cmd would be forwarded to the master (--on-master or --via),
// although the command concerns the local machine or would send a private key.
func (a *App) CheckOnMaster(cmd *cobra.Command) error {
	call := describeCall(cmd)
	need := call.FindNeed()
	aboutMachine := need == finding.NeedOwnMachine

	switch asked := a.Remote.OnMaster || a.Remote.Via != ""; {
	case aboutMachine && call.Is("gnt-cluster master-failover") && (asked || a.link != nil):
		return console.UsageErrorf("Without --to NODE, %s is about the machine where it runs: say which candidate shall be master", cmd.CommandPath())
	case asked && call.Is("gnt-cluster unlock"):
		return console.UsageErrorf("%s does not go through the master, so it does not work with --on-master or --via\nhint: %s",
			cmd.CommandPath(), finding.DescribeUnlock[string]())
	case asked && aboutMachine:
		return console.UsageErrorf("%s is about the machine where it runs, so it does not work with --on-master or --via", cmd.CommandPath())
	case aboutMachine && a.link != nil:
		// The SSH link comes from "via" in the profile, not from a flag. Fail only if the command
		// actually tries to use the link.
		a.Client = client.NewTunneled(a.Client.Layout, refusingTunnel, nil)
		a.Client.Reason = a.reason
	case need == finding.NeedMasterShell && a.Client.FollowsMaster():
		return console.UsageErrorf("--rapi-certificate would send a private key, so it does not work with --on-master or --via: run the command on the master")
	}
	return nil
}

// describeCall returns the name of cmd and the options that the user has given. An empty --to names no
// candidate, and is left out.
func describeCall(cmd *cobra.Command) finding.CommandLine {
	call := finding.CommandLine{Words: strings.Fields(cmd.CommandPath())}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Name != "to" || f.Value.String() != "" {
			call.Options = append(call.Options, "--"+f.Name)
		}
	})
	return call
}

// refusingTunnel is a tunnel whose Dial always fails. It is used when a command concerns the local
// machine, but the profile points to a cluster elsewhere.
var refusingTunnel client.DialFunc = func(context.Context) (net.Conn, error) {
	return nil, console.UsageErrorf("This command is about the machine where it runs, so it does not work with a profile that has via")
}

// linkFromNode returns a client that reaches the master over SSH, with the key of this node's root
// account.
func (a *App) linkFromNode(at paths.Layout) *client.Client {
	here := client.New(at)
	a.link = client.NewFromNode(here, func(ctx context.Context, node cluster.Name) ([]string, error) {
		way, err := a.FetchSSHRoute(ctx, string(node))
		return slices.Concat([]string{"-F", "none", "-o", "BatchMode=yes"}, BuildRouteOptions(way), []string{"--", string(way.Name)}), err
	})
	return client.NewTunneled(at, a.link, here)
}

// linkVia returns a client that reaches the master over the user's own SSH login, starting from the
// given hosts (the value of --via).
func (a *App) linkVia(at paths.Layout, via string) (_ *client.Client, err error) {
	if a.link, err = client.NewVia(via); err != nil {
		return nil, console.UsageErrorf("--via: %v", err)
	}
	return client.NewTunneled(at, a.link, nil), nil
}

// ListSessionKeys returns the fingerprints of the SSH keys on which this command depends. If the
// command runs in an SSH session on a node, that session's key is included, unless --rapi, --via or a
// profile selects the cluster. If the command has logged in to the master, the key of that login is
// included.
func (a *App) ListSessionKeys(ctx context.Context) (keys []string) {
	if key := a.FindSessionKey(ctx); key != "" {
		keys = append(keys, key)
	}
	if a.link != nil && a.link.GetLoginKey() != "" {
		keys = append(keys, a.link.GetLoginKey())
	}
	return keys
}

// FindSessionKey returns the fingerprint of the key that opened the SSH session in which this command
// runs on a node. It returns "" if the key is unknown, or if --rapi, --via or a profile selects the
// cluster.
func (a *App) FindSessionKey(ctx context.Context) string {
	if server, err := a.Remote.SelectServer(); server != nil || err != nil {
		return ""
	}
	local := (&http.Request{Header: http.Header{}}).WithContext(ctx)
	rpc.AddSessionKey(local)
	return local.Header.Get(rpc.SessionKeyHeader)
}

// FetchSSHHosts fetches the data that ssh needs to connect to the nodes. With --via, ssh may fail to
// reach the master precisely because this data is missing. So if the master cannot be reached,
// FetchSSHHosts uses the roster of the first --via host that answered, and sets isFromRoster.
func (a *App) FetchSSHHosts(ctx context.Context) (hosts *wire.SSHHosts, isFromRoster bool, err error) {
	hosts = &wire.SSHHosts{}
	if err = a.Client.Get(ctx, "/2/ssh-hosts", hosts); err == nil {
		client.AddOwnAccount(ctx, a.Client, hosts)
		return hosts, false, nil
	}

	if failed, ok := errors.AsType[*client.TunnelError](err); ok && a.link != nil {
		if known, from := a.link.FetchHosts(ctx); known != nil {
			a.PrintWarning("The master was not reached, so this is what %s knows, which may be outdated. %s",
				from, strings.Join(strings.Fields(failed.Error()), " "))
			a.PrintNote("%s", client.AcceptanceHint)
			return known, true, nil
		}
	}
	return nil, false, err
}

// GetLoginAccount returns the remote account that --via has logged in to over SSH, or "" if there is
// none.
func (a *App) GetLoginAccount() string {
	if a.link == nil {
		return ""
	}
	return a.link.GetAccount()
}

// ForbidLoginPrompts keeps ssh from asking for a password when --via logs in again.
func (a *App) ForbidLoginPrompts() {
	if a.link != nil {
		a.link.BatchMode.Store(true)
	}
}

// SkipOverdueElection makes --via give up at once, instead of waiting for an election, if the cluster
// has already been without a master for a long time.
func (a *App) SkipOverdueElection() {
	if a.link != nil {
		a.link.CountsVacancy.Store(true)
	}
}

// closeLink ends the SSH sessions of --on-master.
func (a *App) closeLink() {
	if a.link != nil {
		a.link.Close()
	}
}

// preferTunnelError returns the TunnelError inside err if a call to masterd failed because ssh did not
// reach the master. This drops the misleading outer message that the daemon does not answer. Other
// errors are returned unchanged.
func preferTunnelError(err error) error {
	var failed *client.TunnelError
	if IsUnanswered(err) && errors.As(err, &failed) {
		return failed
	}
	return err
}
