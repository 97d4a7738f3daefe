package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/console"
	"rolekey/tools/ganeti/host"
	"rolekey/tools/ganeti/rolesync"
	"rolekey/tools/ganeti/status"
)

func init() { subcommands = append(subcommands, (*app).newStatusCommand) }

// statusReport is the JSON output of "rolekey ganeti status".
type statusReport struct {
	OK            bool                 `json:"ok"`
	Mode          cluster.GanetiMode   `json:"mode"`
	GanetiMaster  cluster.Name         `json:"ganeti_master,omitempty"`
	RolekeyMaster cluster.Name         `json:"rolekey_master"`
	Serial        int64                `json:"serial_no"` // serial number of Ganeti's configuration; 0 if it was not read
	Nodes         []status.NodeRoles   `json:"nodes"`
	Findings      []wire.GanetiFinding `json:"findings"`
	MachineKeys   []status.MachineKey  `json:"machine_keys,omitempty"` // includes keys whose warning was dismissed
	UncheckedKeys []status.KeyPlace    `json:"unchecked_keys,omitempty"`
	NotChecked    []string             `json:"not_checked,omitempty"` // the checks that the mode of the adoption leaves out
}

func (a *app) newStatusCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "status [--json]",
		Short:   "Compare Rolekey with Ganeti on all nodes",
		Example: "  rolekey ganeti status\n  rolekey ganeti status --json | jq '.findings[]'",
		Args:    refuseArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.runStatus(cmd.Context()) },
	}
	a.addJSONFlag(cmd)
	return cmd
}

func (a *app) runStatus(ctx context.Context) error {
	r, err := a.checkStatus(ctx)
	if rolesync.IsLoginFailure(err) {
		return cluster.Errorf(cluster.CodeOf(err), "%s", rolesync.Describe(err)).WithHint(rolesync.LoginAdvice)
	} else if err != nil {
		return err
	}

	if r.View.Record.Mode == "" {
		return cluster.Errorf(cluster.CodeConflict, "There is nothing to compare: %s", rolesync.NotAdopted).
			WithHint("on Ganeti's master: rolekey ganeti adopt --dry-run")
	}

	self, _, err := host.NewLocal(a.layout).ReadNames()
	if err != nil {
		return err
	}
	return a.printStatus(r, self)
}

func (a *app) checkStatus(ctx context.Context) (status.Report, error) {
	node, err := rolesync.OpenNode(a.layout)
	if err != nil {
		return status.Report{}, err
	}
	src, err := status.NewSource(node.Options, node.Observe)
	if err != nil {
		return status.Report{}, err
	}
	return src.Check(ctx)
}

func (a *app) printStatus(r status.Report, self cluster.Name) error {
	out := statusReport{
		OK:            r.Findings.FindWorst() == finding.OK,
		Mode:          r.View.Record.Mode,
		GanetiMaster:  r.Config.Master,
		RolekeyMaster: r.View.Master,
		Serial:        r.Config.Serial,
		Nodes:         r.ListRoles(),
		Findings:      r.ListRecords(),
		MachineKeys:   r.MachineKeys.Keys,
		UncheckedKeys: r.MachineKeys.Unproved,
		NotChecked:    r.ListOmittedChecks(),
	}

	if !a.asJSON {
		a.printStatusFindings(r, self)
		if len(out.NotChecked) > 0 {
			a.printData("Not checked in this mode: %s.", strings.Join(out.NotChecked, " and "))
		}
		a.printRoles(out)
	} else if err := a.printJSON(out); err != nil {
		return err
	}

	switch {
	case out.OK:
		return nil
	case slices.ContainsFunc(r.Findings, isKnownError):
		return &console.ExitError{Code: console.ExitFailed, Text: ""}
	}
	return &console.ExitError{Code: console.ExitPending, Text: ""}
}

func isKnownError(f finding.Finding) bool {
	return f.Severity.Rank() > finding.Warning.Rank() && wire.GanetiCode(f.Code) != wire.GanetiUnchecked
}

func (a *app) printStatusFindings(r status.Report, self cluster.Name) {
	nothing := "nothing"
	for _, k := range r.MachineKeys.Keys {
		if k.Dismissed {
			nothing = "nothing else"
			a.printData("Dismissed: %s.", k.Describe())
		}
	}
	for _, line := range r.MachineKeys.DescribeUnproved() {
		nothing = "nothing else"
		a.printData("%s", line)
	}

	if len(r.Findings) == 0 {
		a.printData("All nodes were checked, and %s was found.", nothing)
		return
	}

	problems := slices.DeleteFunc(r.Findings.GroupByCause(), func(f finding.Finding) bool { return f.Severity == finding.OK })
	a.printData("Problems found: %d.", len(problems))

	// On another node, the commands are shown for the master. The option --on-master would need an SSH
	// login to the master, which only some nodes have, and none after "adopt --people-only".
	reader := finding.Reader{Node: string(self), Master: string(r.View.Master)}
	if self != r.View.Master {
		reader.Route.Way = finding.WayNone
	}
	printFindings(a.Out, reader, r.Findings)
}

func (a *app) printRoles(r statusReport) {
	a.printData("")
	console.WriteItems(a.Out, []console.Item{
		{Key: "Mode", Value: string(r.Mode)},
		{Key: "Ganeti's master", Value: cmp.Or(string(r.GanetiMaster), "unknown")},
		{Key: "Rolekey's master", Value: string(r.RolekeyMaster)},
	})
	a.printData("")
	a.printRoleTable(r.Nodes)
}

func (a *app) printRoleTable(nodes []status.NodeRoles) {
	width := len("Node")
	for _, n := range nodes {
		width = max(width, len(n.Name))
	}
	pad := func(name cluster.Name) string { return fmt.Sprintf("%-*s", width, name) }
	a.printData("%s %-9s %s", pad("Node"), "Ganeti", "Rolekey")
	for _, n := range nodes {
		a.printData("%s %-9s %s", pad(n.Name), n.Ganeti, n.Rolekey)
	}
}
