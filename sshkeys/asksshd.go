package sshkeys

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"rolekey/internal/selinux"
	"rolekey/internal/slack"
)

// Login is a login about which sshd is asked. The conditions of Match blocks in its
// configuration depend on these fields.
type Login struct {
	User     string
	From, To netip.Addr // invalid: this machine itself
	Port     uint16     // 0: 22
	Host     string     // the name of From, if sshd looks it up; "": the address
}

func (l Login) formatSpec() string {
	loopback := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	if !l.From.IsValid() || !l.To.IsValid() {
		l.From, l.To = loopback, loopback
	}
	if l.Port == 0 {
		l.Port = sshPort
	}
	if l.Host == "" {
		l.Host = l.From.String()
	}
	return fmt.Sprintf("user=%s,host=%s,addr=%s,laddr=%s,lport=%d", l.User, l.Host, l.From, l.To, l.Port)
}

// SSHD is an sshd program that is asked for its effective configuration.
type SSHD struct {
	Path    string
	Args    []string // that go before ours, such as -f FILE
	Version Version  // zero: unknown, which costs no more than speed
}

// Ask returns the configuration that holds for a login.
//
// Since 9.3 sshd answers in any state of the machine (-G). Older versions need
// their host keys and, as root, the folder that the systemd unit makes. If systemd
// starts sshd only for a login, that folder is missing until the first one, so Ask
// makes it.
func (s SSHD) Ask(ctx context.Context, l Login) (Config, error) {
	// With -ddd sshd also logs the line of each setting.
	args := append(s.Args[:len(s.Args):len(s.Args)], "-ddd", "-T", "-C", l.formatSpec())
	if s.Version.AtLeast(9, 3) {
		args = append(args, "-G")
	}
	out, log, err := s.run(ctx, args)
	if err != nil {
		return Config{}, fmt.Errorf("probe %s -T: %w: %.300s", s.Path, err, extractErrorText(log))
	}
	c := ParseConfig(string(out))
	c.readLog(string(log), s.Args)
	return c, nil
}

// Check makes sshd check its configuration and host keys (sshd -t). An sshd that is
// told to read a bad configuration stops.
func (s SSHD) Check(ctx context.Context) error {
	if _, log, err := s.run(ctx, append(s.Args[:len(s.Args):len(s.Args)], "-t")); err != nil {
		return fmt.Errorf("%s -t: %w: %.300s", s.Path, err, extractErrorText(log))
	}
	return nil
}

func (s SSHD) run(ctx context.Context, args []string) (out, log []byte, err error) {
	out, log, err = run(ctx, s.Path, args...)
	if m := noRunDir().FindSubmatch(log); err != nil && m != nil && makeRunDir(string(m[1])) == nil {
		return run(ctx, s.Path, args...)
	}
	return out, log, err
}

var noRunDir = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)^Missing privilege separation directory: (/(?:var/)?run/[^/\r\n]+)\r?$`)
})

// makeRunDir makes the folder as sshd's unit does (RuntimeDirectory).
func makeRunDir(path string) error {
	if err := os.Mkdir(filepath.Clean(path), 0o755); err != nil {
		return err
	}
	selinux.LabelNew(path)
	return os.Chmod(path, 0o755) // whatever the umask says
}

// extractErrorText returns what sshd prints to its standard error, without the log lines.
func extractErrorText(log []byte) string {
	var list []string
	for line := range strings.Lines(string(log)) {
		line = strings.TrimSpace(line)
		if line != "" && !debugLine().MatchString(line) {
			list = append(list, line)
		}
	}
	return strings.Join(list, "; ")
}

var debugLine = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^debug[1-3]: `) })

// Limits on what the probes wait for and read.
const (
	probeTime   = 10 * time.Second
	probeOutput = 1 << 20
)

// run returns what a program prints to its standard output and to its standard
// error.
func run(ctx context.Context, path string, args ...string) (out, log []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	var stdout, stderr bounded
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.WaitDelay = slack.Add(time.Second)
	err = cmd.Run()
	return stdout.Bytes(), stderr.Bytes(), err
}

// bounded keeps only the beginning of what is written to it.
type bounded struct{ bytes.Buffer }

func (b *bounded) Write(p []byte) (int, error) {
	b.Buffer.Write(p[:min(len(p), probeOutput-b.Len())])
	return len(p), nil
}

// ProbeSSHD asks the program at path, sshd or ssh, for its version.
func ProbeSSHD(ctx context.Context, path string) (Version, error) {
	// The exit status does not matter: old servers exit with 1 after a usage text.
	out, log, err := run(ctx, path, "-V")
	v, perr := ParseVersion(append(out, log...))
	if perr != nil {
		return Version{}, fmt.Errorf("probe %s: %w", path, errors.Join(perr, err))
	}
	return v, nil
}

// ProbeConfig asks sshd for the configuration that holds for a login. args, such as
// -f FILE, go before the other arguments.
//
// Deprecated: Use the methods of [SSHD].
func ProbeConfig(ctx context.Context, path string, l Login, args ...string) (Config, error) {
	return SSHD{Path: path, Args: args}.Ask(ctx, l)
}

// CheckConfig has sshd check its configuration and host keys.
//
// Deprecated: Use [SSHD.Check].
func CheckConfig(ctx context.Context, sshd string, args ...string) error {
	return SSHD{Path: sshd, Args: args}.Check(ctx)
}
