package client

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/tools/console"
)

// ttyPath is the terminal on which ssh asks for a passphrase, a password, a PIN or a host key.
const ttyPath = "/dev/tty"

// A node controls much of ssh's error output, so these constants limit what one ssh process may show.
const (
	maxMessages   = 16   // notices and instructions
	maxLines      = 64   // lines of one instruction, enough for a QR code
	maxLineLength = 1000 // characters of one line, enough for a URL
)

// A line of ssh's error output is an instruction if the login is still in progress after one of these
// delays. The first is just long enough for ssh to exit after an error, because a line should precede
// ssh's next question. The second applies without a terminal, where a banner would clutter a script's output.
const (
	instructionDelay           = 5 * time.Millisecond
	unattendedInstructionDelay = 3 * time.Second
)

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
// ssh writes its questions to the terminal by itself. Prompts shows two kinds of messages that ssh
// writes to its standard error instead:
//
//   - A notice, such as the request to touch a security key. ssh writes it only to a terminal, so ssh
//     gets a pseudo terminal as its standard error.
//   - The instructions for a second factor, such as a menu or a URL. They differ from ssh's errors only
//     in that the login goes on after them.
type Prompts struct {
	reclaim func()
	out     *os.File // the terminal, or standard error if there is none
	delay   time.Duration

	ours, theirs *os.File // the two ends of ssh's standard error
	reader       task.Fanout
	heartbeats   atomic.Int64 // the number of heartbeats that a relay has sent

	mu      sync.Mutex
	allowed int         // how many more messages may be shown
	pending []string    // lines that become an instruction when timer fires
	timer   *time.Timer // nil until the first line has arrived
}

// AllowPrompts prepares ssh, which has not been started, for prompting the user. ssh.Stderr must be set,
// and still receives everything but the notices.
func AllowPrompts(ssh *exec.Cmd) (*Prompts, error) {
	p := &Prompts{reclaim: func() {}, out: os.Stderr, delay: unattendedInstructionDelay, allowed: maxMessages}

	// Without a pseudo terminal the login works all the same, but shows no notices.
	var err error
	if p.ours, p.theirs, err = openPseudoTerminal(); err != nil {
		p.ours, p.theirs, err = os.Pipe()
	}
	if err != nil {
		return nil, fmt.Errorf("connect to ssh: %w", err)
	}

	if tty, err := os.OpenFile(ttyPath, os.O_WRONLY, 0); err == nil {
		p.reclaim = console.LendTerminal()
		p.out = tty
		p.delay = instructionDelay
	}

	rest := io.MultiWriter(ssh.Stderr, writerFunc(p.holdLine))
	ssh.Stderr = p.theirs
	p.reader.Go(func() { splitNotices(heartbeatCounter{p.ours, &p.heartbeats}, p.showNotice, rest) })
	return p, nil
}

// writerFunc is an io.Writer that passes each write to a function.
type writerFunc func([]byte)

// Write implements io.Writer.
func (f writerFunc) Write(text []byte) (int, error) {
	f(text)
	return len(text), nil
}

// splitNotices reads ssh's standard error from stderr until it ends. It passes each notice to show, and
// writes all other text to rest, line by line. ssh marks a notice by starting its line with a carriage
// return.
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
	p.showMessage(escapeLine(notice))
}

// holdLine adds a line to the pending instruction. Of too many lines it keeps the last ones, because a
// long banner comes before the instructions.
func (p *Prompts) holdLine(line []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()

	isFirst := len(p.pending) == 0
	if p.allowed == 0 || (isFirst && len(bytes.TrimSpace(line)) == 0) {
		return
	}
	if isFirst {
		p.timer = time.AfterFunc(p.delay, p.showInstruction)
	}

	p.pending = append(p.pending, escapeLine(string(line)))
	p.pending = p.pending[max(0, len(p.pending)-maxLines):]
}

// showInstruction shows the pending lines. It begins with a line break, because ssh may have printed a
// question in the meantime.
func (p *Prompts) showInstruction() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.showMessage("\n" + strings.Join(p.pending, "\n"))
	p.pending = nil
}

// showMessage prints text, which is escaped, if the login may still show a message. The caller holds p.mu.
func (p *Prompts) showMessage(text string) {
	if p.allowed > 0 {
		p.allowed--
		fmt.Fprintln(p.out, text)
	}
}

func escapeLine(line string) string {
	return fmt.Sprintf("%.*s", maxLineLength, safetext.Text(strings.TrimRight(line, "\r\n")))
}

// EndLoginAtOutput returns a writer for ssh's standard output that writes to out. The first output shows
// that ssh has logged in, so the error output that follows is the remote command's, and is not shown.
func (p *Prompts) EndLoginAtOutput(out io.Writer) io.Writer {
	return io.MultiWriter(writerFunc(func([]byte) { p.endLogin() }), out)
}

// endLogin takes the terminal back, because ssh has logged in or has failed.
func (p *Prompts) endLogin() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.timer != nil {
		p.timer.Stop()
	}
	p.allowed = 0
	p.reclaim()
}

// Close takes the terminal back, and waits for the rest of ssh's error output. Call it once, after ssh
// has exited or has failed to start.
func (p *Prompts) Close() {
	if p == nil {
		return
	}
	p.endLogin()

	// A child of ssh, such as a persistent connection to a jump host, may keep its end open.
	limit := time.AfterFunc(exitLimit, func() { _ = p.ours.Close() })
	_ = p.theirs.Close()
	p.reader.Wait()
	limit.Stop()
	_ = p.ours.Close()

	if p.out != os.Stderr {
		_ = p.out.Close()
	}
}
