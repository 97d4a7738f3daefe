package chaos

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/lab"
)

// loginLimit bounds one use of a key or a connection. A slower one counts as refused, so a slow machine
// can hide a fault but not invent one.
const loginLimit = 20 * time.Second

// dialSSH logs in to a node. A node's key works only from that node.
func (m *machines) dialSSH(ctx context.Context, at lab.Node, k *Key) (*ssh.Client, error) {
	signer, err := k.signer()
	if err != nil {
		return nil, err
	}
	from := at
	for _, o := range m.nodes {
		if k.Key == "role/"+o.Short() {
			from = o.Machine()
		}
	}
	to := net.JoinHostPort(at.Address, fmt.Sprint(at.SSHPort))
	raw, err := from.Dial(ctx, &net.Dialer{Timeout: 2 * time.Second}, to) // a partition may lie between them
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	conn, chans, requests, err := ssh.NewClientConn(raw, to, &ssh.ClientConfig{
		User: "root", Auth: []ssh.AuthMethod{ssh.PublicKeys(signer)}, HostKeyCallback: ssh.InsecureIgnoreHostKey(),
	})
	if err != nil {
		return nil, err
	}
	return ssh.NewClient(conn, chans, requests), nil
}

// Connect implements Shell.
func (m *machineSite) Connect(n Node, k *Key, way string) (Connection, error) {
	ctx, cancel := context.WithTimeout(m.ctx, loginLimit)
	defer cancel()
	if way == judge.Shared {
		return m.startControlMaster(ctx, n.Machine(), k)
	}
	c, err := m.dialSSH(ctx, n.Machine(), k)
	if err != nil {
		return nil, err
	}
	s := &openSession{client: c}
	if err := s.start(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return s, nil
}

// openSession is a session in which cat runs.
type openSession struct {
	client *ssh.Client
	in     io.Writer
	out    io.Reader
}

func (s *openSession) start() error {
	session, err := s.client.NewSession()
	if err != nil {
		return err
	}
	s.in, _ = session.StdinPipe() // these fail only after Start
	s.out, _ = session.StdoutPipe()
	if err := session.Start("cat"); err != nil || s.Works() {
		return err
	}
	return errors.New("the session does not answer")
}

func (s *openSession) Works() bool {
	defer time.AfterFunc(loginLimit, s.Close).Stop()
	_, err := s.in.Write([]byte{'\n'})
	if err == nil {
		_, err = io.ReadFull(s.out, make([]byte, 1))
	}
	return err == nil
}

func (s *openSession) Close() { s.client.Close() }

// controlMaster is a connection of ssh with ControlMaster and ControlPersist, as Ansible makes it. It
// comes from the bridge of the cluster, which no partition cuts off.
type controlMaster struct {
	m       *machines
	dir, to string
}

func (m *machineSite) startControlMaster(ctx context.Context, at lab.Node, k *Key) (Connection, error) {
	dir, err := os.MkdirTemp(m.dir, "")
	if err != nil {
		return nil, err
	}
	block, err := ssh.MarshalPrivateKey(k.Private, k.ID)
	if err != nil {
		return nil, err
	}
	key := filepath.Join(dir, "key")
	if err := os.WriteFile(key, pem.EncodeToMemory(block), 0o600); err != nil {
		return nil, err
	}
	c := &controlMaster{m.machines, dir, "root@" + at.Address}
	if err := c.runSSH(ctx, "-i", key, "-oControlMaster=auto", "-oControlPersist=1h", c.to, "true"); err != nil {
		return nil, err
	}
	return c, nil
}

func (c *controlMaster) runSSH(ctx context.Context, args ...string) error {
	ssh := []string{
		"ssh", "-F", "/dev/null", "-S", filepath.Join(c.dir, "socket"), "-oBatchMode=yes", "-oIdentitiesOnly=yes", "-oIdentityAgent=none",
		"-oStrictHostKeyChecking=no", "-oUserKnownHostsFile=/dev/null", "-oLogLevel=ERROR",
	}
	return convertResult(c.m.Run(ctx, lab.Cmd{Args: append(ssh, args...)}))
}

// Works opens a new session. The proxy command keeps ssh from making a new connection instead.
func (c *controlMaster) Works() bool {
	ctx, cancel := context.WithTimeout(c.m.ctx, loginLimit)
	defer cancel()
	return c.runSSH(ctx, "-oProxyCommand=false", c.to, "true") == nil
}

func (c *controlMaster) Close() { _ = c.runSSH(c.m.ctx, "-O", "exit", c.to) } // it may have ended
