// Package hookstest creates hook scripts for tests, and lets tests wait for those scripts to start and
// exit.
package hookstest

import (
	"bufio"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"rolekey/internal/paths"
	"rolekey/rpc"
)

// scriptTimeout is how long a test waits for a script.
const scriptTimeout = 20 * time.Second

// PreModify is a request to run the pre phase of the node-modify hook. Use [Dir] to create the
// directory for its scripts.
var PreModify = rpc.HooksRequest{Hook: rpc.HookNodeModify, Phase: rpc.HooksPre, Vars: map[string]string{"NODE_NAME": "node2.example"}}

// Dir creates the script directory for the pre phase of the node-modify hook, and returns its path.
func Dir(t *testing.T, at paths.Layout) string {
	t.Helper()
	dir := filepath.Join(at.HooksDir(), "node-modify-pre.d")
	for _, d := range []string{at.ConfigDir(), at.HooksDir(), dir} {
		if err := os.MkdirAll(d, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Script writes an executable shell script. It blocks forks in the meantime, because a child process
// would inherit the open file, and running the script would then fail with ETXTBSY.
func Script(t *testing.T, path, text string) {
	t.Helper()
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o755); err != nil {
		t.Fatal(err)
	}
}

// Life is a named pipe through which a test can detect when a script has started, and when the script
// and all its child processes have exited.
type Life struct {
	t    *testing.T
	Path string
	read chan string // receives the first line from the pipe, and then "" at EOF
}

// NewLife creates the named pipe. The script under test must open Path for writing and write the line
// "began" to it.
func NewLife(t *testing.T) *Life {
	t.Helper()
	l := &Life{t, filepath.Join(t.TempDir(), "alive"), make(chan string, 2)}
	if err := syscall.Mkfifo(l.Path, 0o600); err != nil {
		t.Fatal(err)
	}

	go func() {
		f, err := os.Open(l.Path)
		if err != nil {
			return
		}
		defer f.Close()

		r := bufio.NewReader(f)
		line, _ := r.ReadString('\n')
		l.read <- line
		_, _ = io.Copy(io.Discard, r)
		l.read <- ""
	}()

	return l
}

// Begun waits until the script has begun.
func (l *Life) Begun() { l.await("began\n") }

// Ended waits until the script and all its child processes have exited.
func (l *Life) Ended() { l.await("") }

func (l *Life) await(want string) {
	l.t.Helper()
	select {
	case got := <-l.read:
		if got != want {
			l.t.Fatalf("the script says %q, want %q", got, want)
		}
	case <-time.After(scriptTimeout):
		l.t.Fatalf("no %q from the script", want)
	}
}
