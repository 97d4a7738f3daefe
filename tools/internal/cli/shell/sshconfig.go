package shell

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/netip"
	"regexp"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/sshkeys"
	"rolekey/tools/internal/cli/core"
)

// sshConfig is the ssh configuration of a workstation.
type sshConfig struct {
	cluster cluster.Name
	hosts   []sshkeys.Host
	jump    cluster.Name // of the node through which ssh reaches the others; "": directly
	user    string
}

// NewSSHConfigCommand returns the command ssh-config.
func NewSSHConfigCommand(a *core.App) *cobra.Command {
	var known bool
	var jump string
	var c sshConfig
	cmd := &cobra.Command{
		Use:   "ssh-config [--known-hosts] [--jump NODE] [--user NAME]",
		Short: "Print an SSH client configuration for all nodes",
		Example: `  gnt-cluster ssh-config >~/.ssh/cluster.example.com.conf
  gnt-cluster ssh-config --known-hosts >~/.ssh/cluster.example.com.known_hosts
  gnt-cluster ssh-config --jump node1`,
		Args: core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !loginName().MatchString(c.user) {
				return core.UsageErrorf("--user %.64q: want letters, digits, dots, hyphens and underscores", c.user)
			}
			if jump != "" {
				through, err := a.FetchNodes(cmd.Context(), []string{jump})
				if err != nil {
					return err
				}
				c.jump = through[0].Name
			}
			if err := fetchHosts(cmd.Context(), a, &c); err != nil {
				return err
			}
			if known {
				c.writeKnownHosts(a.Out)
			} else {
				c.writeConfig(a.Out)
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.BoolVar(&known, "known-hosts", false, "print the host keys of the nodes instead")
	f.StringVar(&jump, "jump", "", "use NODE as the jump host for the other nodes")
	f.StringVar(&c.user, "user", "root", "log in as this user")
	return cmd
}

var loginName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.-]{0,63}$`) })

// fetchHosts asks for the nodes, and checks what ssh will read. It leaves out nodes that
// have not joined yet.
func fetchHosts(ctx context.Context, a *core.App, c *sshConfig) error {
	var got wire.SSHHosts
	if err := a.Client.Get(ctx, "/2/ssh-hosts", &got); err != nil {
		return err
	}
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
	}
	if len(absent) > 0 {
		a.PrintWarning("Left out, because they have not joined yet: %s", strings.Join(absent, ", "))
	}
	return nil
}

// sshHost checks a host, because a text with blanks or line breaks could add options to the
// configuration.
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

// writeConfig writes the configuration.
func (c sshConfig) writeConfig(w io.Writer) {
	again := "gnt-cluster ssh-config"
	fmt.Fprintf(w, "# How ssh reaches the nodes of cluster %s. Made by these two commands:\n", c.cluster)
	fmt.Fprintf(w, "#   %s%s >~/.ssh/%s.conf\n", again, c.formatOptions(), c.cluster)
	fmt.Fprintf(w, "#   %s --known-hosts >%s\n", again, c.knownHosts())
	fmt.Fprintf(w, "# The first line of ~/.ssh/config includes this file:\n#   Include %s.conf\n", c.cluster)
	short := sshkeys.ShortNames(c.hosts)
	for _, h := range c.hosts {
		names := string(h.Name)
		if label, ok := short[h.Name]; ok {
			names += " " + label
		}
		fmt.Fprintf(w, "\nHost %s\n    HostName %s\n    Port %d\n    User %s\n", names, h.Addresses[0], h.Port, c.user)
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

// formatOptions returns the options that made this configuration.
func (c sshConfig) formatOptions() (text string) {
	if c.jump != "" {
		text += " --jump " + string(c.jump)
	}
	if c.user != "root" {
		text += " --user " + c.user
	}
	return text
}

func (c sshConfig) knownHosts() string { return "~/.ssh/" + string(c.cluster) + ".known_hosts" }

// writeKnownHosts writes the host keys under the names that HostKeyAlias gives.
func (c sshConfig) writeKnownHosts(w io.Writer) {
	for _, h := range c.hosts {
		for _, k := range h.Keys {
			fmt.Fprintf(w, "%s %s %s\n", h.Name, k.Type, base64.StdEncoding.EncodeToString(k.Blob))
		}
	}
}
