package core

import (
	"context"
	"fmt"
	"io"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/slack"
	"rolekey/tools/console"
)

// ownNameTimeout is the timeout for asking noded for this machine's node name.
const ownNameTimeout = time.Second

// DescribeReader returns the connection options of this command and this machine's node name. They are
// used to adapt the commands that findings suggest to the user's situation. The name is empty if noded
// does not report one.
func (a *App) DescribeReader(ctx context.Context) finding.Reader {
	r := finding.Reader{Options: a.listConnectionOptions(), FormatTime: console.FormatTime}
	if a.Client == nil {
		return r
	}
	r.Route = a.describeRoute(ctx)

	ctx, cancel := slack.WithTimeout(ctx, ownNameTimeout)
	defer cancel()
	r.Node = string(a.Client.FetchOwnName(ctx))
	return r
}

// listConnectionOptions returns the options by which the user has selected the cluster.
func (a *App) listConnectionOptions() (words []string) {
	f := a.Remote
	for _, option := range [][]string{
		{"--root", a.Root}, {"--profile", f.Profile}, {"--rapi", f.URL}, {"--cert", f.Cert}, {"--key", f.Key}, {"--via", f.Via},
	} {
		if option[1] != "" {
			words = append(words, option...)
		}
	}
	if f.OnMaster {
		words = append(words, "--on-master")
	}
	return words
}

// PrintFindings prints findings grouped by cause, the most urgent first.
func (a *App) PrintFindings(ctx context.Context, w io.Writer, list finding.List) {
	if len(list) == 0 {
		return
	}
	reader := a.DescribeReader(ctx)
	for _, f := range list.GroupByCause() {
		for _, line := range reader.FormatLines(f) {
			fmt.Fprintln(w, console.AdaptProse(w, line))
		}
	}
}
