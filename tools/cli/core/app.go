package core

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// App holds the state of one run of a command.
type App struct {
	console.Streams

	Done <-chan struct{} // closed when the program is interrupted
	// Notes receives progress messages and hints. On a terminal it is the same as Err. Otherwise it
	// writes to the buffer in the field "held".
	Notes  io.Writer
	held   bytes.Buffer
	Now    func() time.Time
	Args   []string // the command line, without the program's name
	Root   string
	Remote remoteFlags
	AsJSON bool
	reason string // the value of --reason

	// IgnoresYes is set if the user gave -y, but the option has no effect. The command's questions are
	// then safety checks, and -y does not answer those.
	IgnoresYes bool

	// Exec replaces the process with another program. If it is nil, syscall.Exec is used.
	Exec     func(path string, argv []string) error
	Client   *client.Client
	link     *client.Link // SSH connection to the master; nil if Client does not use SSH
	advice   []string     // printed after an error
	Deniable []string     // people whose SSH access the command revokes, for printAdvice's hint

	// EndsOwnConnection is set once the command has warned the user that the requested change will
	// close the SSH connection that the command itself is using.
	EndsOwnConnection bool
}

// AddJSONFlag adds the flag --json to a command.
func (a *App) AddJSONFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&a.AsJSON, "json", false, "print the result as JSON")
	return cmd
}

// AddReasonFlag adds the flag --reason to a command. Every command has the flag, so the manual describes it once,
// and the command's own help omits it.
func (a *App) AddReasonFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&a.reason, "reason", "", "why you make the change, for the job and the audit log")
	cmd.Flags().Lookup("reason").Hidden = true
}

// preferUpgrade replaces an "unavailable" or "no map" error with one that asks for an upgrade, if the
// real cause is that this machine's state was written by a newer release.
func (a *App) preferUpgrade(ctx context.Context, err error) error {
	if code := cluster.CodeOf(err); a.Client == nil || (code != cluster.CodeUnavailable && code != cluster.CodeNoMap) {
		return err
	}
	return cmp.Or(a.Client.CheckRelease(ctx), err)
}

// StartRun prepares a run of a command with the streams std. Unless standard error is a terminal, the
// text from PrintNote is buffered instead of printed.
func (a *App) StartRun(ctx context.Context, std console.Streams) {
	a.Streams = std
	a.Now = time.Now
	a.Done = ctx.Done()
	a.Notes = &safetext.Writer{Out: &a.held, Edit: std.Edit}
	if a.IsInteractive() {
		a.Notes = a.Err
	}
}

// FinishRun closes the connection, prints the error if the command has failed, and returns the exit
// code.
func (a *App) FinishRun(ctx context.Context, err error) int {
	err = a.preferUpgrade(ctx, preferTunnelError(err))
	a.closeLink()

	if err == nil {
		err = a.checkConfirmed()
	}

	if err != nil {
		// Print the buffered progress messages, except with console.ExitPending: App.End has then printed
		// everything that matters, and the progress messages would only distract.
		if FindExitCode(err) != console.ExitPending {
			_, _ = a.held.WriteTo(safetext.Raw(a.Err)) // the buffered text is already escaped
		}
		PrintError(a.Err, a.describeLostConnection(err))
		a.printAdvice(err)
	}
	return FindExitCode(err)
}
