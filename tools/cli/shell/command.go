package shell

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// CommandReport is the JSON output of "gnt-cluster command".
type CommandReport struct {
	Command string          `json:"command"`
	Results []commandResult `json:"results"` // one result per node, with the master's last
	Offline []string        `json:"offline"` // nodes that were skipped because they are offline

	// Unconfirmed lists the nodes that match --tag but were skipped, because the administrator has not
	// confirmed that tag on them.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
}

type commandResult struct {
	Node       string `json:"node"`
	ReturnCode int    `json:"return_code"` // exit code of the command; 255 may also mean that ssh itself failed
	Output     string `json:"output"`
	Truncated  bool   `json:"truncated"`
}

// commandPrinter prints each node's result in the human-readable format of Ganeti's "gnt-cluster
// command".
type commandPrinter struct {
	a        *core.App
	names    bool // print the node's name before each line
	failures bool // print only failures
	printed  bool
}

// NewCommandCommand returns "gnt-cluster command", which runs a shell command on several nodes.
func NewCommandCommand(a *core.App) *cobra.Command {
	var targets sshTargets
	p := &commandPrinter{a: a}

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "command [-n NODE]... [--tag TAG]... [-M] [--failure-only] COMMAND...",
		Short: "Run a command on all or selected nodes over SSH",
		Example: `  gnt-cluster command uptime
  gnt-cluster command -n node2 -n node3 systemctl is-active ntp
  gnt-cluster command --tag db --parallel 1 systemctl restart postgresql
  gnt-cluster command -M 'dmesg | tail -3'`,
		Args: core.AtLeastOne,
		RunE: func(cmd *cobra.Command, args []string) error {
			selected, err := selectOnlineNodes(cmd.Context(), a, targets)
			if err != nil {
				return err
			}

			report := CommandReport{Command: strings.Join(args, " "), Results: []commandResult{}, Offline: selected.offline, Unconfirmed: selected.unconfirmed}
			var work []sshTask
			for _, n := range selected.nodes {
				work = append(work, sshTask{node: n, to: string(n.Name), command: report.Command, fetchRoute: a.FetchSSHRoute})
			}

			failed := 0
			err = runSSHTasks(cmd.Context(), a, work, targets.parallel, func(d sshResult) {
				if d.hasFailed() {
					failed++
				}
				report.Results = append(report.Results, p.recordResult(d))
			})

			if err == nil && a.AsJSON {
				err = a.PrintJSON(report)
			}
			if err == nil && failed > 0 {
				err = &console.ExitError{Code: console.ExitFailed, Text: fmt.Sprintf("The command failed on %d of %d node(s)", failed, len(work))}
			}
			return err
		},
	})

	f := cmd.Flags()
	f.SetInterspersed(false) // flags after the first argument belong to the remote command
	targets.addFlags(f, "run it on")
	f.BoolVarP(&p.names, "show-machine-names", "M", false, "print the node's name before each line of output")
	f.BoolVar(&p.failures, "failure-only", false, "print only failures")
	return cmd
}

// recordResult converts one node's ssh result to an entry of the JSON report. It also prints the
// result, unless --json or --failure-only suppresses that.
func (p *commandPrinter) recordResult(d sshResult) commandResult {
	out := d.output
	if d.err != nil {
		out = strings.TrimRight(out, "\n") + "\n" + d.err.Error()
		out = strings.TrimPrefix(out, "\n")
	}
	r := commandResult{Node: string(d.node.Name), ReturnCode: d.code, Output: out, Truncated: d.truncated}

	if d.truncated {
		p.a.PrintWarning("The output of node %s is longer than %d KiB; the rest is left out", r.Node, core.MaxOutput>>10)
	}
	if !p.a.AsJSON && (d.hasFailed() || !p.failures) {
		p.printResult(r)
	}
	return r
}

func (p *commandPrinter) printResult(r commandResult) {
	if p.printed {
		fmt.Fprintln(p.a.Out)
	}
	p.printed = true

	text := strings.TrimSuffix(r.Output, "\n")
	if !p.names {
		fmt.Fprintf(p.a.Out, "node: %s\n", r.Node)
	}
	if text != "" {
		for line := range strings.SplitSeq(text, "\n") {
			if p.names {
				line = r.Node + ": " + line
			}
			fmt.Fprintln(p.a.SelectRawOutput(), line)
		}
	}

	fmt.Fprintf(p.a.Out, "return code = %d\n", r.ReturnCode)
}
