package release

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/vcluster"
	"rolekey/tools/client"
	"rolekey/tools/ganeti/rolesync"
)

// runAdopted starts four nodes with real daemons in virtual time, and adopts a Ganeti with three candidates.
func runAdopted(t *testing.T, scenario func(*testing.T, *vcluster.Cluster, Client)) {
	t.Parallel()
	opts := vcluster.Options{Pool: 1, Recovery: must(vcluster.NewIdentity()).Recipient().String(), Lease: time.Minute}
	vcluster.Run(t, 4, opts, func(t *testing.T, c *vcluster.Cluster) {
		connect := func() *client.Client {
			return client.NewTunneled(c.Node(1).Paths(), client.DialFunc(c.Node(1).DialMasterd), nil)
		}
		client := Client{Master: &rolesync.Conn{Client: connect()}, Here: connect()}
		defer client.Master.Close()
		defer client.Here.Disconnect()
		adoption := wire.GanetiAdoption{Mode: cluster.GanetiFull, UUID: "6a0e7c1e-0000-4000-8000-000000000000"}
		if err := client.Master.Call(t.Context(), http.MethodPut, "/2/ganeti", adoption, nil); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.Nodes[1:3] {
			must(client.Master.AwaitJob(t.Context(), must(client.Master.SubmitRole(t.Context(), n.Name, true))))
		}
		c.Settle()
		scenario(t, c, client)
	})
}

func TestClientNamesASilentNodeInEveryRun(t *testing.T) {
	runAdopted(t, func(t *testing.T, c *vcluster.Cluster, client Client) {
		ctx := t.Context()
		c.Node(4).Stop()
		for range 2 {
			if pending := must(client.StopSSH(ctx, must(client.ReadRecord(ctx)))); !slices.Contains(pending, c.Node(4).Name) {
				t.Fatalf("pending: %v", pending)
			}
		}
		c.Node(4).Start()
		c.Settle()
		if pending := must(client.StopSSH(ctx, must(client.ReadRecord(ctx)))); len(pending) > 0 {
			t.Fatalf("pending: %v", pending)
		}
		if err := client.EndAdoption(ctx); err != nil {
			t.Fatal(err)
		}
		if mode, reach := must(client.ReadRecord(ctx)).Mode, must(c.State()).Params.SSHReach; mode != "" || reach != cluster.ReachNone {
			t.Errorf("mode %q, reach %q", mode, reach)
		}
	})
}

func TestClientReadsWithoutAMajority(t *testing.T) {
	runAdopted(t, func(t *testing.T, c *vcluster.Cluster, client Client) {
		ctx := t.Context()
		c.Node(2).Stop()
		c.Node(3).Stop()
		time.Sleep(2 * time.Minute) // virtual
		if record, err := client.ReadRecord(ctx); err == nil || record.Mode != cluster.GanetiFull {
			t.Errorf("record %+v, error %v; want the last known record and an error", record, err)
		}
		if members, err := client.ListMembers(ctx); err != nil || len(members) != 4 {
			t.Errorf("members %v, error %v", members, err)
		}
		if _, _, err := client.ListAccess(ctx); err != nil {
			t.Error(err)
		}
		c.Node(2).Start()
		c.Node(3).Start()
	})
}
