package onmaster

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/tools/internal/output"
)

// ttyPath is the terminal on which ssh asks for a passphrase, a password, a PIN or a host key.
const ttyPath = "/dev/tty"

// maxNotices limits how many notices one ssh process may show, because a node can imitate them.
const maxNotices = 16

// hasTerminal reports whether ssh has a terminal on which it can prompt the user.
func hasTerminal() bool {
	tty, err := os.OpenFile(ttyPath, os.O_WRONLY, 0)
	if err == nil {
		_ = tty.Close() // nothing was written
	}
	return err == nil
}

// Prompts leaves the user's terminal to one ssh process while that process logs in. The methods of a
// nil *Prompts do nothing.
//
// ssh writes its questions to the terminal by itself. A notice, such as the request to touch a security
// key, is different: ssh writes it to its standard error, and only if that is a terminal. So ssh gets a
// pseudo terminal as its standard error, and Prompts copies the notices from there to the user.
type Prompts struct {
	reclaim func()

	ours, theirs *os.File // the two ends of the pseudo terminal; nil if there is none
	reader       task.Fanout

	mu      sync.Mutex
	tty     *os.File
	allowed int // how many more notices may be shown
}

// AllowPrompts prepares ssh, which has not been started, for prompting the user. ssh.Stderr must be set,
// and still receives everything but the notices. The result is nil if there is no terminal.
func AllowPrompts(ssh *exec.Cmd) *Prompts {
	tty, err := os.OpenFile(ttyPath, os.O_WRONLY, 0)
	if err != nil {
		return nil
	}
	p := &Prompts{reclaim: output.LendTerminal(), tty: tty, allowed: maxNotices}

	// Without a pseudo terminal the login works all the same, but shows no notices.
	if p.ours, p.theirs, err = openPseudoTerminal(); err == nil {
		rest := ssh.Stderr
		ssh.Stderr = p.theirs
		p.reader.Go(func() { splitNotices(p.ours, p.showNotice, rest) })
	}
	return p
}

// splitNotices reads ssh's standard error from stderr until it ends. It passes each notice to show, and
// writes all other text to rest. ssh marks a notice by starting its line with a carriage return.
func splitNotices(stderr io.Reader, show func(notice string), rest io.Writer) {
	for lines := bufio.NewReader(stderr); ; {
		line, err := lines.ReadSlice('\n')
		if text := bytes.TrimSpace(line); len(text) > 0 && line[0] == '\r' {
			show(string(text))
		} else {
			_, _ = rest.Write(line) // rest is a buffer
		}
		if err != nil && err != bufio.ErrBufferFull {
			return
		}
	}
}

func (p *Prompts) showNotice(notice string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.allowed > 0 {
		p.allowed--
		fmt.Fprintf(p.tty, "%.200s\n", safetext.Line(notice))
	}
}

// endLogin takes the terminal back, because ssh has logged in or has failed.
func (p *Prompts) endLogin() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.allowed = 0
	p.reclaim()
}

// Close takes the terminal back, and waits for the rest of ssh's error output. Call it once, after ssh
// has exited or has failed to start.
func (p *Prompts) Close() {
	if p == nil {
		return
	}

	if p.ours != nil {
		// A child of ssh, such as a persistent connection to a jump host, may keep its end open.
		limit := time.AfterFunc(exitLimit, func() { _ = p.ours.Close() })
		_ = p.theirs.Close()
		p.reader.Wait()
		limit.Stop()
		_ = p.ours.Close()
	}

	p.endLogin()
	_ = p.tty.Close()
}
