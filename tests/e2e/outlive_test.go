package e2e

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestMachinesGanetiClientOutlivesMaster: a script with Ganeti's own client uses the cluster
// address. It continues after the master is killed, if it repeats calls for which the
// client raises an error.
func TestMachinesGanetiClientOutlivesMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	script, err := filepath.Abs("testdata/ganeti_outlive.py")
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("../../tools/install/fetch-ganeti-client.sh").Output()
	if err != nil {
		t.Skipf("Ganeti's client cannot be had here: %v", err)
	}
	w := machines(t)
	w.rest("node1", "node2", "node3")
	first := w.FindMaster()
	defer func() {
		w.WaitUntil("the first master is master again", func(context.Context) error {
			if w.FindMaster() == first {
				return nil
			}
			r, err := w.tryAdmin("gnt-cluster", "master-failover", "--to", first)
			if err == nil {
				err = r.Want(0) // a node that was just started may be too far behind
			}
			return err
		})
		w.rest(w.FindNode(first).Short())
	}()
	address := w.freeAddress(first)
	w.admin(0, "gnt-cluster", "modify", "--master-netdev", "eth0", "--master-ip", address)
	defer w.admin(0, "gnt-cluster", "modify", "--no-master-ip")
	w.script(first, `umask 077; printf 'ganeti password\n' >/tmp/pw; gnt-cluster rapi-user add ganeti --permission write --password-file /tmp/pw; rm /tmp/pw`)
	defer w.admin(0, "gnt-cluster", "rapi-user", "remove", "ganeti")
	watcher := w.ListOthers(first)[0]
	bring := func(from, to string) string { // ours may be where the node has its own
		w.Check(exec.Command("cp", "-r", from, w.FindNode(watcher.Name).File(to)).Run())
		return to
	}
	var modules []string
	for i, dir := range filepath.SplitList(strings.TrimSpace(string(out))) {
		modules = append(modules, bring(dir, fmt.Sprintf("/root/modules%d", i)))
	}
	const changes = 20
	w.undo("gnt-node remove-tags " + watcher.Name + " $(gnt-node list-tags " + watcher.Name + ")")
	p, err := w.Spawn(w.Ctx, lab.Cmd{
		Node: watcher.Name, Stderr: t.Output(), Env: []string{"PYTHONPATH=" + strings.Join(modules, ":")},
		Args: []string{
			"/usr/bin/python3", bring(script, "/root/outlive.py"), strings.Split(address, "/")[0], "5080", "ganeti", "ganeti password",
			"/var/lib/rolekey/node/ca.pem", watcher.Name, strconv.Itoa(changes),
		},
	})
	w.Check(err)
	done := 0
	for lines := bufio.NewScanner(p.Stdout); lines.Scan(); {
		t.Log(lines.Text())
		if strings.HasPrefix(lines.Text(), "done ") {
			if done++; done == 4 {
				w.Check(w.Kill(w.Ctx, first, lab.All))
			}
		}
	}
	code, err := p.Wait()
	w.Check(err)
	if code != 0 || done != changes {
		t.Errorf("the script ends with %d after %d changes", code, done)
	}
	next, _, err := w.AwaitMaster(w.Ctx, limit, first)
	w.Check(err)
	t.Logf("%s was the master, %s is", first, next)
	w.Check(w.Start(w.Ctx, first))
	w.WaitUntilIdle()
}

// freeAddress is one of a node's network that nobody has.
func (w *world) freeAddress(node string) string {
	own := w.FindNode(node).Addresses[0]
	return own[:strings.LastIndexByte(own, '.')+1] + "199/24"
}
