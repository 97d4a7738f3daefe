package client

import (
	"bufio"
	"crypto/ed25519"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/internal/task"
	"rolekey/tests/harness/suite"
	"rolekey/tools/console/termtest"
)

// serveSecondFactor runs an SSH server for one login, and returns its port. The server sends the
// instruction, and admits the client when approved is closed.
func serveSecondFactor(t *testing.T, instruction string, approved <-chan struct{}) (port string) {
	host, err := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		t.Fatal(err)
	}
	config := &ssh.ServerConfig{KeyboardInteractiveCallback: func(_ ssh.ConnMetadata, ask ssh.KeyboardInteractiveChallenge) (*ssh.Permissions, error) {
		_, err := ask("", instruction, nil, nil)
		select {
		case <-approved:
		case <-t.Context().Done():
		}
		return nil, err
	}}
	config.AddHostKey(host)

	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var server task.Fanout
	t.Cleanup(func() {
		_ = l.Close()
		server.Wait()
	})

	server.Go(func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		_, channels, _, err := ssh.NewServerConn(conn, config)
		if err != nil {
			return
		}
		for c := range channels {
			session, requests, _ := c.Accept()
			for r := range requests {
				_ = r.Reply(true, nil)
				fmt.Fprintln(session, "admitted")
			}
		}
	})

	_, port, _ = net.SplitHostPort(l.Addr().String())
	return port
}

// TestSecondFactorIsShownAndAwaited runs itself in a process that has a terminal. To try a slow approval,
// set ROLEKEY_TEST_APPROVAL to a duration.
func TestSecondFactorIsShownAndAwaited(t *testing.T) {
	const inner = "ROLEKEY_TEST_PORT"
	if port := os.Getenv(inner); port != "" {
		route := []string{"-F", "none", "-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null", "-p", port, "--", "127.0.0.1"}
		to := login{host: "node1", account: root, route: route, isPersonal: true, mayPrompt: true}
		s, err := startSession(t.Context(), to, "true")
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		remote := bufio.NewReader(s)
		s.awaitLogin(to, remote)
		t.Log(remote.ReadString('\n'))
		return
	}

	suite.RequirePrograms(t, "ssh")
	approved := make(chan struct{})
	t.Setenv(inner, serveSecondFactor(t, "Enter the code WXYZ\x1b[2J at\nhttps://login.example/device", approved))
	p := termtest.Start(t, exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$"))
	p.Await("Enter the code WXYZ\\")
	p.Await("https://login.example/device\r\n")

	if delay, err := time.ParseDuration(os.Getenv("ROLEKEY_TEST_APPROVAL")); err == nil {
		time.Sleep(delay)
	}
	close(approved)
	p.Await("admitted")
	p.WantExit(0)
}

// ssh gives up an authentication after ServerAliveInterval times ServerAliveCountMax, and a login to a
// jump host after ConnectTimeout.
func TestSSHGetsNoLimitForASecondFactor(t *testing.T) {
	suite.RequirePrograms(t, "ssh")
	for _, mayPrompt := range []bool{true, false} {
		to := login{route: []string{"-F", "none", "-J", "jump", "--", "node1"}, isPersonal: true, mayPrompt: mayPrompt}
		config := readSSHConfig(t.Context(), append(chooseOptions(t.Context(), to), to.route...)...)
		interval, _ := strconv.Atoi(config["serveraliveinterval"])
		count, _ := strconv.Atoi(config["serveralivecountmax"])
		if interval*count < 24*3600 || (config["connecttimeout"] == "none") != mayPrompt {
			t.Errorf("terminal %t: got %d times %d seconds, and ConnectTimeout %s", mayPrompt, count, interval, config["connecttimeout"])
		}
	}
}

func TestInstructionsAreEscapedAndBounded(t *testing.T) {
	out, err := os.Create(t.TempDir() + "/terminal")
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()

	p := &Prompts{reclaim: func() {}, out: out, delay: time.Hour, allowed: maxMessages}
	defer p.endLogin()
	for range 2 * maxMessages {
		for range 2 * maxLines {
			p.holdLine([]byte("\x1b[2J\r" + strings.Repeat("x", 2*maxLineLength) + "\r\n"))
		}
		p.showInstruction()
	}

	text, err := os.ReadFile(out.Name())
	if want := maxMessages * (1 + maxLines*(maxLineLength+1)); err != nil || len(text) != want || strings.ContainsAny(string(text), "\x1b\r") {
		t.Errorf("got %d bytes and %v, want %d without control characters: %.40q", len(text), err, want, text)
	}
}
