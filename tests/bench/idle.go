package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const (
	idleStart  = 10 * time.Second // after this time a new cluster is idle
	idleWindow = 40 * time.Second // a third of the lease, so it contains one beacon
)

// idleRoles are the roles in a cluster with three candidates.
var idleRoles = []string{"master", "other voter", "regular node"}

// nodeUsage is what the processes of one node have used together.
type nodeUsage struct {
	cpu     float64 // in milliseconds
	wakeUps float64 // of all threads, including those of Go's runtime
}

// idle measures the processor time and the wake-ups of a cluster without any requests, and
// then their floors.
func (b *bench) idle(ctx context.Context) error {
	pids, roles, err := b.listDaemons(ctx)
	if err != nil {
		return err
	}
	rates, err := measureRates(ctx, pids, idleStart, idleWindow)
	if err != nil {
		return err
	}
	mean := showRates(fmt.Sprintf("idle, %d nodes: ", len(pids)), roles, rates)
	return showIdleFloors(ctx, len(pids), mean)
}

// listDaemons returns the process IDs of each node's daemons, and each node's role.
func (b *bench) listDaemons(ctx context.Context) (pids [][]int, roles []string, err error) {
	nodes, err := b.c.Nodes(ctx)
	if err != nil {
		return nil, nil, err
	}
	roleOf, err := b.readIdleRoles(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, n := range nodes {
		pids, roles = append(pids, []int{n.PIDs.Noded, n.PIDs.Masterd}), append(roles, roleOf[n.UUID])
	}
	return pids, roles, nil
}

// showRates prints what the nodes of each role use. It returns the mean share of a core.
func showRates(name string, roles []string, rates []nodeUsage) (mean float64) {
	shares, wakeUps := map[string][]float64{}, map[string][]float64{}
	for i, role := range roles {
		share := rates[i].cpu / 10 // 10 ms in a second are 1 %
		shares[role], wakeUps[role] = append(shares[role], share), append(wakeUps[role], rates[i].wakeUps)
		mean += share / float64(len(roles))
	}
	show(name+"share of a core, mean of all nodes", "%", []float64{mean})
	for _, role := range idleRoles {
		show(name+"share of a core, "+role, "%", shares[role])
		show(name+"wake-ups of threads, "+role, "/s", wakeUps[role])
	}
	return mean
}

// readIdleRoles returns one of idleRoles for the UUID of each node.
func (b *bench) readIdleRoles(ctx context.Context) (map[string]string, error) {
	m, err := b.c.ReadMap(ctx, b.master.Name)
	if err != nil {
		return nil, err
	}
	roles := map[string]string{}
	for _, n := range m.Nodes {
		roles[n.UUID.String()] = idleRoles[2]
	}
	for _, c := range m.Candidates {
		roles[c.UUID.String()] = idleRoles[1]
	}
	roles[m.Master.String()] = idleRoles[0]
	return roles, nil
}

// measureRates returns what the processes of each node use in a second, on average over a window
// that begins after start.
func measureRates(ctx context.Context, nodes [][]int, start, window time.Duration) ([]nodeUsage, error) {
	if err := wait(ctx, start); err != nil {
		return nil, err
	}
	began := time.Now()
	before, err := readNodeUsage(nodes)
	if err != nil {
		return nil, err
	}
	if err := wait(ctx, window); err != nil {
		return nil, err
	}
	seconds := time.Since(began).Seconds()
	rates, err := readNodeUsage(nodes)
	for i, after := range rates {
		rates[i] = nodeUsage{(after.cpu - before[i].cpu) / seconds, (after.wakeUps - before[i].wakeUps) / seconds}
	}
	return rates, err
}

// readNodeUsage returns what each node has used so far.
func readNodeUsage(nodes [][]int) ([]nodeUsage, error) {
	all := make([]nodeUsage, len(nodes))
	for i, pids := range nodes {
		for _, pid := range pids {
			cpu, err := processCPU(pid)
			if err != nil {
				return nil, err
			}
			wakeUps, err := countWakeUps(pid)
			if err != nil {
				return nil, err
			}
			all[i] = nodeUsage{all[i].cpu + cpu, all[i].wakeUps + wakeUps}
		}
	}
	return all, nil
}

// countWakeUps returns how often the threads of a process have gone to sleep.
func countWakeUps(pid int) (sum float64, err error) {
	folder := fmt.Sprintf("/proc/%d/task", pid)
	threads, err := os.ReadDir(folder)
	if err != nil {
		return 0, fmt.Errorf("count wake-ups: %w", err)
	}
	for _, t := range threads {
		n, err := readNumber(filepath.Join(folder, t.Name(), "status"), "voluntary_ctxt_switches")
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// readNumber returns the number with this name in a file of /proc, without its unit.
func readNumber(path, name string) (n float64, err error) {
	if _, err := fmt.Sscan(fact(path, name), &n); err != nil {
		return 0, fmt.Errorf("read %s in %s: %w", name, path, err)
	}
	return n, nil
}

func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
