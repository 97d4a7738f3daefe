package upgrade

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli"
)

const ganetiUUID = "6a1b0c9e-3f52-4d7a-9c41-0e8d5b27f3a6"

// TestUpgradeWithGaneti: the new release follows a Ganeti that an old one has adopted. No Ganeti runs:
// node1 has its configuration files, and the test makes the request by which "rolekey ganeti adopt"
// stores the record. The release's own masterd and sync do the rest.
func TestUpgradeWithGaneti(t *testing.T) {
	c := up(t, findPrevious(), 4)
	for _, node := range []string{"node2", "node3", "node4"} {
		c.wants("gnt-node", "modify", "-C", "yes", node)
	}
	c.wants("gnt-cluster", "recovery-key", "new", "--yes-do-it", "--recovery-recipient", c.person.identity.Recipient().String())
	c.wants("gnt-cluster", "modify", "--candidate-pool-size=1")
	c.callMasterd(http.MethodPut, fmt.Sprintf(`{"mode":"full","uuid":%q}`, ganetiUUID))
	c.syncGaneti(c.oldBin, cli.ExitOK, 10, "node1", "node2", "node3", "node4")
	c.checkCandidates("node1", "node2", "node3", "node4")
	c.wants("gnt-node", "demote", "node4")
	stored := c.readGanetiRecord()
	held := wire.GanetiNode{Name: "node4.example", Role: cluster.GanetiCandidate, Held: true, Version: cluster.GanetiVersion{UUID: formatNodeUUID(4)}}
	if stored.Serial != 10 || !slices.Contains(stored.Nodes, held) {
		c.t.Fatalf("the release has stored %+v", stored)
	}

	c.installAll(c.newBin, "node4", "node3", "node2", "node1")
	c.levelIs(cluster.FeatureLevel)
	if now := c.readGanetiRecord(); !reflect.DeepEqual(now, stored) {
		c.t.Errorf("the record is\n%+v\nand was\n%+v", now, stored)
	}
	c.check(lacks(c.runOnMaster(cli.ExitFailed, "gnt-cluster", "modify", "--candidate-pool-size=3"), "Ganeti"))
	c.check(lacks(c.syncGaneti(c.newBin, cli.ExitPending, 9, "node1", "node2"), "configuration is ignored"))
	c.checkCandidates("node1", "node2", "node3")

	key := strings.Fields(c.runOn("node3", cli.ExitOK, "ssh-keygen", "-y", "-f", filepath.Join(c.root("node3"), "var/lib/rolekey/ssh/id")))[1]
	c.await("the key of node3 on node2", func() error { return c.admits("node2", key, true) })
	c.check(lacks(c.syncGaneti(c.newBin, cli.ExitPending, 11, "node1", "node2", "node4"), "node4.example"))
	c.checkCandidates("node1", "node2") // node4 is still held
	c.check(cmp.Or(c.admits("node1", key, false), c.admits("node2", key, false), c.admits("node4", key, false)))
	c.wants("gnt-node", "promote", "node4")
	c.syncGaneti(c.newBin, cli.ExitOK, 12, "node1", "node2", "node3", "node4")
	c.checkCandidates("node1", "node2", "node3", "node4")
}

// syncGaneti gives Ganeti a configuration with these candidates, and runs its hook with the
// programs in bin. node1 is the master of both clusters, because the lab lacks Ganeti's ssh.
func (c *lab) syncGaneti(bin string, exit, serial int, candidates ...string) string {
	c.t.Helper()
	c.failOverTo("node1")
	var addresses strings.Builder
	nodes := map[string]ganetiNode{}
	for i, node := range c.names() {
		address := strings.TrimSpace(c.runOnMaster(cli.ExitOK, "gnt-node", "list", "--no-headers", "-o", "address", node))
		fmt.Fprintf(&addresses, "%s.example %s\n", node, address)
		nodes[formatNodeUUID(i+1)] = ganetiNode{Name: node + ".example", Address: address, Candidate: slices.Contains(candidates, node), Capable: true}
	}
	list, err := json.Marshal(nodes)
	c.check(err)
	for path, text := range map[string]string{
		"proc/sys/kernel/hostname":                 "node1.example\n",
		"var/lib/ganeti/ssconf_master_node":        "node1.example\n",
		"var/lib/ganeti/ssconf_node_primary_ips":   addresses.String(),
		"var/lib/ganeti/ssconf_node_secondary_ips": addresses.String(),
		"var/lib/ganeti/config.data":               fmt.Sprintf(ganetiConfig, serial, ganetiUUID, formatNodeUUID(1), list),
	} {
		c.check(os.MkdirAll(filepath.Dir(filepath.Join(c.root("node1"), path)), 0o755))
		c.write("node1", path, text)
	}
	return c.runOn("node1", exit, filepath.Join(bin, "rolekey"), "ganeti", "sync", "--hook")
}

// ganetiConfig and ganetiNode have the members of config.data that sync needs.
const ganetiConfig = `{"serial_no": %d, "cluster": {"uuid": %q, "cluster_name": "ganeti.example", "master_node": %q,
	"modify_ssh_setup": false, "ssh_key_type": "rsa", "ssh_key_bits": 2048}, "nodes": %s}`

type ganetiNode struct {
	Name      string `json:"name"`
	Address   string `json:"primary_ip"`
	Candidate bool   `json:"master_candidate"`
	Capable   bool   `json:"master_capable"`
	Offline   bool   `json:"offline"`
	Drained   bool   `json:"drained"`
}

func formatNodeUUID(number int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", number) }

func (c *lab) checkCandidates(want ...string) {
	c.t.Helper()
	out := c.runOnMaster(cli.ExitOK, "gnt-node", "list", "--no-headers", "-o", "name", "-F", "master_candidate")
	if got := slices.Sorted(strings.FieldsSeq(strings.ReplaceAll(out, ".example", ""))); !slices.Equal(got, want) {
		c.t.Fatalf("the candidates are %s, want %s", got, want)
	}
}

func (c *lab) readGanetiRecord() (record wire.Ganeti) {
	c.t.Helper()
	c.decode(c.callMasterd(http.MethodGet, ""), &record)
	return record
}

// callMasterd makes a request for /2/ganeti as root on the master, and returns the answer.
func (c *lab) callMasterd(method, body string) string {
	c.t.Helper()
	c.wants("gnt-cluster", "queue", "info")
	socket := paths.Layout{Root: c.root(c.master())}.MasterdSock()
	client := http.Client{Timeout: limit, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}}
	request, err := http.NewRequestWithContext(c.t.Context(), method, "http://masterd/2/ganeti", strings.NewReader(body))
	c.check(err)
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	c.check(err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if c.check(err); response.StatusCode != http.StatusOK {
		c.t.Fatalf("%s /2/ganeti: %s: %s", method, response.Status, answer)
	}
	return string(answer)
}
