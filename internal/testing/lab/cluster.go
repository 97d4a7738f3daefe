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
	"rolekey/internal/testing/checkout"
)

// MaxNodes is the size of the largest cluster, which one byte of the address limits.
const MaxNodes = 250

// Config configures a cluster. Nodes is required.
type Config struct {
	Nodes int
	// Dir is the cluster's folder. No cluster may be running in it. The files of an
	// earlier cluster are replaced. Empty means a temporary folder that is removed with
	// the cluster.
	Dir string
	// Isolation is IsolationLoopback, the default, or IsolationNetns, which returns
	// ErrNeedsRoot without root.
	Isolation string
	// Bin holds noded, masterd and the commands. By default, Up builds them from the source
	// tree: for a test with longer time limits (see package slack), and otherwise as they are shipped.
	Bin string
	// Ports default to Rolekey's own, and for sshd to 2222 with loopback.
	Ports cluster.Ports
	// CandidatePoolSize, MapLease and InitArgs are passed to gnt-cluster init. Zero values
	// mean its defaults.
	CandidatePoolSize int
	MapLease          time.Duration
	InitArgs          []string
	// NoNamespaces uses the host's loopback even where namespaces work.
	NoNamespaces bool
	// NoSSH starts no sshd, and creates the cluster with --no-ssh-setup. It needs IsolationLoopback.
	NoSSH bool
	// Bare starts the daemons without creating a cluster.
	Bare bool
	// Detach lets the cluster outlive the process that called Up.
	Detach bool
	// ReadyLimit bounds the start of one daemon (default 30 s), FormLimit the
	// forming of the whole cluster (default 1 minute and 10 s per node).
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

	// These belong to the process that called Up; they are nil after Open.
	lifeline io.Closer
	gone     <-chan struct{} // closed when the holder has ended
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

// preparePrograms builds the default programs and returns their folder. It fetches an sshd if the
// machine has none.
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

// Up starts a cluster and returns when all nodes have the same fresh map. After an error
// it removes everything except the files in a given Dir.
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

// bringUp starts the daemons of all nodes at once and forms the cluster.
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

// abandon stops everything that Up has started, even if its context has ended.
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

// awaitGone waits until the holder releases the lock of the folder, which is its last
// action.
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
