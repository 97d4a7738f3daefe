package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"rolekey/tests/harness/lab"
)

const (
	modelStart  = 8 * time.Second  // memberlist has spread the joins by then
	modelWindow = 30 * time.Second // ten probes, and one exchange of memberlist's state
)

// showIdleFloors measures both kinds of models of a cluster in one window, and compares the daemons'
// mean share of a core with each.
func showIdleFloors(ctx context.Context, nodes int, daemons float64) error {
	dir, err := os.MkdirTemp("", "rolekey-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	rates, err := measureModels(ctx, planModels(nodes, dir), 2*nodes)
	if err != nil {
		return fmt.Errorf("measure the floors: %w", err)
	}
	roles := slices.Concat(idleRoles[:1], slices.Repeat(idleRoles[1:2], modelVoters-1), slices.Repeat(idleRoles[2:], nodes-modelVoters))
	bare := showRates("floor, bare sockets: ", roles, rates[:nodes])
	libraries := showRates("floor, memberlist and HTTP/2: ", roles, rates[nodes:])
	show("the daemons, against bare sockets", "ratio", []float64{daemons / bare})
	show("the daemons, against memberlist and HTTP/2", "ratio", []float64{daemons / libraries})
	return nil
}

// planModels returns the models in the order of their start: each connects only to earlier ones.
func planModels(nodes int, dir string) (all []model) {
	for _, bare := range []bool{true, false} {
		for i := range nodes {
			all = append(all, model{Bare: bare, Node: i, Nodes: nodes})
		}
		for i := modelVoters - 1; i >= 0; i-- {
			all = append(all, model{Bare: bare, Raft: true, Node: i, Nodes: nodes, Dir: dir})
		}
	}
	return all
}

// measureModels returns what the models on each of their machines use in a second.
func measureModels(ctx context.Context, models []model, machines int) ([]nodeUsage, error) {
	pids := make([][]int, machines)
	for _, m := range models {
		cmd, err := m.spawn()
		if err != nil {
			return nil, err
		}
		defer stopModel(cmd)
		pids[m.findMachine()] = append(pids[m.findMachine()], cmd.Process.Pid)
		// The ticks of separate nodes do not coincide.
		if err := wait(ctx, gossipTick/time.Duration(machines)); err != nil {
			return nil, err
		}
	}
	rates, err := measureRates(ctx, pids, modelStart, modelWindow)
	if err != nil {
		return nil, err
	}
	return rates, checkRunning(slices.Concat(pids...))
}

// spawn starts the model, and waits until it is ready. As a child of this process, it is in the
// network of the cluster, and has the timer slack of the daemons.
func (m model) spawn() (*exec.Cmd, error) {
	text, _ := json.Marshal(m) // it has only plain members
	helper, err := lab.HelperCmd("", "model", string(text))
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(helper.Args[0], helper.Args[1:]...)
	cmd.Env, cmd.Stderr = helper.Env, os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	if !bufio.NewScanner(out).Scan() {
		return nil, fmt.Errorf("model %s does not start: %w", text, cmd.Wait())
	}
	return cmd, nil
}

func stopModel(cmd *exec.Cmd) {
	_ = cmd.Process.Kill() // it may have ended
	_ = cmd.Wait()         // which reports the signal
}

// checkRunning fails if a model has ended, because that would lower the floor.
func checkRunning(pids []int) error {
	for _, pid := range pids {
		if strings.HasPrefix(fact(fmt.Sprintf("/proc/%d/status", pid), "State"), "Z") {
			return fmt.Errorf("the model with process id %d has ended", pid)
		}
	}
	return nil
}
