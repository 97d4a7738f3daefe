package shell

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/rapi/wire"
	"rolekey/sshkeys"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// sshConfig holds the data from which "gnt-cluster ssh-config" generates a workstation's SSH client
// configuration.
type sshConfig struct {
	cluster  cluster.Name
	hosts    []sshkeys.Host
	jump     cluster.Name // node to use as the jump host; "" to connect directly
	user     string       // login account given with --user; "" if not given
	accounts map[cluster.Name]string
}

// NewSSHConfigCommand returns the "gnt-cluster ssh-config" command.
func NewSSHConfigCommand(a *core.App) *cobra.Command {
	var known bool
	var jump string
	var c sshConfig

	cmd := &cobra.Command{
		Use:   "ssh-config [--known-hosts] [--jump NODE] [--user NAME]",
		Short: "Print an SSH client configuration for all nodes",
		Example: `  gnt-cluster ssh-config --known-hosts >ssh.new && install -m 600 ssh.new ~/.ssh/CLUSTER.known_hosts
  gnt-cluster ssh-config >ssh.new && install -m 600 ssh.new ~/.ssh/CLUSTER.conf
  gnt-cluster ssh-config --jump node1`,
		Args: core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("user") && !readiness.IsAccountName(c.user) {
				return console.UsageErrorf("--user %.64q: want letters, digits, dots, hyphens and underscores", c.user)
			}

			got, isFromRoster, err := a.FetchSSHHosts(cmd.Context())
			if err != nil {
				return err
			}

			if c.jump, err = findJumpHost(cmd.Context(), a, got.Hosts, isFromRoster, jump); err != nil {
				return err
			}
			if err := c.setHosts(a, got); err != nil {
				return err
			}

			if known {
				c.writeKnownHosts(a.Out)
			} else {
				c.chooseAccounts(a, got.Hosts)
				c.writeConfig(a.Out)
			}
			return nil
		},
	}

	f := cmd.Flags()
	f.BoolVar(&known, "known-hosts", false, "print the host keys of the nodes instead")
	f.StringVar(&jump, "jump", "", "use NODE as the jump host for the other nodes")
	f.StringVar(&c.user, "user", "", "log in as this user (default: the account that Rolekey manages on each node)")
	return cmd
}

// findJumpHost resolves ref, the value of --jump, to a node's full name. It returns "" if ref is empty.
func findJumpHost(ctx context.Context, a *core.App, hosts []wire.SSHHost, isFromRoster bool, ref string) (cluster.Name, error) {
	if ref == "" {
		return "", nil
	}

	if !isFromRoster {
		nodes, err := a.FetchNodes(ctx, []string{ref})
		if err != nil {
			return "", err
		}
		return nodes[0].Name, nil
	}

	var found []cluster.Name
	for _, h := range hosts {
		if name := core.NormalizeName(ref); string(h.Name) == name {
			return h.Name, nil
		} else if strings.HasPrefix(string(h.Name), name+".") {
			found = append(found, h.Name)
		}
	}
	if len(found) != 1 {
		return "", cluster.Errorf(cluster.CodeNotFound, "Node '%s' not known", ref)
	}
	return found[0], nil
}

// chooseAccounts sets the login account for each node. It uses the first of these that exists:
//
//  1. the value of --user;
//  2. the account that the cluster reports for the node;
//  3. the account of the other nodes, if all known accounts are equal;
//  4. the account with which this command has logged in;
//  5. root.
func (c *sshConfig) chooseAccounts(a *core.App, hosts []wire.SSHHost) {
	c.accounts = map[cluster.Name]string{}
	for _, h := range hosts {
		if account := cmp.Or(c.user, h.User); readiness.IsAccountName(account) {
			c.accounts[h.Name] = account
		}
	}

	known := slices.Compact(slices.Sorted(maps.Values(c.accounts)))
	assumed := cmp.Or(a.GetLoginAccount(), "root")
	if len(known) == 1 {
		assumed = known[0]
	}

	var unknown []string
	for _, h := range c.hosts {
		if c.accounts[h.Name] == "" {
			c.accounts[h.Name] = assumed
			unknown = append(unknown, string(h.Name))
		}
	}

	if hasSharedAccount := assumed != "root" || len(known) > 1; hasSharedAccount && len(unknown) > 0 {
		a.PrintWarning("Assuming the account %s where it is not known: %s", assumed, strings.Join(unknown, ", "))
	}
}

// setHosts validates the nodes' addresses and host keys in the given reply, and stores them in c. Nodes
// that have not joined the cluster yet are skipped.
func (c *sshConfig) setHosts(a *core.App, got *wire.SSHHosts) error {
	c.cluster = got.Cluster
	var absent []string
	for _, h := range got.Hosts {
		if len(h.HostKeys) == 0 || len(h.Addresses) == 0 {
			absent = append(absent, string(h.Name))
			continue
		}
		host, err := sshHost(h)
		if err != nil {
			return fmt.Errorf("read how ssh reaches %s: %w", h.Name, err)
		}
		c.hosts = append(c.hosts, host)

		if h.Unaccepted {
			a.PrintWarning("%s reports new host keys or a new SSH port. This output has the former ones. "+
				"If you changed them on that machine: gnt-node accept-host-keys %s", h.Name, h.Name)
		}
	}
	if len(absent) > 0 {
		a.PrintWarning("Left out, because they have not joined yet: %s", strings.Join(absent, ", "))
	}
	return nil
}

// sshHost converts h to an sshkeys.Host. It validates the address and the host keys, because whitespace
// or line breaks in them could inject options into the generated configuration.
func sshHost(h wire.SSHHost) (sshkeys.Host, error) {
	out := sshkeys.Host{Name: h.Name, Port: h.Port}
	address, err := cluster.ParseAddr(h.Addresses[0].String())
	if err != nil {
		return out, err
	}
	out.Addresses = []netip.Addr{address}

	for _, line := range h.HostKeys {
		k, err := sshkeys.ParsePublicLine([]byte(line))
		if err != nil {
			return out, err
		}
		out.Keys = append(out.Keys, k)
	}
	return out, nil
}

// writeConfig writes c to w in ssh_config format, with one Host block for each node.
func (c sshConfig) writeConfig(w io.Writer) {
	// The generated file suggests commands for refreshing itself and the known_hosts file. These
	// commands write to a temporary file first. Redirecting straight to the target would truncate a
	// file that is still needed: with --via, gnt-cluster runs ssh, and ssh reads both files.
	const refresh = "#   gnt-cluster ssh-config%s >ssh.new && install -m 600 ssh.new %s\n"
	fmt.Fprintf(w, "# How ssh reaches the nodes of cluster %s. To refresh, run these with --via NODE or a profile:\n", c.cluster)
	fmt.Fprintf(w, refresh, " --known-hosts", c.knownHosts())
	fmt.Fprintf(w, refresh, c.formatOptions(), "~/.ssh/"+c.cluster+".conf")
	fmt.Fprintf(w, "# The first line of ~/.ssh/config includes this file:\n#   Include %s.conf\n", c.cluster)

	short := sshkeys.ShortNames(c.hosts)
	for _, h := range c.hosts {
		names := string(h.Name)
		if label, ok := short[h.Name]; ok {
			names += " " + label
		}
		fmt.Fprintf(w, "\nHost %s\n    HostName %s\n    Port %d\n    User %s\n", names, h.Addresses[0], h.Port, c.accounts[h.Name])
		fmt.Fprintf(w, "    HostKeyAlias %s\n    UserKnownHostsFile %s\n    GlobalKnownHostsFile /dev/null\n", h.Name, c.knownHosts())
		fmt.Fprint(w, "    StrictHostKeyChecking yes\n    UpdateHostKeys no\n")
		switch c.jump {
		case "":
		case h.Name:
			fmt.Fprint(w, "    ProxyJump none\n")
		default:
			fmt.Fprintf(w, "    ProxyJump %s\n", c.jump)
		}
	}
}

// formatOptions returns the --jump and --user options that reproduce this configuration.
func (c sshConfig) formatOptions() (text string) {
	if c.jump != "" {
		text += " --jump " + string(c.jump)
	}
	if c.user != "" {
		text += " --user " + c.user
	}
	return text
}

func (c sshConfig) knownHosts() string { return "~/.ssh/" + string(c.cluster) + ".known_hosts" }

// writeKnownHosts writes the nodes' host keys in known_hosts format. Each key is listed under its
// node's name, which writeConfig uses as the HostKeyAlias.
func (c sshConfig) writeKnownHosts(w io.Writer) {
	for _, h := range c.hosts {
		for _, k := range h.Keys {
			fmt.Fprintf(w, "%s %s %s\n", h.Name, k.Type, base64.StdEncoding.EncodeToString(k.Blob))
		}
	}
}
