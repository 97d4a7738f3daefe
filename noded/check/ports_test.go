package check

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/BurntSushi/toml"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
)

func newMachine(t *testing.T) *Machine {
	at := paths.Layout{Root: filepath.Join(t.TempDir(), "a root")}
	if err := os.MkdirAll(at.ConfigDir(), 0o755); err != nil {
		t.Fatal(err)
	}
	return &Machine{Paths: at, Addresses: []netip.Addr{netip.MustParseAddr(sshdtest.OwnAddress())}, Ports: cluster.DefaultPorts}
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func holdPort(t *testing.T, m *Machine, p port) {
	t.Helper()
	at := netip.AddrPortFrom(m.Addresses[0], p.number).String()
	if p.network == "udp" {
		c, err := net.ListenPacket("udp", at)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return
	}
	l, err := net.Listen("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
}

// applyRemedy runs a remedy, and gives the machine the ports that noded.toml has then.
func applyRemedy(t *testing.T, m *Machine, remedy string) {
	t.Helper()
	runShell(t, remedy)
	var f struct{ Ports cluster.Ports }
	f.Ports = cluster.DefaultPorts
	if _, err := toml.DecodeFile(m.Paths.NodedConfig(), &f); err != nil {
		t.Fatal(err)
	}
	m.Ports = f.Ports
}

// TestTakenPortsAreRefused: each port counts, and the hint moves it in every usual noded.toml.
func TestTakenPortsAreRefused(t *testing.T) {
	for _, p := range []port{{"tcp", 1811}, {"tcp", 1812}, {"tcp", 1813}, {"udp", 1813}, {"tcp", 5080}} {
		for _, config := range []string{"", "log_level = \"info\"", "[ports]\n  noded = 1811\nrapi=5080\n[ssh]\nuser = \"root\"\n"} {
			m := newMachine(t)
			if config != "" {
				writeFile(t, m.Paths.NodedConfig(), config)
			}
			holdPort(t, m, p)
			holdPort(t, m, port{"tcp", 1821})
			err := RefuseEntry(t.Context(), *m)
			if err == nil || !strings.Contains(err.Error(), p.String()) || !strings.Contains(err.Error(), fmt.Sprintf("(process %d)", os.Getpid())) {
				t.Fatalf("%s: %v", p, err)
			}
			for range 2 {
				applyRemedy(t, m, cluster.HintOf(err))
			}
			if err := RefuseEntry(t.Context(), *m); err != nil {
				t.Errorf("%s with %q, after the remedy: %v", p, config, err)
			}
		}
	}
}

func TestNodeHasItsOwnPorts(t *testing.T) {
	m := newMachine(t)
	m.Cluster = cluster.NewUUID()
	holdPort(t, m, port{"tcp", 1811})
	holdPort(t, m, port{"udp", 1813})
	if reply := Run(t.Context(), m, rpc.CheckPorts); !reply.OK {
		t.Errorf("%+v", reply)
	}
	holdPort(t, m, port{"tcp", 5080}) // this process is not masterd
	if reply := Run(t.Context(), m, rpc.CheckPorts); len(reply.Findings) != 1 || reply.Findings[0].Severity != rpc.CheckError {
		t.Errorf("%+v", reply)
	}
}

// TestStoppedGanetiKeepsItsPorts: a node that has them already gets warnings only.
func TestStoppedGanetiKeepsItsPorts(t *testing.T) {
	m := newMachine(t)
	writeFile(t, m.Paths.In("/usr/sbin/gnt-cluster"), "\x7fELF Rolekey and Ganeti")
	if HasGaneti(m.Paths) {
		t.Error("Rolekey's command counts as Ganeti's")
	}
	writeFile(t, m.Paths.In("/usr/sbin/ganeti-noded"), "")
	writeFile(t, m.Paths.MasterdConfig(), fmt.Sprintf("addresses = [%q]\n", m.Addresses[0]))
	node := *m
	node.Cluster = cluster.NewUUID()
	for subject, want := range map[*Machine]string{m: "fatal fatal warning ", &node: "warning warning warning "} {
		got := ""
		for _, f := range Run(t.Context(), subject, rpc.CheckPorts).Findings {
			got += string(f.Severity) + " "
		}
		if got != want {
			t.Errorf("findings %q, want %q", got, want)
		}
	}
	for _, f := range Run(t.Context(), m, rpc.CheckPorts).Findings {
		applyRemedy(t, m, f.Remedy)
	}
	if reply := Run(t.Context(), m, rpc.CheckPorts); !reply.OK || m.Ports.Noded != 1821 || m.Ports.RAPI != 5081 {
		t.Errorf("after the remedies: %+v, %+v", m.Ports, reply)
	}
}

func TestUnknownIsNotOK(t *testing.T) {
	m := newMachine(t)
	writeFile(t, m.Paths.MasterdConfig(), "addresses = 1")
	if reply := Run(t.Context(), m, rpc.CheckPorts); reply.OK || len(reply.Unchecked) != 1 || len(reply.Passed) > 0 {
		t.Errorf("%+v", reply)
	}
}
