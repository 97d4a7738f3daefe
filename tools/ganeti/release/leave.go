package release

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/rpc"
	"rolekey/tools/ganeti"
)

// keepers collects the nodes that have kept the administrators' SSH keys when they left the Rolekey
// cluster. Nodes leave in parallel.
type keepers struct {
	mu    sync.Mutex
	names []cluster.Name
}

// leaveCluster makes the machine m, which f describes, leave the Rolekey cluster. It adds the node to
// r.keepers if noded has kept the administrators' keys.
func (r *run) leaveCluster(ctx context.Context, m ganeti.Machine, f ganeti.Facts) error {
	result, err := m.RunRolekey(ctx, nil, "noded", "leave", "--yes-do-it", "--json")
	if err != nil {
		return err
	}
	if result.Code != 0 {
		return fmt.Errorf("noded leave exited with %d: %s", result.Code, strings.TrimSpace(result.Stderr))
	}

	var left rpc.LeaveReply
	if json.Unmarshal([]byte(result.Stdout), &left) == nil && len(left.Kept) > 0 {
		r.keepers.mu.Lock()
		defer r.keepers.mu.Unlock()
		r.keepers.names = append(r.keepers.names, f.Name)
	}
	return nil
}

// printKeepers warns of the nodes on which the administrators can still log in, although these nodes have
// left the cluster. It must not be called while nodes are leaving.
func (r *run) printKeepers() {
	if len(r.keepers.names) == 0 {
		return
	}

	slices.Sort(r.keepers.names)
	nodes := safetext.Line(safetext.JoinNames(r.keepers.names, len(r.keepers.names)))
	r.Print("Warning: the administrators' SSH keys stay until they expire on %s, because no other key is certain to work there. "+
		"When you have logged in with a key of your own, run on each: noded leave --yes --delete-admin-keys", nodes)
}
