package lab

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/monitor"
	"rolekey/internal/safetext"
	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/waittest"
)

// limit is the time limit for events that must happen.
const limit = 60 * time.Second

// programEnv is the variable with the name of the program that this test binary replaces.
const programEnv = "LAB_TEST_PROGRAM"

func TestMain(m *testing.M) {
	Main(map[string]Helper{"echo-server": echoServer, "echo-client": echoClient})
	if name := os.Getenv(programEnv); name != "" {
		os.Exit(standIn(name, os.Args[1:]))
	}
	os.Exit(m.Run())
}

// standIn acts as one of Rolekey's programs, just well enough to start a cluster.
func standIn(name string, args []string) int {
	args = append(args, "") // a daemon of a machine has none
	switch {
	case name == "caller":
		return callUp(args[0], args[1])
	case name == "netns-caller":
		_, err := Up(context.Background(), Config{Nodes: 1, Isolation: IsolationNetns})
		fmt.Println(err, errors.Is(err, ErrNeedsRoot))
		return 0
	case name == "noded" && args[0] == "join":
		token, _ := io.ReadAll(os.Stdin)
		return fakeJoin(strings.TrimSpace(string(token)))
	case name == "noded" || name == "masterd":
		return fakeDaemon(name)
	case name == "gnt-cluster" && args[0] == "init":
		return fakeJoin("node1.example")
	case name == "gnt-cluster" && args[0] == "map":
		return fakeMap()
	case name == "gnt-node" && args[0] == "add":
		fmt.Println(args[1])
		return 0
	}
	fmt.Fprintln(os.Stderr, "stand-in: unknown command", name, args)
	return 1
}

// fakeDaemon is ready at once and ends on SIGTERM.
func fakeDaemon(name string) int {
	root := os.Getenv("ROLEKEY_ROOT")
	if _, err := os.Stat(filepath.Join(root, "broken-"+name)); err == nil || os.Getenv("LAB_TEST_BREAK") == name {
		fmt.Println("the stand-in is broken")
		return 3
	}
	term := make(chan os.Signal, 1)
	signal.Notify(term, syscall.SIGTERM)
	fmt.Println("args", os.Args[1:])
	if err := monitor.NotifyReady(); err != nil {
		fmt.Println(err)
		return 1
	}
	<-term
	return 0
}

// members replaces the replicated state by a file next to the nodes' folders.
func members() string { return filepath.Join(filepath.Dir(os.Getenv("ROLEKEY_ROOT")), "members") }

func fakeJoin(name string) int {
	if name == "" || !strings.HasPrefix(name, filepath.Base(os.Getenv("ROLEKEY_ROOT"))+".") {
		fmt.Fprintf(os.Stderr, "token of %q spent on %s\n", name, os.Getenv("ROLEKEY_ROOT"))
		return 12
	}
	f, err := os.OpenFile(members(), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return 1
	}
	defer f.Close()
	fmt.Fprintln(f, name)
	return 0
}

func fakeMap() int {
	b, err := os.ReadFile(members())
	if err != nil {
		return 5
	}
	out := map[string]any{}
	var nodes []any
	names := strings.Fields(string(b))
	for i, name := range names {
		uuid := cluster.NewUUID()
		nodes = append(nodes, map[string]any{"uuid": uuid, "name": name, "version": "0.4", "hash": "ab", "fresh": true, "voter": i < Voters(len(names))})
	}
	out["nodes"], out["candidates"] = nodes, nodes
	if err := json.NewEncoder(os.Stdout).Encode(out); err != nil {
		return 1
	}
	return 0
}

// callUp starts a cluster and waits until it is killed.
func callUp(dir, bin string) int {
	c, err := Up(context.Background(), Config{Nodes: 1, Dir: dir, Bin: bin, Bare: true})
	if err != nil {
		fmt.Println(err)
		return 1
	}
	fmt.Println("up", c.Dir())
	select {}
}

// echoServer answers every line on every connection to its address.
func echoServer(args []string) int {
	l, err := net.Listen("tcp", args[0])
	if err != nil {
		fmt.Println(err)
		return 1
	}
	fmt.Println("listening")
	for {
		conn, err := l.Accept()
		if err != nil {
			return 1
		}
		go func() {
			defer conn.Close()
			_, _ = io.Copy(conn, conn)
		}()
	}
}

// echoClient connects from args[0] to args[1] within the time args[2]. For each line of its
// input it prints whether the line came back. It waits long for an answer, except for the
// line "lost", which must not come back.
func echoClient(args []string) int {
	wait, _ := time.ParseDuration(args[2])
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(args[0])}, Timeout: wait}
	conn, err := d.Dial("tcp", args[1])
	if err != nil {
		fmt.Println("no connection:", err)
		return 1
	}
	fmt.Println("connected")
	back := bufio.NewScanner(conn)
	lines := make(chan string, 100)
	go func() {
		for back.Scan() {
			lines <- back.Text()
		}
		close(lines)
	}()
	in := bufio.NewScanner(os.Stdin)
	for in.Scan() {
		fmt.Fprintln(conn, in.Text())
		patience := limit
		if in.Text() == "lost" {
			patience = 700 * time.Millisecond
		}
		select {
		case got := <-lines:
			fmt.Println("back", got)
		case <-time.After(patience):
			fmt.Println("silence")
		}
	}
	return 0
}

// fakeBin creates a folder with the fake programs.
func fakeBin(t *testing.T) string {
	t.Helper()
	checkout.RequireSSHD(t)
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	for _, name := range []string{"noded", "masterd", "gnt-cluster", "gnt-node"} {
		script := fmt.Sprintf("#!/bin/sh\nexec env %s=%s %s \"$@\"\n", programEnv, name, safetext.QuoteWordAlways(exe))
		if err := os.WriteFile(filepath.Join(bin, name), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return bin
}

// testContext ends before the test binary's own time limit. Tests normally end earlier.
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 2*limit)
	t.Cleanup(cancel)
	return ctx
}

// up starts a cluster of fake programs, which ends with the test.
func up(t *testing.T, cfg Config) *Cluster {
	t.Helper()
	if cfg.Bin == "" {
		cfg.Bin = fakeBin(t)
	}
	if cfg.Progress == nil {
		cfg.Progress = t.Output()
	}
	c, err := Up(testContext(t), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Down(context.Background()); err != nil {
			t.Errorf("Down: %v", err)
		}
	})
	return c
}

// needNamespaces skips a test if the kernel does not allow namespaces.
func needNamespaces(t *testing.T, c *Cluster) {
	t.Helper()
	st, err := c.State(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	if !st.Namespaces {
		t.Skipf("no namespaces: %s", st.Reason)
	}
}

// eventually waits until a condition is true.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	waittest.Wait{Limit: limit}.UntilTrue(t, what, ok)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
