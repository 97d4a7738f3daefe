package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// netns is the cluster whose nodes are machines of their own (isolation netns),
// brought up when a test first asks for it.
var netns struct {
	once sync.Once
	lab  *lab.Cluster
	err  error
}

// machines returns a cluster of three machines in its normal state: node1 is the only
// candidate. Its daemons run without --root, SSH uses port 22, and every node has an IPv4
// and an IPv6 address. Node.File(path) is the path of a node's file. The test is skipped
// where such a cluster is impossible.
func machines(t *testing.T) *world {
	t.Helper()
	netns.once.Do(func() {
		netns.lab, netns.err = lab.Up(context.Background(), lab.Config{
			Nodes: 3, Isolation: lab.IsolationNetns, CandidatePoolSize: 1, MapLease: lease, Progress: os.Stderr,
		})
	})
	skipWithoutMachines(t, netns.err)
	return borrow(t, netns.lab.Dir(), "node1")
}

func skipWithoutMachines(t *testing.T, err error) {
	t.Helper()
	if errors.Is(err, lab.ErrNeedsRoot) || errors.Is(err, lab.ErrNoNamespaces) {
		t.Skipf("needs nodes with namespaces of their own: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// endMachines ends the cluster if it was started.
func endMachines() error {
	if netns.lab == nil {
		return nil
	}
	return netns.lab.Down(context.Background())
}

// TestMachinesFollowRoles: root on a candidate can log in to every node, with names and
// with both address families, at the real paths and on port 22. Root on other nodes
// cannot.
func TestMachinesFollowRoles(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	master, other, n := w.FindNode("node1"), w.FindNode("node2"), w.FindNode("node3")
	w.Check(w.logins(master, n, nil))
	w.Check(w.logins(n, other, kit.ShutOut))

	w.admin(0, "gnt-node", "modify", "-C", "yes", n.Name)
	w.WaitUntilIdle()
	w.Check(w.logins(n, other, nil))
	w.Check(w.logins(n, master, nil))
	loot := w.rob(n.Name)
	key := filepath.Join(t.TempDir(), "stolen")
	w.Check(os.WriteFile(key, loot.SSHKey, 0o600))
	w.Check(w.LoginWith(w.Ctx, key, n, other))
	session, err := w.Spawn(w.Ctx, lab.Cmd{Node: n.Name, Args: []string{"ssh", other.Addresses[1], "hostname; cat"}, Stderr: t.Output()})
	w.Check(err)
	if line, err := bufio.NewReader(session.Stdout).ReadString('\n'); line != other.Name+"\n" {
		t.Errorf("a session over IPv6: %q, %v", line, err)
	}

	w.admin(0, "gnt-node", "modify", "-C", "no", n.Name)
	if code, err := session.Wait(); code != 255 || err != nil {
		t.Errorf("the session of the node that was demoted: code %d, %v", code, err)
	}
	w.Check(w.logins(n, other, kit.ShutOut))
	w.Check(w.logins(n, master, kit.ShutOut))
	w.Check(kit.ShutOut(w.LoginWith(w.Ctx, key, n, other)))
	w.refused(loot.Caller(loot.Candidate), w.Noded(other), "/v1/state", "not_in_map")
	if _, err := os.Lstat(n.File("/var/lib/rolekey/ssh/id")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the former candidate's key: %v", err)
	}
	w.VerifyCluster()
}

// logins logs in with the name and with every address. judge, if set, checks the result.
func (w *world) logins(from, to lab.Node, judge func(error) error) error {
	var g errgroup.Group
	for _, dest := range append([]string{to.Name, to.Short()}, to.Addresses...) {
		g.Go(func() error {
			err := w.LoginAt(w.Ctx, from, to, dest)
			if judge != nil {
				err = judge(err)
			}
			if err != nil {
				return fmt.Errorf("from %s to %s: %w", from.Short(), dest, err)
			}
			return nil
		})
	}
	return g.Wait()
}

// TestMachinesCutOff: a partition blocks both address families silently, and does no harm
// after it heals.
func TestMachinesCutOff(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	master, n := w.FindNode("node1"), w.FindNode("node3")
	w.Check(w.Partition(w.Ctx, n.Name))
	for _, address := range n.Addresses {
		r, err := w.Sh(w.Ctx, master.Name, "ssh", "-o", "BatchMode=yes", "-o", "ConnectTimeout=1", address, "true")
		if err != nil || r.Code != 255 || !strings.Contains(r.Stderr, "timed out") {
			t.Errorf("ssh %s over a cut: %+v, %v", address, r.Result, err)
		}
	}
	if err := w.LoginAt(w.Ctx, master, w.FindNode("node2"), "node2"); err != nil {
		t.Errorf("between nodes on one side: %v", err)
	}
	w.WaitUntil("the node that is cut off is stale", func(ctx context.Context) error {
		r, err := w.Sh(ctx, n.Name, "noded", "status")
		if err == nil && !strings.Contains(strings.ToLower(r.Stdout), "stale") {
			err = errors.New(r.Stdout)
		}
		return err
	})
	w.Check(w.Heal(w.Ctx))
	w.WaitUntilIdle()
	w.Check(w.logins(master, n, nil))
	w.VerifyCluster()
}

// TestMachinesLeaveNothing: when the holder ends, in whatever way, everything that it
// created on this machine is gone.
func TestMachinesLeaveNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	requireCluster(t)
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	mounts, devices := traces(t)
	c, err := lab.Up(ctx, lab.Config{Nodes: 2, Isolation: lab.IsolationNetns, Dir: t.TempDir(), Bare: true})
	skipWithoutMachines(t, err)
	st, err := c.State(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(st.Holder, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	for _, n := range st.Nodes {
		for _, pid := range []int{n.Init, n.PIDs.SSHD, n.PIDs.Noded, n.PIDs.Masterd} {
			if _, err := kit.Until(ctx, limit, func(context.Context) error {
				if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
					return fmt.Errorf("process %d of %s is there: %v", pid, n.Name, err)
				}
				return nil
			}); err != nil {
				t.Error(err)
			}
		}
	}
	// A mount leaves every namespace when another program removes its folder, so only new ones count.
	m, d := traces(t)
	if m = slices.DeleteFunc(m, func(mount string) bool { return slices.Contains(mounts, mount) }); len(m) > 0 || d != devices {
		t.Errorf("new mounts: %q; the devices %q became %q", m, devices, d)
	}
	if err := lab.Sweep(c.Dir()); err != nil {
		t.Error(err)
	}
}

// traces are the mounts, each as its ID and place, and the network devices of this process's namespaces.
func traces(t *testing.T) (mounts []string, devices string) {
	t.Helper()
	b, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		t.Fatal(err)
	}
	list, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range list {
		devices += i.Name + " "
	}
	for line := range strings.Lines(string(b)) {
		fields := strings.Fields(line)
		mounts = append(mounts, fields[0]+" "+fields[4])
	}
	return mounts, devices
}
