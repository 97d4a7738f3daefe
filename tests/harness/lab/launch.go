package lab

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// prepareDir creates the cluster's directory, a temporary one if dir is empty, and clears out any
// earlier cluster. It returns the absolute path with symlinks resolved, because sshd compares resolved
// paths.
func prepareDir(dir string) (string, error) {
	var err error
	if dir == "" {
		dir, err = os.MkdirTemp("", "rolekey-lab-")
	} else {
		err = os.MkdirAll(dir, 0o755)
	}
	if err != nil {
		return "", fmt.Errorf("create cluster directory: %w", err)
	}

	if dir, err = filepath.Abs(dir); err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return "", fmt.Errorf("resolve cluster directory: %w", err)
	}

	if err := os.Chmod(dir, 0o755); err != nil {
		return "", fmt.Errorf("protect cluster directory: %w", err)
	}
	if err := clearDir(dir); err != nil {
		return "", err
	}
	if err := os.MkdirAll(privateDir(dir), 0o755); err != nil {
		return "", fmt.Errorf("create cluster directory: %w", err)
	}
	return dir, nil
}

// clearDir removes the files of an earlier cluster from dir. It returns an error if that
// cluster still runs, or if the files are not those of a cluster.
func clearDir(dir string) error {
	old, err := filepath.Glob(filepath.Join(dir, "node[0-9]*"))
	if err != nil {
		return fmt.Errorf("list nodes: %w", err)
	}
	if _, err := os.Stat(privateDir(dir)); err != nil {
		if len(old) > 0 {
			return fmt.Errorf("%s contains %s, which does not belong to a cluster: choose another directory", dir, filepath.Base(old[0]))
		}
		return nil
	}

	lock, err := lockDir(dir)
	if err != nil {
		return err
	}
	defer lock.Close()

	if err := Sweep(dir); err != nil && !errors.Is(err, ErrNotRunning) {
		return err
	}
	if err := removeFiles(dir); err != nil {
		return fmt.Errorf("remove the files of an earlier cluster: %w", err)
	}
	return nil
}

// startHolder starts the cluster's supervisor process in new namespaces. With IsolationLoopback, it
// falls back to running without namespaces if the kernel does not allow them.
func (c *Cluster) startHolder(ctx context.Context, cfg Config) error {
	tools, err := findSSH(cfg)
	if err != nil {
		return err
	}

	s := spec{
		Tools: tools, Dir: c.dir, Nodes: cfg.Nodes, Bin: cfg.Bin, Ports: cfg.Ports, Purge: c.temp,
		ReadyMS: cfg.ReadyLimit.Milliseconds(), Namespaces: !cfg.NoNamespaces, Reason: "they were switched off",
		Machines: cfg.Isolation == IsolationNetns,
	}

	if s.Machines {
		s.Reason = ""
		return c.tryHolder(ctx, s, namespaceAttr())
	}
	if s.Namespaces {
		err := c.tryHolder(ctx, s, namespaceAttr())
		if !errors.Is(err, ErrNoNamespaces) {
			return err
		}
		fmt.Fprintf(c.progress, "cannot create namespaces here, so partitions will not work: %v\n", err)
		s.Namespaces, s.Reason = false, err.Error()
	}
	return c.tryHolder(ctx, s, &syscall.SysProcAttr{Setsid: true})
}

func (c *Cluster) tryHolder(ctx context.Context, s spec, attr *syscall.SysProcAttr) error {
	log, err := os.OpenFile(holderLogPath(c.dir), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("open holder's log: %w", err)
	}
	defer log.Close()

	report, theirs, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("make pipe: %w", err)
	}
	defer report.Close()

	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find own program: %w", err)
	}
	cmd := exec.Command(exe)
	cmd.Args = []string{"devcluster-holder", s.Dir}
	cmd.Env = append(os.Environ(), holderEnv+"=1")
	cmd.Dir = "/" // a working directory that is never removed
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = []*os.File{theirs}
	cmd.SysProcAttr = attr
	lifeline, err := cmd.StdinPipe()
	if err != nil {
		return fmt.Errorf("make pipe: %w", err)
	}

	err = cmd.Start()
	theirs.Close()
	if err != nil {
		lifeline.Close()
		return startError(err, attr)
	}

	gone := make(chan struct{})
	go func() {
		_ = cmd.Wait() // ignore the error: failures appear in the process's log
		close(gone)
	}()

	if err := greetHolder(ctx, s, lifeline, report); err != nil {
		lifeline.Close()
		<-gone
		return err
	}
	c.lifeline, c.gone = lifeline, gone
	return nil
}

// startError wraps an error from starting the cluster's supervisor process. The result matches
// ErrNoNamespaces if the kernel refused to create the namespaces in attr.
func startError(err error, attr *syscall.SysProcAttr) error {
	for _, e := range []error{syscall.EPERM, syscall.EACCES, syscall.EINVAL, syscall.ENOSPC, syscall.ENOSYS, syscall.EUSERS} {
		if attr.Cloneflags != 0 && errors.Is(err, e) {
			return kindf(kindNoNamespaces, "create namespaces: %v", e)
		}
	}
	return fmt.Errorf("start holder: %w", err)
}

// greetHolder sends the configuration s to a newly started supervisor process, and waits for it to
// report whether the setup succeeded.
func greetHolder(ctx context.Context, s spec, lifeline io.Writer, report *os.File) error {
	stop := context.AfterFunc(ctx, func() { report.Close() })
	defer stop()

	if err := json.NewEncoder(lifeline).Encode(s); err != nil {
		return fmt.Errorf("start holder: %w; its log ends with:\n%s", err, tail(holderLogPath(s.Dir), 8))
	}

	var r reply
	if err := json.NewDecoder(bufio.NewReader(report)).Decode(&r); err != nil {
		return fmt.Errorf("start holder: no report: %w; its log ends with:\n%s", errors.Join(ctx.Err(), err), tail(holderLogPath(s.Dir), 8))
	}
	if r.Error != nil {
		return fmt.Errorf("start holder: %w", r.Error)
	}
	return nil
}
