package noded

import (
	"context"
	"encoding/base64"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/internal/paths"
	"rolekey/internal/slack"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
	"rolekey/tools/console"
)

const someLine = "from=\"192.0.2.1\" ssh-ed25519 AAAA rolekey:x\n"

// socket returns the path of noded's socket in a new root.
func socket(t *testing.T) (root, path string) {
	t.Helper()
	at := paths.Layout{Root: t.TempDir()}
	if err := os.MkdirAll(at.RunDir(), 0o755); err != nil {
		t.Fatal(err)
	}
	return at.Root, at.NodedSock()
}

// answerKeys listens on the socket and answers like noded.
func answerKeys(t *testing.T, path string) {
	l, err := paths.ListenUnix(path, 0o600)
	if err != nil {
		t.Error(err)
		return
	}
	mux := http.NewServeMux()
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalAuthorizedKeys, func(_ context.Context, q *rpc.AuthorizedKeysRequest) (any, error) {
		if q.User == "root" && string(q.Blob) == "key" && q.SSHD == os.Getppid() {
			return rpc.AuthorizedKeysReply{Lines: someLine}, nil
		}
		return rpc.AuthorizedKeysReply{}, nil
	})
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- rpc.ServeLocal(ctx, l, mux) }()
	t.Cleanup(func() { cancel(); <-ended })
}

func ask(t *testing.T, root string, args ...string) (result, time.Duration) {
	began := time.Now()
	return runWith(t, "", append([]string{"--root", root, "authorized-keys", "--"}, args...)...), time.Since(began)
}

var someKey = base64.StdEncoding.EncodeToString([]byte("key"))

// allowStalls is for tests in which noded answers. They must not run in parallel.
func allowStalls(t *testing.T) {
	slack.Set(time.Minute)
	t.Cleanup(func() { slack.Set(0) })
}

func TestAuthorizedKeys(t *testing.T) {
	allowStalls(t)
	root, path := socket(t)
	answerKeys(t, path)
	if r, _ := ask(t, root, "root", "ssh-ed25519", someKey); r != (result{0, someLine, ""}) {
		t.Errorf("%+v", r)
	}
	if r, _ := ask(t, root, "alice", "ssh-ed25519", someKey); r != (result{}) {
		t.Errorf("another account: %+v", r)
	}
	for _, key := range []string{"?", strings.Repeat("A", maxKeyText+4)} {
		if r, _ := ask(t, root, "root", "ssh-ed25519", key); r.code != console.ExitFailed || r.out != "" {
			t.Errorf("%.5s: %+v", key, r)
		}
	}
}

// TestAuthorizedKeysOfRestartedNoded: a login waits for a noded that is being restarted.
func TestAuthorizedKeysOfRestartedNoded(t *testing.T) {
	allowStalls(t)
	root, path := socket(t)
	l, err := net.Listen("unix", path) // a noded that ends before it answers
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		c, err := l.Accept()
		_ = l.Close()
		if err == nil {
			_ = c.Close()
		}
		answerKeys(t, path)
	}()
	if r, took := ask(t, root, "root", "ssh-ed25519", someKey); r != (result{0, someLine, ""}) {
		t.Errorf("after %v: %+v", took, r)
	}
}

// TestAuthorizedKeysFailsClosed: if noded is absent or hangs, the command fails soon and
// prints no key.
func TestAuthorizedKeysFailsClosed(t *testing.T) {
	suite.Require(t, suite.Slow)
	root, path := socket(t)
	if r, took := ask(t, root, "root", "ssh-ed25519", someKey); r.code != console.ExitFailed || r.out != "" || took < rpc.AskRetry {
		t.Errorf("without noded: %+v after %v", r, took)
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if r, took := ask(t, root, "root", "ssh-ed25519", someKey); r.code != console.ExitFailed || r.out != "" || took < rpc.AskTime {
		t.Errorf("noded hangs: %+v after %v", r, took)
	}
}

// TestAuthorizedKeysGivesUpInTime: a noded that hangs delays a login by rpc.AskTime, and no longer.
func TestAuthorizedKeysGivesUpInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		c := rpc.NewLocalClient(func(context.Context) (net.Conn, error) { return near, nil })
		defer c.Close()
		began := time.Now()
		lines, err := askWithRetry(t.Context(), c, rpc.AuthorizedKeysRequest{User: "root"})
		if took := time.Since(began); err == nil || lines != "" || took != rpc.AskTime {
			t.Errorf("%q, %v after %v", lines, err, took)
		}
	})
}
