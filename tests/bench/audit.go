package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"rolekey/internal/paths"
	"rolekey/internal/report/auditsearch"
	"rolekey/tests/harness/lab"
)

// The targets of the part audit.
const (
	maxShareOfLoop target = 0.2  // a search of the year, against zcat and jq
	maxShareOfYear target = 0.25 // the bytes that a search of a day reads, against those of the year
	maxGrowth      target = 32   // MiB
)

// loginsByJQ lists the logins of the person $2 in the log $1, as an administrator would without Rolekey's command.
const loginsByJQ = `zcat -f "$1"* | jq -rR --arg person "$2" 'fromjson? | select(.act == "ssh_login" and .person == $person)
  | [.time, .person // .actor // "-", .after.key // .op, .remote] | @tsv' | sort`

// searchCost is what one search of all nodes' logs has used and found.
type searchCost struct {
	wall, cpu float64 // milliseconds
	read      float64 // the bytes that all noded have read
	events    int
}

// loopRounds is the largest number of runs of loginsByJQ, which takes far longer than the searches.
const loopRounds = 3

// logSearch is a search that is measured.
type logSearch struct {
	name string
	args []string
}

// listSearches returns the searches of the year before now. The first two are those of a year and of a day.
func listSearches(now time.Time) []logSearch {
	day := now.AddDate(0, -6, 0).UTC().Truncate(24 * time.Hour)
	return []logSearch{
		{"a year, one person's logins", []string{"--since", "365d", "--event", "ssh_login", "--person", rarePerson}},
		{"a day six months ago", []string{"--since", day.Format(time.RFC3339), "--until", day.AddDate(0, 0, 1).Format(time.RFC3339)}},
		{"the last 24 hours", nil},
		{"a year, the largest answer", []string{"--since", "365d", "--limit", fmt.Sprint(auditsearch.MaxLimit)}},
		{"a year, the changes", []string{"--since", "365d", "--event", "change_committed", "--limit", fmt.Sprint(auditsearch.MaxLimit)}},
		{"access on a day six months ago", []string{"access", "--on", day.Format(time.DateOnly)}},
	}
}

// compareSearches searches a year of logs on two clusters in turns. One runs the last release.
func compareSearches(ctx context.Context, rounds int) error {
	last, bin, err := buildLastRelease(ctx)
	if err != nil {
		return err
	}

	old, present := &fleet{name: last}, &fleet{name: "this code"}
	return old.keepUp(ctx, comparedNodes, bin, func() error {
		return present.keepUp(ctx, comparedNodes, "", func() error { return searchInTurns(ctx, rounds, old, present) })
	})
}

func searchInTurns(ctx context.Context, rounds int, old, present *fleet) error {
	now := time.Now()
	if err := errors.Join(old.settle(ctx), plantLogins(now, old, present), plantChanges(now, old, present)); err != nil {
		return err
	}
	atRest, err := resetPeaks(present.members)
	if err != nil {
		return err
	}

	searches, order := listSearches(now), []*fleet{old, present}
	costs := map[*fleet][][]searchCost{old: make([][]searchCost, len(searches)), present: make([][]searchCost, len(searches))}
	for range rounds {
		for i, s := range searches {
			for _, f := range order {
				cost, err := f.runSearch(ctx, f.members, s.args)
				if err != nil {
					return fmt.Errorf("%s: %w", f.name, err)
				}
				costs[f][i] = append(costs[f][i], cost)
			}
		}
		slices.Reverse(order)
	}

	for i, s := range searches {
		showCosts(s.name+", "+old.name, costs[old][i])
		showCosts(s.name+", "+present.name, costs[present][i])
		showShares(s.name+": wall time / that of "+old.name, costs[present][i], costs[old][i], releaseShare, searchCost.getWall)
		showShares(s.name+": processor time / that of "+old.name, costs[present][i], costs[old][i], releaseShare, searchCost.getCPU)
	}

	year, day := costs[present][0], costs[present][1]
	showShares("a day against a year: bytes read", day, year, maxShareOfYear, searchCost.getRead)
	return errors.Join(showPeaks(present.members, atRest), compareWithLoop(ctx, present.members, year[:min(rounds, loopRounds)]))
}

// compareWithLoop runs loginsByJQ once for each of the given searches for one person's logins.
func compareWithLoop(ctx context.Context, nodes []lab.Node, searches []searchCost) error {
	var loops []searchCost
	for _, search := range searches {
		loop, err := runLoop(ctx, nodes)
		if err != nil {
			return err
		}
		if search.events != loop.events || search.events == 0 {
			return fmt.Errorf("the command found %d logins, and jq found %d", search.events, loop.events)
		}
		loops = append(loops, loop)
	}

	showCosts("zcat and jq, one person's logins", loops)
	showShares("a year against zcat and jq: wall time", searches, loops, maxShareOfLoop, searchCost.getWall)
	showShares("a year against zcat and jq: processor time", searches, loops, maxShareOfLoop, searchCost.getCPU)
	return nil
}

func (c searchCost) getWall() float64 { return c.wall }
func (c searchCost) getCPU() float64  { return c.cpu }
func (c searchCost) getRead() float64 { return c.read }

func showCosts(name string, costs []searchCost) {
	var wall, cpu []float64
	for _, c := range costs {
		wall = append(wall, c.wall)
		cpu = append(cpu, c.cpu)
	}
	show(name+": wall time", "ms", wall)
	show(name+": processor time", "ms", cpu)
}

// showShares prints the ratios between parts and wholes of the figure that get selects.
func showShares(name string, parts, wholes []searchCost, t target, get func(searchCost) float64) {
	var shares []float64
	for i := range parts {
		shares = append(shares, get(parts[i])/get(wholes[i]))
	}
	showWithTarget(name, "times", shares, t)
}

// plantLogins gives each node the rotated files of noded's log for the year before end.
func plantLogins(end time.Time, old, present *fleet) error {
	files, err := makeYearOfLogs(end, makeWeekOfLogins)
	for _, n := range slices.Concat(old.members, present.members) {
		err = errors.Join(err, writeLogs(paths.Layout{Root: n.Root}.NodedAudit(), files))
	}
	return err
}

// plantChanges writes the same year of changes as each cluster's release would have logged them: on the master
// alone, or on each candidate with the raft entries.
func plantChanges(end time.Time, old, present *fleet) error {
	plant := func(n lab.Node, isReplicated bool) error {
		history := changeHistory{isReplicated: isReplicated}
		files, err := makeYearOfLogs(end, history.makeWeek)
		return errors.Join(err, writeLogs(paths.Layout{Root: n.Root}.MasterdAudit(), files))
	}

	err := plant(old.master, false)
	for _, n := range present.members[:changedNode] {
		err = errors.Join(err, plant(n, true))
	}
	return err
}

func writeLogs(path string, files map[string][]byte) (err error) {
	for suffix, content := range files {
		err = errors.Join(err, os.WriteFile(path+suffix, content, 0o640))
	}
	return err
}

// runSearch runs "gnt-cluster audit" with args. The processor time includes the command and all daemons.
func (b *bench) runSearch(ctx context.Context, nodes []lab.Node, args []string) (searchCost, error) {
	cpuBefore, cpuErr := readCPU(ctx, b.c)
	readBefore, readErr := sumBytesRead(nodes)
	if err := errors.Join(cpuErr, readErr); err != nil {
		return searchCost{}, err
	}

	cmd := exec.CommandContext(ctx, filepath.Join(b.bin, "gnt-cluster"), slices.Concat([]string{"audit"}, args, []string{"--json"})...)
	cmd.Env = append(os.Environ(), "ROLEKEY_ROOT="+b.master.Root)
	out, cost, err := runCosted(cmd)
	if err != nil {
		return cost, err
	}

	cpu, cpuErr := readCPU(ctx, b.c)
	read, readErr := sumBytesRead(nodes)
	used := cpu.since(cpuBefore)
	cost.cpu += used.noded + used.masterd
	cost.read = read - readBefore

	var answer struct{ Events []json.RawMessage }
	err = json.Unmarshal(out, &answer)
	cost.events = len(answer.Events)
	return cost, errors.Join(err, cpuErr, readErr)
}

// runLoop runs loginsByJQ for one node after the other. It omits ssh, which favors the loop.
func runLoop(ctx context.Context, nodes []lab.Node) (total searchCost, err error) {
	for _, n := range nodes {
		log := paths.Layout{Root: n.Root}.NodedAudit()
		out, cost, err := runCosted(exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", loginsByJQ, "bash", log, rarePerson))
		if err != nil {
			return total, err
		}

		total.wall += cost.wall
		total.cpu += cost.cpu
		total.events += bytes.Count(out, []byte("\n"))
	}
	return total, nil
}

// runCosted runs cmd, and returns its output and the times of the process and its children.
func runCosted(cmd *exec.Cmd) ([]byte, searchCost, error) {
	var complaints bytes.Buffer
	cmd.Stderr = &complaints

	start := time.Now()
	out, err := cmd.Output()
	if err != nil {
		return nil, searchCost{}, fmt.Errorf("%v: %w: %s%s", cmd.Args, err, &complaints, out[max(0, len(out)-1000):])
	}
	return out, searchCost{wall: ms(time.Since(start)), cpu: ms(cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime())}, nil
}

func sumBytesRead(nodes []lab.Node) (sum float64, err error) {
	for _, n := range nodes {
		read, err := readNumber(fmt.Sprintf("/proc/%d/io", n.PIDs.Noded), "rchar")
		if err != nil {
			return 0, err
		}
		sum += read
	}
	return sum, nil
}

// resetPeaks resets the kernel's record of each daemon's peak resident memory. It returns the present
// resident memory in KiB, keyed by process ID.
func resetPeaks(nodes []lab.Node) (map[int]float64, error) {
	resident := map[int]float64{}
	for _, n := range nodes {
		for _, pid := range []int{n.PIDs.Noded, n.PIDs.Masterd} {
			kib, err := readNumber(fmt.Sprintf("/proc/%d/status", pid), "VmRSS")
			if err := errors.Join(err, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)); err != nil {
				return nil, err
			}
			resident[pid] = kib
		}
	}
	return resident, nil
}

// showPeaks prints, for each daemon, the largest growth of its resident memory on any node since resetPeaks.
func showPeaks(nodes []lab.Node, atRest map[int]float64) error {
	for _, daemon := range []string{lab.Noded, lab.Masterd} {
		var largest float64
		for _, n := range nodes {
			pid := n.PIDs.Get(daemon)
			peak, err := readNumber(fmt.Sprintf("/proc/%d/status", pid), "VmHWM")
			if err != nil {
				return err
			}
			largest = max(largest, (peak-atRest[pid])/1024)
		}
		showWithTarget(daemon+": largest growth of peak memory in all searches", "MiB", []float64{largest}, maxGrowth)
	}
	return nil
}
