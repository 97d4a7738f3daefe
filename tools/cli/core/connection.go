package core

import (
	"cmp"
	"context"
	"os"

	"github.com/spf13/pflag"

	"rolekey/internal/paths"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// remoteFlags are the flags for the remote API, which every command has.
type remoteFlags struct {
	client.Server
	Profile  string
	OnMaster bool
}

func (f *remoteFlags) addFlags(fs *pflag.FlagSet) {
	fs.StringVar(&f.URL, "rapi", "", "use the remote API at URL, such as https://node1:5080 (needs --cert and --key)")
	fs.StringVar(&f.Cert, "cert", "", "with --rapi: your certificate, which gnt-cluster admin add printed")
	fs.StringVar(&f.Key, "key", "", "with --rapi: the private key of your certificate")
	fs.StringVar(&f.Profile, "profile", "", "read --rapi, --cert, --key and --via from ~/.config/rolekey/NAME.toml (default: $ROLEKEY_PROFILE)")
	fs.BoolVar(&f.OnMaster, "on-master", false, "send the command's requests to the current master, and follow a change of master")
	fs.StringVar(&f.Via, "via", "", "reach the master over your own SSH login, asking [USER@]HOST which node that is; separate alternative hosts with commas")
}

// SelectServer returns the server that the flags or $ROLEKEY_PROFILE select, or nil if the command is
// to use the daemons on this machine.
func (f *remoteFlags) SelectServer() (*client.Server, error) {
	name := f.Profile
	if f.URL == "" && f.Via == "" && name == "" {
		name = os.Getenv("ROLEKEY_PROFILE")
	}

	switch {
	case f.URL != "" && f.Profile != "":
		return nil, console.UsageErrorf("Give either --rapi or --profile")
	case f.Via != "" && f.URL+f.Cert+f.Key+f.Profile != "":
		return nil, console.UsageErrorf("--via works over SSH: leave --rapi, --cert, --key and --profile out")
	case f.Via != "":
		return &f.Server, nil
	case name != "" && f.Cert+f.Key != "":
		if _, err := client.ReadProfile(name); err != nil {
			return nil, err
		}
		return nil, console.UsageErrorf("--cert and --key work only with --rapi URL; leave them out to use the profile %.64q", name)
	case name != "":
		return client.ReadProfile(name)
	case f.URL == "" && f.Cert+f.Key != "":
		return nil, console.UsageErrorf("--cert and --key work only with --rapi URL")
	case f.URL == "":
		return nil, nil
	case f.Cert == "" || f.Key == "":
		return nil, console.UsageErrorf("--rapi needs --cert FILE and --key FILE")
	}
	return &f.Server, nil
}

// CreateClient sets Client according to the flags.
func (a *App) CreateClient() error {
	at, err := paths.NewLayout(cmp.Or(a.Root, os.Getenv("ROLEKEY_ROOT")))
	if err != nil {
		return err
	}

	server, err := a.Remote.SelectServer()
	if err != nil {
		return err
	}

	a.closeLink()
	if a.Client, err = a.selectClient(at, server); err != nil {
		return err
	}
	a.Client.ShowWait = a.ShowWait
	a.Client.Reason = a.reason
	return nil
}

// selectClient returns a client for server, or for this machine if server is nil. If a profile sets
// both url and via, the client uses SSH (via) with --on-master, and HTTPS (url) otherwise.
func (a *App) selectClient(at paths.Layout, server *client.Server) (*client.Client, error) {
	switch {
	case server == nil && a.Remote.OnMaster:
		return a.linkFromNode(at), nil
	case server == nil:
		return client.New(at), nil
	case server.Via != "" && (server.URL == "" || a.Remote.OnMaster):
		return a.linkVia(at, server.Via)
	}

	c, err := client.NewRemote(at, server)
	if err == nil && a.Remote.OnMaster {
		err = c.FollowMaster()
	}
	return c, err
}

// Connect makes a request that changes nothing. With --via, the SSH login happens only at the first
// request, so a command calls Connect if it needs to know earlier which key it logs in with.
func (a *App) Connect(ctx context.Context) error { return a.Client.Get(ctx, "/2/info", nil) }

// WarnOfUnusedConnection warns that the command does not use --rapi or --profile, if the user has given
// one of them. $ROLEKEY_PROFILE is only a default, and causes no warning.
func (a *App) WarnOfUnusedConnection(reason string) {
	if a.Remote.URL != "" || a.Remote.Profile != "" {
		a.PrintWarning("--rapi and --profile have no effect here: %s", reason)
	}
}

// AddConnectionFlags adds the flags that select the cluster.
func (a *App) AddConnectionFlags(fs *pflag.FlagSet) {
	console.AddRootFlag(fs, &a.Root)
	a.Remote.addFlags(fs)
}
