package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/tests/harness/checkout"
)

// MaxNodes is the maximum number of nodes in a cluster. A node's number must fit into the last byte of
// its IPv4 address.
const MaxNodes = 250

// Config configures a cluster. Nodes is required.
type Config struct {
	Nodes int

	// Dir is the cluster's directory. It must not be in use by a running cluster. The files of an
	// earlier cluster are replaced. If Dir is empty, Up uses a temporary directory that is removed with
	// the cluster.
	Dir string

	// Isolation is IsolationLoopback (the default) or IsolationNetns. With IsolationNetns, Up returns
	// ErrNeedsRoot unless it runs as root.
	Isolation string

	// Bin is the directory that contains noded, masterd and the commands. If Bin is empty, Up builds
	// these programs from the source tree. In a test, they are built with longer timeouts (see package
	// slack). Otherwise they are built as they are shipped.
	Bin string

	// Ports are the ports of the daemons. The default is cluster.DefaultPorts, except that sshd uses
	// port 2222 with IsolationLoopback.
	Ports cluster.Ports

	// CandidatePoolSize, MapLease and InitArgs are passed to "gnt-cluster init". Zero values select
	// that command's defaults.
	CandidatePoolSize int
	MapLease          time.Duration
	InitArgs          []string

	// NoNamespaces makes the cluster use the host's loopback interface even if namespaces are
	// available.
	NoNamespaces bool

	// NoSSH starts no sshd, and creates the cluster with --no-ssh-setup. It needs IsolationLoopback.
	NoSSH bool

	// Bare starts the daemons without creating a cluster.
	Bare bool

	// Detach lets the cluster outlive the process that called Up.
	Detach bool

	// ReadyLimit is the timeout for starting one daemon (default 30 s). FormLimit is the timeout for
	// initializing the cluster and joining all nodes (default 1 minute plus 10 s per node).
	ReadyLimit, FormLimit time.Duration

	// Progress receives a line for each step, and the last lines of the relevant logs when
	// a step fails. It may be nil.
	Progress io.Writer
}

// Cluster is a running cluster.
type Cluster struct {
	dir      string
	temp     bool
	progress io.Writer

	// lifeline is the standard input of the holder, the cluster's supervisor process. Closing this pipe
	// stops a cluster that is not detached. Only Up sets the fields lifeline and gone; they are nil in
	// a Cluster returned by Open.
	lifeline io.Closer
	gone     <-chan struct{} // closed when the cluster's supervisor process has exited
}

func (c Config) withDefaults() (Config, error) {
	if c.Nodes < 1 || c.Nodes > MaxNodes {
		return c, fmt.Errorf("%d nodes: want 1 to %d", c.Nodes, MaxNodes)
	}

	switch c.Isolation {
	case "", IsolationLoopback:
		c.Isolation = IsolationLoopback
	case IsolationNetns:
		if os.Geteuid() != 0 {
			return c, ErrNeedsRoot
		}
		if c.NoNamespaces {
			return c, errors.New("isolation netns is nothing without namespaces: use loopback")
		}
	default:
		return c, fmt.Errorf("isolation %q: want loopback or netns", c.Isolation)
	}

	if c.Ports == (cluster.Ports{}) {
		c.Ports = cluster.DefaultPorts
		if c.Isolation == IsolationLoopback {
			c.Ports.SSH = 2222
		}
	}
	if !c.Ports.Valid() {
		return c, errors.New("ports: one is missing or used twice")
	}

	if c.Bin == "" {
		var err error
		if c.Bin, err = c.preparePrograms(); err != nil {
			return c, err
		}
	}

	if c.ReadyLimit == 0 {
		c.ReadyLimit = 30 * time.Second
	}
	if c.FormLimit == 0 {
		c.FormLimit = time.Minute + time.Duration(c.Nodes)*10*time.Second
	}
	if c.Progress == nil {
		c.Progress = io.Discard
	}
	return c, nil
}

// preparePrograms builds Rolekey's programs from the source tree and returns their directory. Unless
// c.NoSSH is set, it also downloads an sshd if the host has none.
func (c Config) preparePrograms() (string, error) {
	programs := checkout.Programs
	if testing.Testing() {
		programs = checkout.LabPrograms
	}
	bin, err := programs.Build()
	if err == nil && !c.NoSSH {
		_, err = checkout.FindSSHD()
	}
	return bin, err
}

// Up starts a cluster and waits until all nodes have the same fresh candidate map. On failure it cleans
// up everything, except that it keeps the files if the caller specified cfg.Dir.
func Up(ctx context.Context, cfg Config) (*Cluster, error) {
	if !mainCalled {
		return nil, errors.New("lab.Up needs lab.Main at the start of the program")
	}
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}

	c := &Cluster{progress: cfg.Progress, temp: cfg.Dir == ""}
	if c.dir, err = prepareDir(cfg.Dir); err != nil {
		return nil, err
	}

	if cfg.Bin, err = filepath.Abs(cfg.Bin); err == nil {
		err = errors.Join(checkDir(c.dir), checkDir(cfg.Bin))
	}
	if err == nil {
		err = c.startHolder(ctx, cfg)
	}
	if err != nil {
		c.removeTemp()
		return nil, err
	}

	if err := c.bringUp(ctx, cfg); err != nil {
		c.abandon()
		return nil, err
	}
	return c, nil
}

// bringUp starts the daemons of all nodes concurrently. Unless cfg.Bare is set, it then initializes the
// cluster and joins the nodes.
func (c *Cluster) bringUp(ctx context.Context, cfg Config) error {
	st, err := c.State(ctx)
	if err != nil {
		return err
	}
	if st.Lax != "" && !cfg.NoSSH {
		fmt.Fprintf(c.progress, "warning: sshd runs with StrictModes off, since %s and no mount namespace hides it\n", st.Lax)
	}

	fmt.Fprintf(c.progress, "starting %d nodes in %s\n", len(st.Nodes), c.dir)
	g, gctx := errgroup.WithContext(ctx)
	for _, n := range st.Nodes {
		g.Go(func() error { return c.Start(gctx, n.Name) })
	}
	if err := g.Wait(); err != nil {
		return err
	}

	if !cfg.Bare {
		if err := c.form(ctx, cfg, st.Nodes); err != nil {
			return err
		}
	}
	if cfg.Detach {
		if _, err := c.call(ctx, request{Op: opDetach}); err != nil {
			return err
		}
	}

	fmt.Fprintf(c.progress, "cluster is up: %d nodes\n", len(st.Nodes))
	return nil
}

// abandon stops everything that a failed Up has started. It works even if the context of Up is already
// done.
func (c *Cluster) abandon() {
	c.lifeline.Close()
	<-c.gone
	c.removeTemp()
}

func (c *Cluster) removeTemp() {
	if c.temp {
		_ = os.RemoveAll(c.dir) // best effort: the caller has an error already
	}
}

// Down ends all processes of the cluster and removes its files from Dir.
func (c *Cluster) Down(ctx context.Context) error {
	if err := c.Shutdown(ctx); err != nil {
		return err
	}
	if err := purgeDir(c.dir); err != nil {
		return fmt.Errorf("remove cluster's files: %w", err)
	}
	return nil
}

// Shutdown ends all processes of the cluster, but keeps the nodes' files for inspection.
func (c *Cluster) Shutdown(ctx context.Context) error {
	conn, err := c.dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	if err := writeRequest(conn, request{Op: opDown}, nil); err != nil {
		return err
	}
	if _, err := readReply(json.NewDecoder(conn)); err != nil {
		return err
	}

	return c.awaitGone(ctx)
}

// awaitGone waits for the cluster's supervisor process to exit. If another process started the
// supervisor, awaitGone polls the lock on the cluster's directory. Releasing that lock is the
// supervisor's last step.
func (c *Cluster) awaitGone(ctx context.Context) error {
	if c.gone != nil {
		select {
		case <-c.gone:
			c.lifeline.Close()
			return nil
		case <-ctx.Done():
			return fmt.Errorf("wait for holder: %w", ctx.Err())
		}
	}

	err := task.Retry(ctx, task.Backoff{First: 5 * time.Millisecond, Max: 200 * time.Millisecond}, func() (bool, error) {
		f, err := lockDir(c.dir)
		if f != nil {
			f.Close()
		}
		return err == nil || errors.Is(err, os.ErrNotExist), nil
	})
	if err != nil {
		return fmt.Errorf("wait for holder: %w", ctx.Err())
	}
	return nil
}
