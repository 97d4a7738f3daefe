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

// Login describes a hypothetical connection for which to query sshd's configuration (sshd -T -C). sshd
// evaluates its Match blocks against these fields.
type Login struct {
	User     string
	From, To netip.Addr // client and server address; if either is unset, both are 127.0.0.1
	Port     uint16     // server port; 0 means 22
	Host     string     // host name of From, if sshd resolves it; if empty, the address is used
}

// withDefaults returns l with a default in each unset field.
func (l Login) withDefaults() Login {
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
	return l
}

func (l Login) formatSpec() string {
	l = l.withDefaults()
	return fmt.Sprintf("user=%s,host=%s,addr=%s,laddr=%s,lport=%d", l.User, l.Host, l.From, l.To, l.Port)
}

// SSHD is an sshd executable that can be run to query or check its configuration.
type SSHD struct {
	Path    string
	Args    []string // extra arguments to pass first, such as -f FILE
	Version Version  // OpenSSH version; may be zero if unknown, which only makes queries slower
}

// Ask runs sshd -T and returns the effective configuration for login l.
//
// Before OpenSSH 9.3, this query needs sshd's host keys. When run as root, it also needs sshd's
// privilege separation directory. sshd's systemd unit creates that directory, but with socket
// activation only at the first login, so Ask creates the directory if necessary. From 9.3 on, Ask adds
// the option -G, with which sshd needs neither the keys nor the directory.
func (s SSHD) Ask(ctx context.Context, l Login) (Config, error) {
	// -ddd makes sshd log the file and line number of each setting.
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

// Check runs sshd -t to validate sshd's configuration and host keys. This matters before a reload,
// because sshd exits if it reloads an invalid configuration.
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

// makeRunDir creates sshd's privilege separation directory, as RuntimeDirectory in sshd's systemd unit
// would.
func makeRunDir(path string) error {
	if err := os.Mkdir(filepath.Clean(path), 0o755); err != nil {
		return err
	}
	selinux.LabelNew(path)
	return os.Chmod(path, 0o755) // override the umask
}

// extractErrorText removes the debug messages from sshd's standard error output and joins the remaining
// lines into one.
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

// The timeout, and the output limit in bytes, for running sshd or ssh to query it.
const (
	probeTimeout = 10 * time.Second
	probeOutput  = 1 << 20
)

// run runs the program at path with a timeout of probeTimeout, and returns its standard output and
// standard error.
func run(ctx context.Context, path string, args ...string) (out, log []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var stdout, stderr boundedBuffer
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.WaitDelay = slack.Add(time.Second)
	err = cmd.Run()
	return stdout.kept.Bytes(), stderr.kept.Bytes(), err
}

// boundedBuffer is a buffer whose Write method keeps the first probeOutput bytes and discards the rest.
type boundedBuffer struct {
	// kept is not embedded, because io.Copy would then call its ReadFrom method and bypass Write.
	kept bytes.Buffer
}

func (b *boundedBuffer) Write(p []byte) (int, error) {
	b.kept.Write(p[:min(len(p), probeOutput-b.kept.Len())])
	return len(p), nil
}

// ProbeSSHD asks the program at path, sshd or ssh, for its version.
func ProbeSSHD(ctx context.Context, path string) (Version, error) {
	// Ignore the exit status if the output has a version. An old sshd does not support -V, and exits
	// with 1 after a usage message that includes the version.
	out, log, err := run(ctx, path, "-V")
	v, perr := ParseVersion(append(out, log...))
	if perr != nil {
		return Version{}, fmt.Errorf("probe %s: %w", path, errors.Join(perr, err))
	}
	return v, nil
}
