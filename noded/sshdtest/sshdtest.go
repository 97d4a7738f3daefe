// Package sshdtest runs a real sshd for tests, and logs in to it.
//
// It uses the sshd program given in $ROLEKEY_SSHD, the machine's own, or the one in the .cache
// directory of the source tree. A test is skipped if none of them exists, or if it runs as root but may
// not create namespaces. A test fails if sshd does not start.
package sshdtest

import (
	"bufio"
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/sshkeys"
	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/waittest"
)

// When run as root, sshd needs an account "sshd" and the directory /run/sshd (/var/empty in upstream
// builds), and the tests need root to have a password. The shell script asRoot provides these in a
// mount namespace, and changes nothing outside it. It also gives sshd a separate /tmp, since in
// production noded's unit does not share sshd's /tmp either. An sshd that was unpacked below /tmp stays
// visible.
const (
	asRoot = `mount --make-rprivate / && mount --bind "$1/passwd" /etc/passwd && mount --bind "$1/shadow" /etc/shadow && ` +
		`mount -t tmpfs tmpfs /run && mkdir -m 0755 /run/sshd /run/test /run/own && mount --bind "$1" /run/test && mount --bind "$2" /run/own && ` +
		`if grep -qs /var/empty "$3"; then mount -t tmpfs -o mode=0755 tmpfs /var && mkdir -m 0755 /var/empty; fi && ` +
		`mount --bind /run/test/tmp /tmp && { [ -d "$2" ] || mkdir -p "$2" && mount --bind /run/own "$2"; } && shift 2 && exec "$@"`

	password   = "secret" // root's password in the tests; passwdHash is its hash
	passwdHash = "$6$rolekey$5ErMXs31bx9hpAz93dzqQ6QHhPu5OYuLCEIPKX7dpyqy/BLcj6h8Q4AbXZp9JxFHZYtrfJChu5LnCKr1bdfKW/"
)

// Server is a real sshd that accepts logins to the account that runs the test.
type Server struct {
	Dir     string // directory of sshd's files: config, authorized_keys, host/id, pid, tmp
	Account string
	Addr    netip.AddrPort
	Keys    map[string]ssh.Signer // client keys, indexed by the names passed to Start
	Close   func()                // stops the listening sshd; open sessions continue

	t *testing.T
}

// closeTimeout is how long Client.Dies waits for a connection to close.
const closeTimeout = time.Minute

// soon polls for changes in sshd's state for which there is no notification.
var soon = waittest.Wait{Limit: time.Minute, Every: time.Millisecond}

// addresses counts the addresses that OwnAddress has handed out.
var addresses atomic.Uint32

// OwnAddress returns a loopback address that no other test uses, in any process. Tests that end
// sessions need it, so that they find only their own sessions.
func OwnAddress() string {
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 10+pid%40, pid/40%250, addresses.Add(1)%250+1)
}

// Start runs an sshd on a free port of addr until the test ends. The argument options holds additional
// lines for sshd's configuration. The parameter keys holds names of client keys. Start generates
// each of these keys and adds it to authorized_keys.
func Start(t *testing.T, addr string, options string, keys ...string) *Server {
	t.Helper()
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	d := &Server{t: t, Dir: t.TempDir(), Account: me.Username, Keys: map[string]ssh.Signer{}}

	l, err := net.Listen("tcp", netip.AddrPortFrom(netip.MustParseAddr(addr), 0).String())
	if err != nil {
		t.Fatal(err)
	}
	d.Addr = l.Addr().(*net.TCPAddr).AddrPort()
	l.Close()

	var lines []string
	for _, name := range keys {
		d.Keys[name] = NewKey(t)
		lines = append(lines, string(ssh.MarshalAuthorizedKey(d.Keys[name].PublicKey())))
	}

	there := d.Dir // the path under which sshd sees d.Dir
	if os.Geteuid() == 0 {
		there = "/run/test"
	}
	for _, dir := range []string{"tmp", "dropins"} {
		if err := os.Mkdir(filepath.Join(d.Dir, dir), 0o777); err != nil {
			t.Fatal(err)
		}
	}
	options = strings.ReplaceAll(options, "Include dropins/", "Include "+there+"/dropins/")

	host := sshkeys.KeyDir{Path: filepath.Join(d.Dir, "host")}
	if _, _, err := host.Ensure(cluster.NewUUID()); err != nil {
		t.Fatal(err)
	}

	for name, text := range map[string]string{
		"authorized_keys": strings.Join(lines, ""),
		"passwd":          "root:x:0:0::" + there + ":/bin/sh\nsshd:x:65533:65534::/run/sshd:/usr/sbin/nologin\n",
		"shadow":          "root:" + passwdHash + ":19000:0:99999:7:::\n",
		"config": fmt.Sprintf("ListenAddress %s\nHostKey %s\nAuthorizedKeysFile %s\nStrictModes no\nUsePAM no\nPermitRootLogin yes\nPidFile %s\n%s\n",
			d.Addr, filepath.Join(there, "host", "id"), filepath.Join(there, "authorized_keys"), filepath.Join(there, "pid"), options),
	} {
		write(t, filepath.Join(d.Dir, name), []byte(text))
	}
	if err := os.Chmod(filepath.Join(d.Dir, "passwd"), 0o644); err != nil {
		t.Fatal(err)
	}

	d.run()
	return d
}

// NewKey generates an Ed25519 key.
func NewKey(t *testing.T) ssh.Signer {
	t.Helper()
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := ssh.NewSignerFromKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return signer
}

// LetIn replaces the content of authorized_keys with the given keys.
func (d *Server) LetIn(keys ...cluster.SSHKey) {
	d.t.Helper()
	var text []byte
	for _, k := range keys {
		key, err := ssh.ParsePublicKey(k.Blob)
		if err != nil {
			d.t.Fatal(err)
		}
		text = append(text, ssh.MarshalAuthorizedKey(key)...)
	}
	write(d.t, filepath.Join(d.Dir, "authorized_keys"), text)
}

func write(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// Command returns the command that starts this sshd, with the given arguments appended.
func (d *Server) Command(more ...string) *exec.Cmd {
	d.t.Helper()
	program := findProgram(d.t)
	args := append([]string{program, "-e", "-f", filepath.Join(d.Dir, "config")}, more...)
	if os.Geteuid() == 0 {
		args[3] = "/run/test/config"
		args = append([]string{"unshare", "--mount", "sh", "-c", asRoot, "sh", d.Dir, filepath.Dir(filepath.Dir(program))}, args...)
	}
	return exec.Command(args[0], args[1:]...)
}

// findProgram returns the path of the sshd program for tests. It fails the test if that program cannot
// be run.
func findProgram(t *testing.T) string {
	t.Helper()
	path := checkout.RequireSSHD(t)
	if os.Geteuid() == 0 {
		suite.RequirePrivilege(t, suite.RootNamespaces)
	}
	if _, err := sshkeys.ProbeSSHD(t.Context(), path); err != nil {
		t.Fatal("sshd does not start:", err)
	}
	return path
}

func (d *Server) run() {
	d.t.Helper()
	cmd := d.Command("-D")
	out, err := cmd.StderrPipe()
	if err != nil {
		d.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		d.t.Fatal("sshd does not start:", err)
	}

	ready, done := make(chan struct{}), make(chan struct{})
	var log []string
	var once sync.Once // sshd logs "Server listening" again after each reload
	go func() {
		defer close(done)
		for scan := bufio.NewScanner(out); scan.Scan(); {
			if log = append(log, scan.Text()); strings.HasPrefix(scan.Text(), "Server listening on") {
				once.Do(func() { close(ready) })
			}
		}
	}()

	d.Close = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		soon.UntilTrue(d.t, "the end of sshd", func() bool { return refuses(d.Addr) })
	}
	d.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		<-done // sshd's stderr closes only when all sessions have ended, too
		_ = cmd.Wait()
		d.tidy()
		if d.t.Failed() {
			d.t.Logf("sshd:\n%s", strings.Join(log, "\n"))
		}
	})

	select {
	case <-ready:
	case <-done:
		d.t.Fatalf("sshd does not start: %s", strings.Join(log, "; "))
	}

	// sshd writes its pid file only after it has logged that it is listening.
	soon.UntilTrue(d.t, "the pid file of sshd", d.hasPid)
}

// hasPid reports whether sshd has written its pid file. At first the file is empty.
func (d *Server) hasPid() bool {
	text, err := os.ReadFile(filepath.Join(d.Dir, "pid"))
	return err == nil && bytes.HasSuffix(text, []byte("\n"))
}

// tidy removes the authentication files of this server's keys, which a killed sshd leaves behind in
// /tmp.
func (d *Server) tidy() {
	left, _ := filepath.Glob("/tmp/sshauth.*") // the pattern is valid
	for _, path := range left {
		for _, key := range d.Keys {
			if namesKey(path, key) {
				_ = os.Remove(path) // sshd may have removed it
			}
		}
	}
}

// refuses reports whether nothing listens at an address.
func refuses(addr netip.AddrPort) bool {
	c, err := net.Dial("tcp", addr.String())
	if err == nil {
		c.Close()
	}
	return err != nil
}

// Inetd accepts one connection on a socket for both IPv4 and IPv6, as ssh.socket of
// systemd does, and starts an sshd for it. It returns the port.
func (d *Server) Inetd() uint16 {
	d.t.Helper()
	l, err := net.Listen("tcp", "[::]:0")
	if err != nil {
		d.t.Skip("SKIP: no IPv6:", err)
	}

	served := make(chan struct{})
	d.t.Cleanup(func() { l.Close(); <-served })
	go func() {
		defer close(served)
		conn, err := l.Accept()
		if err != nil {
			return
		}
		f, err := conn.(*net.TCPConn).File()
		conn.Close()
		if err == nil {
			cmd := d.Command("-i")
			cmd.Stdin, cmd.Stdout = f, f
			_ = cmd.Start()
			f.Close()
			_ = cmd.Wait()
		}
	}()
	return l.Addr().(*net.TCPAddr).AddrPort().Port()
}

// Public returns the public key of the named client key, in the form that the candidate map uses.
func (d *Server) Public(name string) cluster.SSHKey { return sshkeys.KeyOf(d.Keys[name].PublicKey()) }

// Connect logs in to sshd from the given source address, with the given authentication method.
func (d *Server) Connect(from string, how ssh.AuthMethod) (*Client, error) {
	dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(from), 0))}
	conn, err := dialer.DialContext(d.t.Context(), "tcp", d.Addr.String())
	if err != nil {
		return nil, err
	}
	d.t.Cleanup(func() { conn.Close() })

	c, chans, reqs, err := ssh.NewClientConn(conn, d.Addr.String(), &ssh.ClientConfig{
		User: d.Account, Auth: []ssh.AuthMethod{how}, HostKeyCallback: ssh.InsecureIgnoreHostKey(),
	})
	if err != nil {
		return nil, err
	}

	out := &Client{t: d.t, Client: ssh.NewClient(c, chans, reqs), ended: make(chan struct{})}
	go func() {
		defer close(out.ended)
		_ = out.Wait()
	}()
	return out, nil
}

// Login logs in from the given source address with the named key. If the key's name is empty, it uses
// the password. It fails the test on error.
func (d *Server) Login(from, key string) *Client {
	d.t.Helper()
	how := ssh.Password(password)
	if key != "" {
		how = ssh.PublicKeys(d.Keys[key])
	}
	c, err := d.Connect(from, how)
	if err != nil {
		d.t.Fatal(err)
	}
	return c
}

// Client is an authenticated SSH connection to a Server.
type Client struct {
	*ssh.Client
	t     *testing.T
	ended chan struct{}
}

// Forges runs command, which is expected to tamper with the session's authentication file
// ($SSH_USER_AUTH). It removes the file when the test ends, because a killed sshd does not.
func (c *Client) Forges(command string) {
	c.t.Helper()
	file := c.Runs(command + "; echo $SSH_USER_AUTH; exec cat")
	// The removal fails if the test runs as root, since the file is then in sshd's private /tmp.
	c.t.Cleanup(func() { _ = os.Remove(file) })
}

// Runs starts a command and returns the first line that it prints. The command
// runs until the connection ends.
func (c *Client) Runs(command string) string {
	c.t.Helper()
	s, err := c.NewSession()
	if err != nil {
		c.t.Fatal(err)
	}

	if _, err := s.StdinPipe(); err != nil { // keeps stdin open until the connection ends
		c.t.Fatal(err)
	}
	out, err := s.StdoutPipe()
	if err != nil {
		c.t.Fatal(err)
	}

	if err := s.Start(command); err != nil {
		c.t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		c.t.Fatalf("%s: %v", command, err)
	}
	return strings.TrimSpace(line)
}

// Forwards opens a forwarded TCP connection through sshd, without opening a session.
func (c *Client) Forwards() {
	c.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { l.Close() })
	go func() {
		if conn, err := l.Accept(); err == nil {
			_, _ = io.WriteString(conn, "x")
			c.t.Cleanup(func() { conn.Close() })
		}
	}()

	conn, err := c.Dial("tcp", l.Addr().String())
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		c.t.Fatal(err)
	}
}

// Alive reports whether sshd still answers on the connection.
func (c *Client) Alive() bool {
	_, _, err := c.SendRequest("keepalive@openssh.com", true, nil)
	return err == nil
}

// Dies waits up to a minute for the connection to close, and reports whether it did.
func (c *Client) Dies() bool {
	select {
	case <-c.ended:
		return true
	case <-time.After(closeTimeout):
		return false
	}
}
