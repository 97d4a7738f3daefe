package hooks

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
	"rolekey/rpc"
)

// Runner runs this node's hook scripts at the master's request.
type Runner struct {
	audit   *audit.Log
	dir     string          // top-level hooks directory
	above   []string        // parent directories of dir, whose permissions are also checked
	slots   chan struct{}   // semaphore that limits concurrent calls to maxCalls
	script  time.Duration   // timeout for one script
	phase   time.Duration   // total timeout for all scripts of one call
	running sync.WaitGroup  // counts the scripts that are still running
	owners  map[uint32]bool // UIDs that may own scripts: root and this daemon's user
}

// maxCalls limits the calls that run scripts at the same time.
const maxCalls = 4

// New returns a Runner for the scripts in this machine's hooks directory.
func New(at paths.Layout, log *audit.Log) *Runner {
	return &Runner{
		audit:  log,
		dir:    at.HooksDir(),
		above:  []string{at.ConfigDir()},
		slots:  make(chan struct{}, maxCalls),
		script: rpc.HookScriptLimit,
		phase:  rpc.HookPhaseLimit,
		owners: trustedOwners(),
	}
}

// Serve runs the scripts of one hook and phase, and returns their results. The audit log
// gets a line for each script.
func (h *Runner) Serve(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.HooksRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	if err := req.Check(); err != nil {
		return nil, err
	}

	reply, err := h.run(ctx, req, func(start func() error) error { return rpc.Effect(ctx, start) })
	for _, r := range reply.Results {
		h.audit.Write(audit.Event{
			Act:     audit.HookRun,
			Outcome: outcomes[r.Status],
			Caller:  q.Caller(),
			Op:      req.Hook + " " + req.Phase,
			Target:  r.Script,
			Version: q.Stamp.Version,
		})
	}

	return reply, err
}

var outcomes = map[rpc.HookStatus]audit.Outcome{
	rpc.HookSucceeded: audit.OK, rpc.HookFailed: audit.Failed, rpc.HookRefused: audit.Refused,
}

// Has reports whether running the given hook and phase would produce any result: there are scripts, or
// their directory is unsafe or unreadable.
func (h *Runner) Has(hook, phase string) bool { return len(h.find(hook+"-"+phase+".d")) > 0 }

// run runs the scripts for req, if there are any, one after another. The start of each script is
// wrapped in a call of effect(), which checks that the caller is still authorized. If that check fails,
// no further script is started.
func (h *Runner) run(ctx context.Context, req rpc.HooksRequest, effect func(func() error) error) (rpc.HooksReply, error) {
	folder := req.Hook + "-" + req.Phase + ".d"
	found := h.find(folder)
	reply := rpc.HooksReply{Results: []rpc.HookResult{}}
	if req.Phase == rpc.HooksPre {
		reply.NoPost = !h.Has(req.Hook, rpc.HooksPost)
	}
	if len(found) == 0 {
		return reply, nil
	}

	select {
	case h.slots <- struct{}{}:
		defer func() { <-h.slots }()
	default:
		return reply, cluster.Errorf(cluster.CodeBusy, "this node runs hooks of %d other calls", maxCalls)
	}

	end := time.Now().Add(h.phase)
	room := maxOutput
	for _, s := range found {
		r := rpc.HookResult{Script: s.name, Status: rpc.HookRefused, Reason: s.refused}
		if s.refused == "" {
			limit := min(h.script, time.Until(end))
			out := &output{left: min(room, maxScriptOutput)}
			reason, err := h.runScript(ctx, filepath.Join(h.dir, folder, s.name), req.Environ(), out, limit, effect)
			if err != nil && reason != "" {
				reply.Results = append(reply.Results, rpc.HookResult{Script: s.name, Status: rpc.HookFailed, Reason: reason})
			}
			if err != nil {
				return reply, err
			}

			r.Status = rpc.HookSucceeded
			r.Reason = reason
			r.Output = out.text()
			if reason != "" {
				r.Status = rpc.HookFailed
			}
			room -= len(r.Output)
		}

		reply.Results = append(reply.Results, r)
	}

	return reply, nil
}

// drainDelay is how long to wait for output after a script has ended, because background
// processes may still write.
const drainDelay = 500 * time.Millisecond

// runScript runs a single script. It returns the reason why the script failed, or "" on success. A
// non-nil err means that the master's call was cancelled or has lost its authorization. If both results
// are set, the script had already started and was killed.
func (h *Runner) runScript(
	ctx context.Context, path string, env []string, out *output, limit time.Duration, effect func(func() error) error,
) (reason string, err error) {
	if limit <= 0 {
		return fmt.Sprintf("not run: the scripts before it took all of %s", h.phase), nil
	}

	cmd := exec.Command(path)
	cmd.Env = env
	cmd.Dir = "/"
	cmd.Stdout = out
	cmd.Stderr = out
	cmd.WaitDelay = drainDelay
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // give the script its own process group and no terminal

	var failed error
	if err := effect(func() error { failed = cmd.Start(); return nil }); err != nil {
		return "", err
	}
	if failed != nil {
		return "cannot be started: " + notStarted(path, failed), nil
	}

	ended := make(chan error, 1)
	h.running.Go(func() { ended <- cmd.Wait() })
	timer := time.NewTimer(limit)
	defer timer.Stop()

	select {
	case err := <-ended:
		return endOfScript(err), nil
	case <-timer.C:
		kill(cmd)
		return fmt.Sprintf("killed after %s", limit.Round(time.Millisecond)), nil
	case <-ctx.Done():
		kill(cmd)
		return "killed: its caller is gone", fmt.Errorf("run hooks: %w", context.Cause(ctx))
	}
}

// kill ends a script with its process group. It does not wait, because a process that
// hangs in the kernel dies only when the kernel releases it.
func kill(cmd *exec.Cmd) { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }

func endOfScript(err error) string {
	var exit *exec.ExitError
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		return ""
	case errors.As(err, &exit) && exit.Exited():
		return fmt.Sprintf("exit code %d", exit.ExitCode())
	default:
		return err.Error() // such as "signal: killed"
	}
}

// Wait blocks until all scripts have exited. It must not be called while Serve is running.
func (h *Runner) Wait() { h.running.Wait() }
