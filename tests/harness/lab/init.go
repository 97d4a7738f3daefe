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

// machineSpec is the configuration of a node's init process with IsolationNetns. The cluster's
// supervisor writes it to the init process's standard input, and terminates the node by closing that
// pipe.
type machineSpec struct {
	Node     Node      `json:"node"`
	Nodes    []Node    `json:"nodes"`
	Dir      string    `json:"dir"`
	Bin      string    `json:"bin"`
	IP       string    `json:"ip"` // path of the ip(8) program
	Tools    *sshTools `json:"tools"`
	Accounts accounts  `json:"accounts"`
	PAM      string    `json:"pam"` // content for /etc/pam.d/sshd if the host lacks it; if empty, nothing is written
}

// initMain is the main function of a node's init process, the first process in the node's namespaces.
// It sets up the node, reaps orphans until standard input is closed, and returns the exit code.
func initMain() int {
	syscall.CloseOnExec(3)
	report := os.NewFile(3, "report")
	var s machineSpec
	if err := json.NewDecoder(os.Stdin).Decode(&s); err != nil {
		return 1 // the cluster's supervisor process has exited
	}

	if err := s.setUp(); err != nil {
		e := toWire(err)
		if refusedByKernel(err) {
			e.Kind = kindNoNamespaces
		}
		_ = json.NewEncoder(report).Encode(reply{Error: e}) // a write error cannot be reported anywhere
		return 1
	}

	go reapOrphans()
	if err := json.NewEncoder(report).Encode(reply{}); err != nil {
		return 1
	}
	report.Close()

	_, _ = io.Copy(io.Discard, os.Stdin) // block until EOF; a read error also terminates the node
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

// setUp configures the host name, mounts, files and network of a node inside its new namespaces.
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

// joinNetwork configures eth0, the node's end of its veth pair, and creates the device that drops
// packets during partitions. It disables IPv6 duplicate address detection, because no other machine can
// have the node's addresses.
func (s *machineSpec) joinNetwork() error {
	lines := []string{"link set lo up", "link set eth0 up"}
	for _, a := range s.Node.Addresses {
		lines = append(lines, "addr add "+prefixed(a)+" dev eth0"+nodad(a))
	}
	if err := runIP(s.IP, lines...); err != nil {
		return kindf(kindNoNamespaces, "set up the network: %v", err)
	}
	if err := createDropDevice(s.IP); err != nil {
		return kindf(kindNoNamespaces, "make a device for cuts: %v", err)
	}
	return nil
}
