package sshfiles_test

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
)

const (
	// insideVariable is set in the copy of the test process that runs in namespaces of its own.
	insideVariable = "ROLEKEY_MODEL_INSIDE"

	modelDir     = "/run/model"
	modelConfig  = modelDir + "/config"
	password     = "secret"
	passwordHash = "$6$rolekey$5ErMXs31bx9hpAz93dzqQ6QHhPu5OYuLCEIPKX7dpyqy/BLcj6h8Q4AbXZp9JxFHZYtrfJChu5LnCKr1bdfKW/"
)

// setUpMachine gives the namespaces their own accounts and host names, and makes 10.0.0.0/8 and fd00::/8
// local addresses. PAM admits everybody.
const setUpMachine = `set -e
mount -t tmpfs -o mode=0755 tmpfs /run
mount -t tmpfs -o mode=0755 tmpfs /var
mkdir -p /run/sshd /var/empty /run/model/home /run/model/pam.d
cd /run/model
printf '%s\n' root:x:0:0::/run/model/home:/bin/sh deploy:x:1000:1000::/run/model/home:/bin/sh sshd:x:99:99::/run/sshd:/bin/false >passwd
printf '%s\n' root:x:0: deploy:x:1000: ops:x:1001:root,deploy guests:x:1002: >group
printf '%s\n' '10.1.0.1 gw.example.com' '10.1.0.9 a.example.com' '127.0.0.9 b.example.org' 'fd00::9 db1.example.com' >hosts
printf '%s: files\n' passwd group shadow hosts >nsswitch.conf
printf '%s required pam_permit.so\n' auth account session >pam.d/sshd
touch shadow
for name in passwd group shadow hosts nsswitch.conf pam.d; do [ ! -e /etc/$name ] || mount --bind $name /etc/$name; done
ip link set lo up
ip address add 10.0.0.1/8 dev lo
ip -6 route add local fd00::/8 dev lo
echo 1 >/proc/sys/net/ipv6/ip_nonlocal_bind
`

// modelMachine has a real sshd, and many addresses from which to log in to it.
type modelMachine struct {
	sshd      string
	keys      map[string]ssh.Signer // indexed by key type
	secondKey ssh.Signer            // for AuthenticationMethods publickey,publickey
	listeners map[uint16]*net.TCPListener
}

// enterModelMachine runs the calling test again in a new mount and network namespace, and returns nil
// when that run has ended. In that run, it returns the machine.
func enterModelMachine(t *testing.T) *modelMachine {
	t.Helper()
	suite.Require(t, suite.Slow)
	suite.RequirePrivilege(t, suite.RootNamespaces)
	program := checkout.RequireSSHD(t)
	if _, err := exec.LookPath("ip"); err != nil {
		suite.ReportMissing(t, "%v", err)
	}
	if _, err := os.Stat("/proc/sys/net/ipv6"); err != nil {
		suite.ReportMissing(t, "no IPv6: %v", err)
	}

	if os.Getenv(insideVariable) == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), insideVariable+"=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
		cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
		must(t, cmd.Run())
		return nil
	}

	syscall.Umask(0o022)
	if out, err := exec.Command("sh", "-c", setUpMachine).CombinedOutput(); err != nil {
		t.Fatalf("set up the machine: %v: %s", err, out)
	}
	_, _, err := sshkeys.KeyDir{Path: modelDir + "/host"}.Ensure(cluster.NewUUID())
	must(t, err)

	m := &modelMachine{sshd: program, keys: generateKeys(t), secondKey: sshdtest.NewKey(t), listeners: map[uint16]*net.TCPListener{}}
	for _, port := range []uint16{22, 2222} {
		m.listeners[port], err = net.ListenTCP("tcp", &net.TCPAddr{Port: int(port)})
		must(t, err)
	}
	return m
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func generateKeys(t *testing.T) map[string]ssh.Signer {
	t.Helper()
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	ecdsaKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)

	keys := map[string]ssh.Signer{ssh.KeyAlgoED25519: sshdtest.NewKey(t)}
	keys[ssh.KeyAlgoRSA], err = ssh.NewSignerFromSigner(rsaKey)
	must(t, err)
	keys[ssh.KeyAlgoECDSA256], err = ssh.NewSignerFromSigner(ecdsaKey)
	must(t, err)
	return keys
}

// install writes the files of a case.
func (m *modelMachine) install(t *testing.T, c modelCase) {
	t.Helper()
	options := ""
	if len(c.from) > 0 {
		var networks []string
		for _, p := range c.from {
			networks = append(networks, p.String())
		}
		options = `from="` + strings.Join(networks, ",") + `" `
	}

	hash := passwordHash
	if c.isLocked {
		hash = "!" + hash
	}

	second := string(ssh.MarshalAuthorizedKey(m.secondKey.PublicKey()))
	files := map[string]string{
		"config":     "HostKey " + modelDir + "/host/id\nPidFile none\nStrictModes no\n" + c.config + "\n",
		"included":   c.included + "\n",
		"shadow":     c.user + ":" + hash + ":19000:0:99999:7:::\n",
		"home/keys":  second,
		"home/other": second,
	}
	files["home/"+c.keyFile] += options + string(ssh.MarshalAuthorizedKey(m.keys[c.keyType].PublicKey()))
	for name, text := range files {
		must(t, os.WriteFile(filepath.Join(modelDir, name), []byte(text), 0o644))
	}
}

// admits reports whether a person who has the case's key, a second key and the password can log in with
// the case's key. It starts an sshd for the connection, and opens no session.
func (m *modelMachine) admits(t *testing.T, c modelCase, from netip.Addr, to netip.AddrPort) bool {
	t.Helper()
	client, err := net.DialTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0)), net.TCPAddrFromAddrPort(to))
	must(t, err)
	server, err := m.listeners[to.Port()].AcceptTCP()
	must(t, err)
	socket, err := server.File()
	must(t, err)

	var log strings.Builder
	cmd := exec.Command(m.sshd, "-i", "-e", "-f", modelConfig)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = socket, socket, &log
	must(t, cmd.Start())
	must(t, cmp.Or(socket.Close(), server.Close()))

	hasExchangedKeys := false
	config := &ssh.ClientConfig{
		Config:          ssh.Config{KeyExchanges: []string{ssh.KeyExchangeCurve25519}},
		User:            c.user,
		Auth:            m.listMethods(c),
		HostKeyCallback: func(string, net.Addr, ssh.PublicKey) error { hasExchangedKeys = true; return nil },
	}
	conn, _, requests, err := ssh.NewClientConn(client, "sshd", config)
	if err == nil {
		// With forced-commands-only, sshd reports success before it refuses the login.
		go ssh.DiscardRequests(requests)
		_, _, err = conn.SendRequest("keepalive@openssh.com", true, nil)
	}
	client.Close()
	_ = cmd.Wait() // sshd fails when its client goes away

	if !hasExchangedKeys {
		t.Fatalf("sshd does not serve: %v\n%s\n%s", err, &log, c)
	}
	return err == nil
}

// listMethods returns the person's authentication methods. Only the case's key is used until sshd has
// accepted that key.
func (m *modelMachine) listMethods(c modelCase) []ssh.AuthMethod {
	isAccepted := false
	algorithms := []string{c.keyType}
	if c.keyType == ssh.KeyAlgoRSA {
		algorithms = []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256, ssh.KeyAlgoRSA}
	}

	listSigners := func() (signers []ssh.Signer, err error) {
		if isAccepted {
			return []ssh.Signer{fixedSigner{m.secondKey, ssh.KeyAlgoED25519, &isAccepted}}, nil
		}
		for _, a := range algorithms {
			signers = append(signers, fixedSigner{m.keys[c.keyType], a, &isAccepted})
		}
		return signers, nil
	}
	findPassword := func() (string, error) {
		if !isAccepted {
			return "", io.EOF
		}
		return password, nil
	}

	methods := []ssh.AuthMethod{ssh.PublicKeysCallback(listSigners)}
	if strings.Contains(c.config+c.included, "publickey,") {
		answerNothing := func(string, string, []string, []bool) ([]string, error) {
			_, err := findPassword()
			return nil, err
		}
		methods = append(methods, ssh.PasswordCallback(findPassword), ssh.KeyboardInteractive(answerNothing))
	}
	return methods
}

// fixedSigner offers a key with one algorithm, even if sshd does not announce that algorithm. sshd
// announces its algorithms before it applies the Match blocks.
type fixedSigner struct {
	key        ssh.Signer
	algorithm  string
	isAccepted *bool // set when sshd asks for a signature
}

type renamedKey struct {
	ssh.PublicKey
	algorithm string
}

func (k renamedKey) Type() string { return k.algorithm }

func (s fixedSigner) PublicKey() ssh.PublicKey { return renamedKey{s.key.PublicKey(), s.algorithm} }

func (s fixedSigner) Sign(random io.Reader, data []byte) (*ssh.Signature, error) {
	*s.isAccepted = true
	return s.key.(ssh.AlgorithmSigner).SignWithAlgorithm(random, data, s.algorithm)
}
