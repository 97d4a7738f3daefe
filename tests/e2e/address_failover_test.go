package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestFailoverThroughClusterAddress: a failover that is requested at the cluster address gets its answer,
// and the address then moves. With two candidates the answer comes late, because the vote must move, too.
func TestFailoverThroughClusterAddress(t *testing.T) {
	suite.Require(t, suite.Slow)
	c, err := lab.Up(t.Context(), lab.Config{Nodes: 3, Isolation: lab.IsolationNetns, CandidatePoolSize: 2, MapLease: lease})
	skipWithoutMachines(t, err)
	t.Cleanup(func() {
		if err := c.Down(context.Background()); err != nil {
			t.Error(err)
		}
	})
	w := open(t, c.Dir())

	const address = "10.77.0.99"
	login := w.script("node1", `cd; gnt-cluster modify --master-netdev eth0 --master-ip `+address+`/24 >&2
openssl ecparam -name prime256v1 -genkey -noout -out alice.key
openssl req -new -key alice.key -subj /CN=alice -out alice.csr
gnt-cluster admin add alice --csr alice.csr; cat alice.key`)
	w.script("node3", "cd; cat >alice.pem <<EOF\n"+login+"EOF")

	const curl = "cd; curl -sS -m 30 --cacert /var/lib/rolekey/node/ca.pem --cert alice.pem https://" + address + ":5080"
	const options = " --rapi https://" + address + " --cert alice.pem --key alice.pem"
	awaitHolder := func(node string) {
		w.WaitUntilIdle()
		w.WaitUntil(node+" alone has the address", func(ctx context.Context) error {
			r, err := w.Sh(ctx, "node3", "sh", "-c", curl+"/2/info")
			if err == nil && !strings.Contains(r.Stdout, `"self":"`+node) {
				err = fmt.Errorf("the address answers %.80q %s", r.Stdout, r.Stderr)
			}
			return err
		})
		for _, n := range w.ListOthers(node, w.FindNode(node).Name) {
			if out := w.script(n.Name, "ip address show dev eth0"); strings.Contains(out, address) {
				t.Errorf("%s has the address, too", n.Name)
			}
		}
	}

	awaitHolder("node1")
	w.noteHandover()
	out := w.script("node3", curl+`/2/failover -w '%{http_code} after %{time_total}' -H 'Content-Type: application/json' -d '{"to":"node2"}'`)
	if !strings.Contains(out, `"master":"node2`) || !strings.Contains(out, "200 after") {
		t.Errorf("curl got %s, want 200 and the new master", out)
	}

	awaitHolder("node2")
	w.noteHandover()
	out = w.script("node3", "cd; gnt-cluster master-failover --json --to node1"+options+"; gnt-cluster getmaster"+options)
	if !strings.Contains(out, "handed leadership to node1") || !strings.HasSuffix(out, w.FindNode("node1").Name+"\n") {
		t.Errorf("got %s, want the old master's answer, and node1 as the master", out)
	}
	awaitHolder("node1")
}
