package help

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// Group is a titled list of related subcommands on a help page.
type Group struct {
	Title    string
	Commands []*cobra.Command
}

// groups defines the headings under which the help page of each parent command lists its subcommands.
// The most frequently used ones come first.
var groups = []struct{ parent, title, commands string }{
	{"rolekey", "Everyday tasks", "status admin grants"},
	{"rolekey", "Managing the cluster", "cluster node job ganeti"},
	{"rolekey", "On this machine", "noded masterd"},

	{"gnt-cluster", "People", "admin sessions audit remaining ssh-config rapi-user"},
	{"gnt-cluster", "Services", "grants secret file"},
	{"gnt-cluster", "Health", "status verify info map getmaster version"},
	{"gnt-cluster", "Setup", "init modify rename destroy"},
	{"gnt-cluster", "Working on nodes", "ssh command copyfile"},
	{"gnt-cluster", "Keys", "renew-crypto unlock unlock-key recovery-key"},
	{"gnt-cluster", "Failures and recovery", "backup restore recover suspended evict master-failover"},
	{"gnt-cluster", "Tags", "list-tags add-tags remove-tags search-tags"},
	{"gnt-cluster", "Rarely needed", "queue redist-conf master-ping"},
	{"gnt-cluster admin", "Changing access", "add modify remove"},
	{"gnt-cluster admin", "Reviewing access", "list show found"},
	{"gnt-cluster admin", "Team file", "apply check export"},
	{"gnt-cluster grants", "Defining grants", "edit apply show confirm"},
	{"gnt-cluster grants", "Operating grants", "status renew allow-restart fetch"},

	{"gnt-node", "Inspecting nodes", "list info list-fields"},
	{"gnt-node", "Adding and removing nodes", "add tokens remove"},
	{"gnt-node", "Changing nodes", "promote demote modify rename accept-host-keys"},
	{"gnt-node", "Tags", "list-tags add-tags remove-tags"},

	{"gnt-job", "Inspecting jobs", "list info watch wait list-fields"},
	{"gnt-job", "Canceling and deleting jobs", "cancel archive autoarchive"},

	{"noded", "Health", "status check probe"},
	{"noded", "Joining and leaving", "join leave"},
	{"noded", "Emergencies", "deny trust peers"},

	{"rolekey ganeti", "Setup", "adopt release"},
	{"rolekey ganeti", "Operation", "status sync dismiss"},

	{"devcluster", "Running a cluster", "up status exec down"},
	{"devcluster", "Simulating failures", "stop start kill partition heal"},
}

// DefaultGroup is the title of the commands that belong to no group.
const DefaultGroup = "Commands"

// ListGroups returns the visible subcommands of cmd, grouped as on its help page. It omits the built-in
// commands "help" and "completion".
func ListGroups(cmd *cobra.Command) (all []Group) {
	rest := slices.DeleteFunc(listVisible(cmd), isBuiltIn)
	for _, g := range groups {
		if g.parent != cmd.CommandPath() || !cmd.HasSubCommands() {
			continue
		}

		group := Group{Title: g.title}
		for name := range strings.FieldsSeq(g.commands) {
			if i := slices.IndexFunc(rest, func(c *cobra.Command) bool { return c.Name() == name }); i >= 0 {
				group.Commands = append(group.Commands, rest[i])
				rest = slices.Delete(rest, i, i+1)
			}
		}
		all = append(all, group)
	}

	if len(rest) > 0 {
		all = append(all, Group{DefaultGroup, rest})
	}
	return all
}

func listVisible(cmd *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(cmd.Commands()), func(c *cobra.Command) bool { return c.Hidden })
}

func isBuiltIn(c *cobra.Command) bool { return c.Name() == "help" || c.Name() == "completion" }
