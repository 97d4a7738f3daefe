package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/tools/console"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/host"
	"rolekey/tools/ganeti/rolesync"
	"rolekey/tools/ganeti/status"
)

func init() { subcommands = append(subcommands, (*app).newSyncCommand) }

const (
	pinsFailed   = "the pinned host keys are not refreshed"
	reportFailed = "the report for verify is not refreshed"
)

// syncRun holds the flags and state of one run of "rolekey ganeti sync".
type syncRun struct {
	*app
	dryRun, hook, timer, acceptOlder bool

	node rolesync.Node
	open []string
}

func (a *app) newSyncCommand() *cobra.Command {
	s := &syncRun{app: a}
	cmd := &cobra.Command{
		Use:     "sync [--accept-older] [--dry-run]",
		Short:   "Copy the roles of the nodes from Ganeti",
		Example: "  rolekey ganeti sync --dry-run",
		Args:    refuseArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return s.runSync(cmd.Context()) },
	}

	f := cmd.Flags()
	f.BoolVar(&s.dryRun, "dry-run", false, "show which roles would change, but change nothing")
	f.BoolVar(&s.hook, "hook", false, "for Ganeti's hooks: do only what a change of roles needs")
	f.BoolVar(&s.timer, "timer", false, "for the timer: print only changes, and inspect the nodes only when the report is due")
	f.BoolVar(&s.acceptOlder, "accept-older", false, "accept an older configuration of Ganeti's master: copy its demotions, and hold its promotions for root")

	cmd.MarkFlagsMutuallyExclusive("accept-older", "hook", "timer")
	cmd.MarkFlagsMutuallyExclusive("dry-run", "hook", "timer")
	return cmd
}

func (s *syncRun) runSync(ctx context.Context) (err error) {
	s.node, err = rolesync.OpenNode(s.layout)
	if !s.hook && !s.dryRun {
		s.maintainNode(ctx)
	}

	switch {
	case s.timer && s.node.ReadInstalled() == "":
		// "rolekey ganeti adopt" has enabled the systemd timer that runs this command, but has not set
		// up this node yet. So there are no roles to copy.
		return s.reportOpen(console.ExitPending)
	case errors.Is(err, host.ErrNoGaneti) && (s.hook || s.timer): // Ganeti has removed this node
		return s.reportOpen(console.ExitPending)
	case err != nil:
		return err
	case s.hook && s.node.Self != s.node.Master:
		return nil
	case !s.acceptOlder && !s.node.CopiesRoles(ctx):
		s.printUnlessAutomatic("No role is copied on this node. That is done on Ganeti's master, %s.", s.node.Master)
		return s.reportOpen(console.ExitPending)
	case s.dryRun:
		return s.previewPass(ctx)
	}
	return s.runPass(ctx)
}

// maintainNode does the upkeep that every adopted node needs: it refreshes the pinned host keys,
// installs a missing hook, and reopens Ganeti's job queue if Rolekey left it drained. Failures are
// recorded, but do not stop the roles from being copied.
func (s *syncRun) maintainNode(ctx context.Context) {
	s.addFailure(pinsFailed, s.node.RefreshPins(ctx))
	s.addFailure("a hook is not installed", s.node.CompleteHooks(ctx))
	s.addFailure("Ganeti's job queue may still be drained", s.node.UndoDrain(ctx))
}

func (s *syncRun) makePass() rolesync.Pass {
	return rolesync.Pass{
		Machine:     s.node,
		Self:        s.node.Self,
		Hook:        s.hook,
		MayDemote:   s.isNodeHook(),
		Timer:       s.timer,
		AcceptOlder: s.acceptOlder,
		Target:      s.findTarget(),
		Unreported:  rolesync.Unreported(s.layout.RunDir()),
	}
}

func (s *syncRun) runPass(ctx context.Context) error {
	cfg, r, err := s.makePass().Run(ctx)
	s.printChanges(r)
	s.addIssues(r.Open)

	if s.isNodeHook() && err == nil && r.Ignored == "" {
		r.Tasks = append(r.Tasks, s.listTargetTasks(ctx, cfg)...)
	}
	s.reportTasks(r.Tasks)

	switch {
	case err != nil:
		return s.explainFailure(ctx, cfg, err)
	case r.Ignored != "":
		s.addIgnored(ctx, r.Ignored)
	case !s.hook:
		if !r.HasChanges() && len(r.Open) == 0 {
			s.printUnlessAutomatic("No role differs.")
		}
		s.addFailure(reportFailed, s.runUpkeep(ctx, cfg))
		// Refresh the pinned host keys once more. If the map changes while this service is running,
		// systemd does not start the service again.
		s.addFailure(pinsFailed, s.node.RefreshPins(ctx))
	}
	return s.reportOpen(console.ExitPending)
}

func (s *syncRun) printChanges(r rolesync.Result) {
	if r.AcceptedOlder {
		s.printData("Accepted Ganeti's older configuration.")
	}
	s.printNodes("Ganeti has removed %s; to remove it here, too, on Rolekey's master: rolekey node remove %[1]s", r.Removed)
	s.printNodes("Promoted %s.", r.Promoted)
	if r.MovedTo != "" && !s.hook {
		s.printData("Moved Rolekey's master to %s.", r.MovedTo)
	}
	s.printNodes("Demoted %s.", r.Demoted)
}

func newUpkeep(node rolesync.Node, c *rolesync.Conn) (status.Upkeep, error) {
	src, err := status.NewSource(node.Options, node.Observe)
	return status.Upkeep{Source: src, Lock: node.Lock, Store: c.StoreReport, Installed: node.ReadInstalled, RunDir: node.Options.Layout.RunDir()}, err
}

func (s *syncRun) runUpkeep(ctx context.Context, cfg ganeti.Config) error {
	c := rolesync.Dial(cfg, s.node.Options, rolesync.AsSync)
	defer c.Close()

	u, err := newUpkeep(s.node, c)
	if err != nil {
		return err
	}

	if v, err := s.node.Observe(ctx); err != nil || (s.timer && !u.IsDue(cfg, v, time.Now())) {
		return err
	}

	setUp, open, err := u.Run(ctx)
	s.printNodes("Set up %s.", setUp)
	s.addIssues(open)
	return err
}

func (s *syncRun) previewPass(ctx context.Context) error {
	p, err := s.makePass().Preview(ctx)
	if err != nil {
		return err
	}

	s.printNodes("Would record that Ganeti has removed %s, which loses its grants.", p.Removed)
	s.printNodes("Would promote %s.", p.Promote)
	if p.KeepsMaster {
		s.previewMove(p)
	}
	s.printNodes("Would demote %s.", p.Demote)
	s.printNodes("Would promote %s, which does not answer at present.", p.PromoteLast)

	s.addIssues(p.Blocked)
	if p.Ignored != "" {
		s.addIgnored(ctx, p.Ignored)
	} else if !p.TakesRoles() && len(p.Removed)+len(p.Promote)+len(p.PromoteLast)+len(p.Blocked) == 0 {
		s.printData("No role differs.")
	}
	return s.reportOpen(console.ExitPending)
}

func (s *syncRun) previewMove(p rolesync.Plan) {
	if len(p.Successors)+len(p.Promote) == 0 {
		s.open = append(s.open, "Rolekey's master cannot be demoted, because no candidate of Ganeti could take over")
		return
	}
	s.printData("Would move Rolekey's master to a candidate that stays, and demote the former master.")
}

// explainFailure builds the command's error after copying the node roles from Ganeti has failed with
// err. The result warns that a demoted node may still have access. This warning is added only if
// Ganeti's configuration was read before the failure, or if err is rolesync.ErrBusy.
func (s *syncRun) explainFailure(ctx context.Context, cfg ganeti.Config, err error) error {
	code := cluster.CodeOf(err)
	if ctx.Err() != nil || code == cluster.CodeNoMap || (cfg.UUID == "" && !errors.Is(err, rolesync.ErrBusy)) {
		return err
	}

	s.open = append([]string{
		"Ganeti's roles may not be in force, and a demoted node may keep its access until the timer has copied them: " +
			rolesync.Describe(err),
	}, s.open...)
	if rolesync.IsLoginFailure(err) {
		s.open = append(s.open, rolesync.LoginAdvice)
	}

	if code == cluster.CodeNoQuorum {
		return s.reportOpen(console.ExitNoQuorum)
	}
	return s.reportOpen(console.ExitPending)
}

func (s *syncRun) addIgnored(ctx context.Context, why string) {
	if why == rolesync.NotAdopted {
		s.printUnlessAutomatic("There is nothing to do: %s.", why)
		return
	}
	isOutputDropped := s.hook && os.Getenv("GANETI_HOOKS_PATH") == "config-update"
	if isOutputDropped || !s.addOlder(ctx) {
		s.open = append(s.open, "Ganeti's configuration is ignored: "+why)
	}
}

// addOlder reports whether Ganeti's configuration has gone back to an older version since Rolekey last
// copied the node roles. Rolekey does not copy roles from such a configuration, so some nodes may keep
// their access. addOlder adds findings about these nodes to s.open.
//
// The findings are also stored on Rolekey's master, for "cluster verify" and the list of remaining
// access. That step is skipped in a dry run, and if another node may have replaced this node as
// Ganeti's master.
func (s *syncRun) addOlder(ctx context.Context) bool {
	src, err := status.NewSource(s.node.Options, s.node.Observe)
	if err != nil {
		return false
	}

	r, ok := src.CheckOlder(ctx)
	if !ok {
		return false
	}

	for _, f := range r.Findings.GroupByCause() {
		s.open = append(s.open, rolesync.FormatFinding(f))
	}

	if !s.dryRun && r.Poll.IsConfirmed() {
		c := rolesync.Dial(r.Config, s.node.Options, rolesync.AsSync)
		defer c.Close()
		s.addFailure(reportFailed, c.StoreReport(ctx, r.ListRecords()))
	}
	return true
}

func (s *syncRun) addIssues(issues []rolesync.Issue) {
	for _, i := range issues {
		s.open = append(s.open, i.Text)
	}
}

func (s *syncRun) addFailure(what string, err error) {
	if err != nil {
		s.open = append(s.open, fmt.Sprintf("%s: %s", what, rolesync.Describe(err)))
	}
}

// reportOpen returns an error with the given exit code that lists the unresolved problems in s.open, or
// nil if there are none. The message is a single line, because Ganeti displays a hook's output as one
// line.
func (s *syncRun) reportOpen(code int) error {
	if len(s.open) == 0 {
		return nil
	}
	return &console.ExitError{Code: code, Text: "Rolekey: " + safetext.Line(strings.Join(s.open, " | "))}
}

// printNodes prints one line for each node, inserting the node's name into the format string. When the
// command runs as a Ganeti hook, nothing is printed, because the hook's output is reserved for
// unresolved problems.
func (s *syncRun) printNodes(format string, nodes []cluster.Name) {
	for _, node := range nodes {
		if !s.hook {
			s.printData(format, node)
		}
	}
}

func (s *syncRun) printUnlessAutomatic(format string, args ...any) {
	if !s.hook && !s.timer {
		s.printData(format, args...)
	}
}
