package shell

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
)

// Timeouts and exit code of ssh(1), for the commands that run on many nodes.
const (
	sshConnect    = 10 * time.Second
	sshAlive      = 15 * time.Second // keepalive interval; ssh disconnects after three missed replies
	sshNoExitCode = 255              // ssh's exit code for its own errors
)

// sshTask is a command to run on one node over ssh.
type sshTask struct {
	node    wire.Node
	to      string // ssh destination: the node's name, or one of its addresses
	command string // command line for the remote account's shell
	stdin   io.Reader

	// fetchRoute asks noded for the ssh settings with which to reach a node. If this field is nil, ssh
	// uses its configuration files.
	fetchRoute func(ctx context.Context, to string) (rpc.SSHWay, error)
}

// sshResult is the result of a remote task. code is the exit code of the command, or 255 if
// ssh failed. err is set if the command did not run or has no result.
type sshResult struct {
	node      wire.Node
	code      int
	output    string // standard output and error, mixed
	truncated bool
	err       error
	isBarred  bool // ssh failed, and the cluster's --ssh-reach setting does not allow this login
}

func (d *sshResult) hasFailed() bool { return d.err != nil || d.code != 0 }

// runInParallel runs several remote tasks at the same time, and reports the results in the
// order of the tasks.
func runInParallel(ctx context.Context, work []sshTask, atOnce int, report func(sshResult)) error {
	ssh, err := exec.LookPath("ssh")
	if err != nil {
		return fmt.Errorf("find ssh: %w", err)
	}

	results := make([]chan sshResult, len(work))
	for i := range results {
		results[i] = make(chan sshResult, 1)
	}

	var all task.Fanout
	defer all.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	all.Go(func() {
		task.ForEach(work, atOnce, func(i int, w sshTask) { results[i] <- runSSH(ctx, ssh, w) })
	})
	return collectSSH(ctx, results, report)
}

func collectSSH(ctx context.Context, results []chan sshResult, report func(sshResult)) error {
	for _, r := range results {
		select {
		case d := <-r:
			report(d)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// buildSSHArgs returns the ssh(1) arguments for the task w. Normally noded supplies all connection
// settings. ssh is then told to ignore its configuration files, which could contradict these settings.
//
// If the request to noded fails, ssh uses its configuration files, and the returned error gives the
// reason. For example, the cluster may not manage SSH, noded may not answer, or the ssh_reach setting
// may forbid logins from this node. With ssh_reach=none, a non-default SSH port of the target node is
// still passed to ssh.
func buildSSHArgs(ctx context.Context, w sshTask) (args []string, refusal error) {
	args = []string{
		"-o", "BatchMode=yes", "-o", fmt.Sprintf("ConnectTimeout=%d", int(sshConnect.Seconds())),
		"-o", fmt.Sprintf("ServerAliveInterval=%d", int(sshAlive.Seconds())), "-o", "LogLevel=ERROR", "-T",
	}

	if w.fetchRoute != nil {
		way, err := w.fetchRoute(ctx, w.to)
		if err == nil {
			return append(append(append([]string{"-F", "none"}, core.BuildRouteOptions(way)...), args...), "--", string(way.Name)), nil
		}

		refusal = err
		if port := w.node.Ports.SSH; cluster.CodeOf(err) == cluster.CodeForbidden && port != 0 && port != cluster.DefaultPorts.SSH {
			args = append(args, "-o", fmt.Sprintf("Port=%d", port))
		}
	}

	return append(args, "-o", "ControlPath=none", "--", w.to), refusal
}

func runSSH(ctx context.Context, ssh string, w sshTask) sshResult {
	d := sshResult{node: w.node, code: sshNoExitCode}
	if err := ctx.Err(); err != nil {
		d.err = err
		return d
	}

	var out core.LimitedBuffer
	begins := newLoginProof()
	args, refusal := buildSSHArgs(ctx, w)
	cmd := exec.CommandContext(ctx, ssh, append(args, begins.buildCommand()+"\n"+w.command)...)
	cmd.Stdin = w.stdin
	cmd.Stdout = &out
	cmd.Stderr = &out
	cmd.WaitDelay = core.ProcessWait
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }

	err := cmd.Run()
	var exit *exec.ExitError
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		// ErrWaitDelay means that ssh succeeded but left a background process that holds its output
		// open.
		d.code = 0
	case errors.As(err, &exit) && exit.Exited():
		d.code = exit.ExitCode()
	default:
		d.err = err
	}

	d.truncated = out.More
	if _, said, ran := strings.Cut(out.Kept.String(), begins.joinHalves()+"\n"); ran {
		// The remote shell prints a marker line before it runs the command. Earlier output comes from
		// sshd and the login, so keep only what follows the marker.
		d.output = said
		return d
	}

	d.output = strings.ReplaceAll(out.Kept.String(), "\r\n", "\n")
	if d.err == nil && d.code != sshNoExitCode {
		d.code = max(d.code, 1)
		d.err = errNotRun
	}
	if why := explainBarredLogin(refusal); why != "" && d.err == nil {
		d.output = why + " With root's own keys, ssh says: " + d.output
		d.isBarred = true
	}
	return d
}

// explainBarredLogin returns an explanation for the user if the cluster's --ssh-reach setting forbids
// logins from this node. The parameter refusal is the error that noded returned when asked for ssh
// settings. For nil and for unrelated errors, the result is "".
func explainBarredLogin(refusal error) string {
	switch cluster.CodeOf(refusal) {
	case cluster.CodeForbidden:
		return "No node may log in to another in this cluster (--ssh-reach=none)."
	case cluster.CodeNotMaster:
		return "The cluster's --ssh-reach does not let this node log in to others; the master may."
	}
	return ""
}

// errNotRun is the error if sshd accepted the login but did not run the command.
var errNotRun = errors.New("the login worked, but the command did not run: " +
	"check sshd's ForceCommand, root's shell, and whether root's password has expired (chage -l root)")

// loginProof is a random marker that proves that the remote shell really ran a command. The command
// contains the marker's two halves separated by empty quotes, and the shell prints them joined. A
// program that merely echoes the command, or runs a different one, does not print the marker.
type loginProof struct{ first, second string }

func newLoginProof() loginProof { return loginProof{rand.Text(), rand.Text()} }

func (a loginProof) buildCommand() string { return "echo " + a.first + `""` + a.second }

func (a loginProof) joinHalves() string { return a.first + a.second }

const barredAdvice = "WARNING: This node has no SSH access to others (--ssh-reach=none or master). " +
	"Use ssh or scp from your workstation; gnt-cluster ssh-config prints the configuration."

// runSSHTasks runs the tasks with runInParallel and shows which node it is waiting for. If the
// --ssh-reach setting prevented a login, it prints advice at the end.
func runSSHTasks(ctx context.Context, a *core.App, work []sshTask, atOnce int, report func(sshResult)) error {
	stop := func() {}
	reported := 0
	isBarred := false
	next := func() {
		if reported < len(work) {
			stop = a.ShowWait(string(work[reported].node.Name))
		}
	}

	next()
	defer func() {
		stop()
		if isBarred {
			a.PrintWarning("%s", barredAdvice)
		}
	}()

	return runInParallel(ctx, work, atOnce, func(d sshResult) {
		stop()
		report(d)
		isBarred = isBarred || d.isBarred
		reported++
		next()
	})
}
