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
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/onmaster"
)

// App is one run of a command.
type App struct {
	In         io.Reader       // nil: standard input
	Done       <-chan struct{} // closed when the program is interrupted
	Out, Err   io.Writer       // these escape control characters: see safetext
	Notes      io.Writer       // for people: err, or held
	held       bytes.Buffer
	Now        func() time.Time
	Args       []string // the command line, without the program's name
	Root       string
	Remote     remoteFlags
	AsJSON     bool
	IgnoresYes bool                                   // -y is given, but the questions of this command are guards
	Exec       func(path string, argv []string) error // nil: become another program
	Client     *apiclient.Client
	link       *onmaster.Link // nil: the client uses no SSH
	advice     []string       // printed after an error
	Deniable   []string       // people whose SSH access the command takes away: see printAdvice
	// EndsOwnConnection is set if the command has announced that its change ends its SSH connection.
	EndsOwnConnection bool
}

// AddJSONFlag adds the flag --json to a command.
func (a *App) AddJSONFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&a.AsJSON, "json", false, "print the result as JSON")
	return cmd
}

// preferUpgrade replaces the error of a daemon that cannot serve, if state of a newer release is
// the cause.
func (a *App) preferUpgrade(ctx context.Context, err error) error {
	if code := cluster.CodeOf(err); a.Client == nil || (code != cluster.CodeUnavailable && code != cluster.CodeNoMap) {
		return err
	}
	return cmp.Or(a.Client.CheckRelease(ctx), err)
}

// OpenOutput begins a run. Notes are held back unless stderr is a terminal.
func (a *App) OpenOutput(ctx context.Context, stdout, stderr io.Writer) {
	a.Out, a.Err = &safetext.Writer{Out: stdout}, &safetext.Writer{Out: stderr}
	a.Now = time.Now
	a.Done = ctx.Done()
	a.Notes = &safetext.Writer{Out: &a.held}
	if a.IsInteractive() {
		a.Notes = a.Err
	}
}

// FinishRun closes the connection, prints why the command has failed, and returns the exit code.
func (a *App) FinishRun(ctx context.Context, err error) int {
	err = a.preferUpgrade(ctx, preferTunnelError(err))
	a.closeLink()
	if err == nil {
		err = safetext.Lost(a.Out)
	}
	if err == nil {
		err = a.checkConfirmed()
	}
	if err != nil {
		if FindExitCode(err) != ExitPending { // End has said all, and progress would bury it
			_, _ = a.held.WriteTo(safetext.Raw(a.Err)) // it is escaped already
		}
		PrintError(a.Err, a.describeLostConnection(err))
		a.printAdvice(err)
	}
	return FindExitCode(err)
}
