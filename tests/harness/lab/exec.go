package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

// outputDelay is how long to read output after a command has ended, because its
// background processes may still write.
const outputDelay = 5 * time.Second

// Cmd is a command to run inside a cluster.
type Cmd struct {
	// Node is the node on which to run the command. With IsolationLoopback, the command gets the node's
	// ROLEKEY_ROOT and HOME, and the node's own ssh in PATH. With IsolationNetns, it runs in the node's
	// namespaces. If Node is empty, the command runs in the cluster's namespaces, but not on any node.
	Node string
	Args []string

	// Env is added to the caller's environment.
	Env []string

	// Stdin, Stdout and Stderr may be nil. Run then supplies empty input and captures the output in its
	// Result. Spawn instead provides the pipes Process.Stdin and Process.Stdout, and discards standard
	// error.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Result is the output of a command and its exit code, which is 128+N after signal N.
type Result struct {
	Stdout, Stderr string
	Code           int
}

// Exec runs a command on a node and waits for it. An exit code other than 0 is not an
// error.
func (c *Cluster) Exec(ctx context.Context, node string, argv ...string) (Result, error) {
	return c.Run(ctx, Cmd{Node: node, Args: argv})
}

// Run runs a command and waits for it. Standard output and standard error are captured in the Result,
// unless cmd.Stdout or cmd.Stderr redirects them. If ctx is done, the command is killed.
func (c *Cluster) Run(ctx context.Context, cmd Cmd) (Result, error) {
	var out, errOut bytes.Buffer
	if cmd.Stdout == nil {
		cmd.Stdout = &out
	}
	if cmd.Stderr == nil {
		cmd.Stderr = &errOut
	}

	p, err := c.Spawn(ctx, cmd)
	if err != nil {
		return Result{Code: -1}, err
	}
	code, err := p.Wait()
	return Result{Stdout: out.String(), Stderr: errOut.String(), Code: code}, err
}

// Process is a command that runs inside the cluster.
type Process struct {
	// Stdin and Stdout are pipes to and from the command. Each is set only if the corresponding field
	// of Cmd was nil. The caller may read Stdout until EOF, and must read it if the command prints more
	// than a pipe can buffer.
	Stdin  io.WriteCloser
	Stdout io.ReadCloser

	pid    int
	conn   *net.UnixConn
	dec    *json.Decoder
	stop   func() bool
	ctx    context.Context
	copies sync.WaitGroup
	pipes  []*os.File // read ends of the output pipes; the WaitGroup copies tracks their readers

	once sync.Once
	code int
	err  error
}

// Spawn starts a command without waiting for it. Calling Process.Kill or canceling ctx kills the
// command's whole process group. The caller must call Wait on the result.
func (c *Cluster) Spawn(ctx context.Context, cmd Cmd) (*Process, error) {
	p := &Process{ctx: ctx, code: -1}
	files, err := p.connectPipes(cmd)
	defer closeAll(files)
	if err != nil {
		p.closePipes()
		return nil, err
	}
	if err := p.begin(c, cmd, files); err != nil {
		p.closePipes()
		return nil, err
	}
	return p, nil
}

// SpawnFiles is like Spawn, but the command inherits stdin, stdout and stderr directly, as it would
// from a shell. The streams in cmd are ignored. The caller must call Wait on the result.
func (c *Cluster) SpawnFiles(ctx context.Context, cmd Cmd, stdin, stdout, stderr *os.File) (*Process, error) {
	p := &Process{ctx: ctx, code: -1}
	if err := p.begin(c, cmd, []*os.File{stdin, stdout, stderr}); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *Process) begin(c *Cluster, cmd Cmd, files []*os.File) error {
	dir, err := os.Getwd()
	if err != nil {
		dir = "/"
	}

	var replaced []string
	for _, variable := range cmd.Env {
		name, _, _ := strings.Cut(variable, "=")
		replaced = append(replaced, name)
	}
	req := request{Op: opExec, Argv: cmd.Args, Env: append(without(os.Environ(), replaced...), cmd.Env...), Dir: dir}
	if cmd.Node != "" {
		req.Nodes = []string{cmd.Node}
	}

	if p.conn, err = c.dial(p.ctx); err != nil {
		return err
	}
	p.stop = context.AfterFunc(p.ctx, func() { p.conn.Close() })
	p.dec = json.NewDecoder(p.conn)

	var r reply
	if err = writeRequest(p.conn, req, files); err == nil {
		r, err = readReply(p.dec)
	}
	if err != nil {
		p.stop()
		p.conn.Close()
		return fmt.Errorf("exec %q: %w", cmd.Args, err)
	}
	p.pid = r.PID
	return nil
}

// connectPipes connects pipes to the streams in cmd, and returns the files to pass to the command as
// its stdin, stdout and stderr.
func (p *Process) connectPipes(cmd Cmd) (files []*os.File, err error) {
	in, ours, err := os.Pipe()
	if err != nil {
		return files, fmt.Errorf("make pipe: %w", err)
	}
	files = append(files, in)
	p.feed(cmd.Stdin, ours)

	out, theirs, err := os.Pipe()
	if err != nil {
		return files, fmt.Errorf("make pipe: %w", err)
	}
	files = append(files, theirs)
	if cmd.Stdout == nil {
		p.Stdout = out
	} else {
		p.drain(cmd.Stdout, out)
	}

	if cmd.Stderr == nil {
		null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
		if err != nil {
			return files, fmt.Errorf("open null device: %w", err)
		}
		return append(files, null), nil
	}

	out, theirs, err = os.Pipe()
	if err != nil {
		return files, fmt.Errorf("make pipe: %w", err)
	}
	p.drain(cmd.Stderr, out)
	return append(files, theirs), nil
}

// feed copies src to pipe, the command's standard input, in the background. If src is nil, it exposes
// the pipe as p.Stdin instead. Nothing waits for the copy, because a read from src may still block
// after the command has exited.
func (p *Process) feed(src io.Reader, pipe *os.File) {
	if src == nil {
		p.Stdin = pipe
		return
	}
	go func() {
		_, _ = io.Copy(pipe, src) // ignore the error: the command need not read all its input
		pipe.Close()
	}()
}

func (p *Process) drain(dst io.Writer, pipe *os.File) {
	p.pipes = append(p.pipes, pipe)
	p.copies.Go(func() { _, _ = io.Copy(dst, pipe) })
}

func (p *Process) closePipes() {
	if p.Stdin != nil {
		p.Stdin.Close()
	}
	if p.Stdout != nil {
		p.Stdout.Close()
	}
	closeAll(p.pipes)
	p.copies.Wait()
}

// PID is the command's process id.
func (p *Process) PID() int { return p.pid }

// Signal sends a signal to the command's process group.
func (p *Process) Signal(sig syscall.Signal) error {
	if _, err := p.conn.Write([]byte{byte(sig)}); err != nil {
		return fmt.Errorf("signal command: %w", err)
	}
	return nil
}

// Kill ends the command and its process group with SIGKILL.
func (p *Process) Kill() error { return p.Signal(syscall.SIGKILL) }

// Wait waits until the command has exited and its output has been copied, and returns the exit code. It
// first closes p.Stdin, because most commands wait for EOF. p.Stdout stays readable. Wait may be called
// repeatedly.
func (p *Process) Wait() (int, error) {
	p.once.Do(func() {
		if p.Stdin != nil {
			p.Stdin.Close()
		}

		r, err := readReply(p.dec)
		p.stop()
		p.conn.Close()
		p.finishOutput()

		switch {
		case err != nil && p.ctx.Err() != nil:
			p.err = fmt.Errorf("exec: %w", p.ctx.Err())
		case err != nil:
			p.err = fmt.Errorf("exec: %w", err)
		case r.Exit == nil:
			p.err = errors.New("exec: no exit code")
		default:
			p.code = *r.Exit
		}
	})
	return p.code, p.err
}

// finishOutput waits up to outputDelay for the command's remaining output to be copied, and closes the
// pipes.
func (p *Process) finishOutput() {
	for _, f := range p.pipes {
		_ = f.SetReadDeadline(time.Now().Add(outputDelay)) // ignore the error: pipes support deadlines
	}
	p.copies.Wait()
	closeAll(p.pipes)
}
