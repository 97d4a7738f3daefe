package client

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/internal/paths"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/tools/console/termtest"
)

// fakeSSH makes script the program ssh.
func fakeSSH(t *testing.T, script string) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte("#!/bin/sh\n[ $1 = -G ] && exit\n"+script+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// logInBriefly logs in with a short greetingLimit, and returns the error.
func logInBriefly(t *testing.T, to login) error {
	defer func(old time.Duration) { greetingLimit = old }(greetingLimit)
	greetingLimit = 50 * time.Millisecond

	s, err := startSession(t.Context(), to, "true")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	_, err = s.awaitGreeting(to)
	return err
}

func TestTimeoutIsNamed(t *testing.T) {
	fakeSSH(t, "exec cat")
	err := logInBriefly(t, login{host: "node1", account: root})
	if want := "ssh to node1 has failed: no answer within 50ms"; !isTemporary(err) || err.Error() != want {
		t.Errorf("got %v, want the temporary error %q", err, want)
	}
}

// TestLimitStartsAfterTheLogin runs itself in a process that has a terminal.
func TestLimitStartsAfterTheLogin(t *testing.T) {
	const inner = "ROLEKEY_TEST_ON_TERMINAL"
	if os.Getenv(inner) != "" {
		t.Log(logInBriefly(t, login{host: "node1", account: root, isPersonal: true, mayPrompt: hasTerminal()}))
		return
	}

	fakeSSH(t, "printf 'Password: ' >/dev/tty; read -r _ </dev/tty; echo; exec cat")
	t.Setenv(inner, "1")
	p := termtest.Start(t, exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$"))
	p.Await("Password: ")
	p.WantSilence(500 * time.Millisecond)
	p.Enter("secret")
	p.Await("no answer within")
	p.WantExit(0)
}

func TestElectionIsAwaitedAfterASlowLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLink()
		defer l.Close()
		l.mayPrompt = true
		hasAnswered := false
		l.search = func(context.Context) (net.Conn, error) {
			if hasAnswered {
				return nil, nil
			}
			time.Sleep(2 * ElectionLimit)
			hasAnswered = true
			return nil, &waitError{}
		}
		if _, err := l.Dial(t.Context()); err != nil {
			t.Errorf("got %v, want a second search", err)
		}
	})
}

func TestRelayEndsTheLoginBeforeItAsksTheDaemons(t *testing.T) {
	at := paths.Layout{Root: t.TempDir()}
	if err := os.MkdirAll(at.RunDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	fromRelay, out := io.Pipe()
	var asked atomic.Int32
	rapitest.ServeUnix(t, at.NodedSock(), http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1) }))

	var relay task.Fanout
	defer relay.Wait()
	defer fromRelay.Close()
	relay.Go(func() { _ = Relay{Layout: at}.Serve(t.Context(), strings.NewReader(""), out) })

	// An empty read returns when the relay writes, and leaves the relay blocked in that write.
	if _, err := fromRelay.Read(nil); err != nil || asked.Load() > 0 {
		t.Errorf("got %v and %d requests to noded before the first output, want neither", err, asked.Load())
	}
}

func TestNoticesAreNoErrors(t *testing.T) {
	long := strings.Repeat("x", 3*maxStderr)
	var notices []string
	var rest bytes.Buffer
	splitNotices(strings.NewReader("\rTouch the key\r\n"+long+"\r\n\r\ndenied"), func(text string) { notices = append(notices, text) }, &rest)
	if !slices.Equal(notices, []string{"Touch the key"}) || rest.String() != long+"\r\n\r\ndenied" {
		t.Errorf("got the notices %q and the rest %q, want only the first line as a notice", notices, rest.String())
	}
}
