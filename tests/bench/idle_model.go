package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"rolekey/masterd/consensus"
)

const (
	gossipTick    = time.Second / 2 // as in candmap/gossip
	ticksPerProbe = 6
	modelVoters   = 3
	modelBytes    = 200 // of a message, and of its answer
)

// model is a process that has only those ticks and messages of a daemon at rest on which the
// detection of failures depends. It checks nothing, and uses one processor.
type model struct {
	Bare        bool // it uses plain sockets instead of memberlist, TLS and HTTP/2
	Raft        bool // it stands for masterd instead of noded
	Node, Nodes int  // node 0 is the master, and the other voters follow
	Dir         string
}

// runModel is the helper that runs a model until it is killed. Its argument is the model as JSON.
// It prints a line when it is ready.
func runModel(args []string) int {
	runtime.GOMAXPROCS(1)
	var m model
	err := json.Unmarshal([]byte(args[0]), &m)
	if err == nil {
		err = m.start()
	}
	if err != nil {
		return failed(err)
	}
	fmt.Println("ready")
	select {}
}

func (m model) start() error {
	switch {
	case !m.Raft && m.Bare:
		return m.startProbes()
	case !m.Raft:
		return m.startMemberlist()
	case m.Node == 0:
		return m.startLeader()
	case m.Bare:
		return m.startEcho()
	}
	return m.startHTTPEcho()
}

// findMachine numbers the nodes of both kinds of models, the bare ones first.
func (m model) findMachine() int {
	if m.Bare {
		return m.Node
	}
	return m.Nodes + m.Node
}

// findAddress returns where the same model of a node listens.
func (m model) findAddress(node int) netip.AddrPort {
	m.Node = node
	port := uint16(1813)
	if m.Raft {
		port = 1812
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 78, 0, byte(1 + m.findMachine())}), port)
}

// repeatStep runs a step again and again in the background. An error ends the process.
func repeatStep(step func() error) {
	go func() {
		for {
			if err := step(); err != nil {
				os.Exit(failed(fmt.Errorf("model: %w", err)))
			}
		}
	}()
}

// startLeader sends raft's messages to each follower, with pauses of one to two times Timing.Commit.
func (m model) startLeader() error {
	connect, least := connectHTTP, consensus.DefaultTiming.Commit
	if m.Bare {
		connect = connectBare
	}
	for follower := 1; follower < modelVoters; follower++ {
		exchange, err := connect(m.findAddress(follower))
		if err != nil {
			return err
		}
		repeatStep(func() error {
			time.Sleep(least + rand.N(least)) // why-sleep: the pause is part of the model
			return exchange()
		})
	}
	return m.startDiskTest()
}

// startDiskTest syncs a page as often as the leader tests its disk.
func (m model) startDiskTest() error {
	f, err := os.CreateTemp(m.Dir, "page")
	if err != nil {
		return err
	}
	tick, page := time.NewTicker(consensus.DefaultTiming.Hung/4), make([]byte, os.Getpagesize())
	repeatStep(func() error {
		<-tick.C
		if _, err := f.WriteAt(page, 0); err != nil {
			return err
		}
		return unix.Fdatasync(int(f.Fd()))
	})
	return nil
}
