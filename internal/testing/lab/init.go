package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// machineSpec describes a node to its first process. The holder writes it to that
// process's standard input, and ends the node by closing it.
type machineSpec struct {
	Node     Node      `json:"node"`
	Nodes    []Node    `json:"nodes"`
	Dir      string    `json:"dir"`
	Bin      string    `json:"bin"`
	IP       string    `json:"ip"` // ip(8)
	Tools    *sshTools `json:"tools"`
	Accounts accounts  `json:"accounts"`
	PAM      string    `json:"pam"` // sshd's, for a machine that has none; empty: nothing to do
}

// initMain is the main function of a node's first process. It sets up the machine, reaps
// orphans until the node ends, and returns the exit code.
func initMain() int {
	syscall.CloseOnExec(3)
	report := os.NewFile(3, "report")
	var s machineSpec
	if err := json.NewDecoder(os.Stdin).Decode(&s); err != nil {
		return 1 // the holder has gone
	}
	if err := s.setUp(); err != nil {
		e := toWire(err)
		if refusedByKernel(err) {
			e.Kind = kindNoNamespaces
		}
		_ = json.NewEncoder(report).Encode(reply{Error: e}) // there is no other way to report it
		return 1
	}
	go reapOrphans()
	if err := json.NewEncoder(report).Encode(reply{}); err != nil {
		return 1
	}
	report.Close()
	_, _ = io.Copy(io.Discard, os.Stdin) // an error ends the node, too
	return 0
}

func reapOrphans() {
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, syscall.SIGCHLD)
	for range ended {
		for {
			pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
			if (err != nil && !errors.Is(err, syscall.EINTR)) || pid == 0 {
				break
			}
		}
	}
}

// setUp sets up the machine in its new namespaces.
func (s *machineSpec) setUp() error {
	if err := unix.Sethostname([]byte(s.Node.Name)); err != nil {
		return fmt.Errorf("set host name: %w", err)
	}
	if err := s.mountAll(); err != nil {
		return err
	}
	if err := s.writeEtc(); err != nil {
		return err
	}
	if err := hideGaneti(); err != nil {
		return err
	}
	if err := s.installPrograms(); err != nil {
		return err
	}
	return s.joinNetwork()
}

// joinNetwork sets up the node's end of the virtual cable. IPv6 addresses need no check for
// duplicates, because no other machine can have them.
func (s *machineSpec) joinNetwork() error {
	lines := []string{"link set lo up", "link set eth0 up"}
	for _, a := range s.Node.Addresses {
		lines = append(lines, "addr add "+prefixed(a)+" dev eth0"+nodad(a))
	}
	if err := runIP(s.IP, lines...); err != nil {
		return kindf(kindNoNamespaces, "set up the network: %v", err)
	}
	if err := makePit(s.IP); err != nil {
		return kindf(kindNoNamespaces, "make a device for cuts: %v", err)
	}
	return nil
}
