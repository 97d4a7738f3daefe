package rootkey

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"rolekey/internal/paths"
	"rolekey/rpc"
)

// maxAgentConns is the maximum number of concurrent connections to the SSH agent. Further ones are
// closed at once.
const maxAgentConns = 64

var errReadOnly = errors.New("this agent has the keys of the cluster, and does not let anybody change them")

// sshAgent makes the in-memory keys available to the local root account, using the protocol of
// ssh-agent(1). It lists the keys and signs with them, and refuses all other requests.
type sshAgent struct{ keys *Set }

// List implements agent.Agent.
func (a sshAgent) List() ([]*agent.Key, error) {
	var out []*agent.Key
	for _, k := range a.keys.inMemory() {
		out = append(out, &agent.Key{Format: k.Public.Type, Blob: k.Public.Blob, Comment: "rolekey"})
	}
	return out, nil
}

// Sign implements agent.Agent.
func (a sshAgent) Sign(key ssh.PublicKey, data []byte) (*ssh.Signature, error) {
	return a.SignWithFlags(key, data, 0)
}

// SignWithFlags implements agent.ExtendedAgent. RSA signatures always use SHA-2.
func (a sshAgent) SignWithFlags(key ssh.PublicKey, data []byte, flags agent.SignatureFlags) (*ssh.Signature, error) {
	blob := string(key.Marshal())
	for _, k := range a.keys.inMemory() {
		if string(k.Public.Blob) != blob {
			continue
		}

		algorithm := ""
		if k.Public.Type == ssh.KeyAlgoRSA {
			algorithm = ssh.KeyAlgoRSASHA256
			if flags&agent.SignatureFlagRsaSha512 != 0 {
				algorithm = ssh.KeyAlgoRSASHA512
			}
		}

		signer, ok := k.signer.(ssh.AlgorithmSigner)
		if !ok {
			return nil, errors.New("the key does not support this signature algorithm")
		}
		return signer.SignWithAlgorithm(nil, data, algorithm)
	}
	return nil, errors.New("this agent does not hold that key")
}

// Extension implements agent.ExtendedAgent.
func (sshAgent) Extension(string, []byte) ([]byte, error) { return nil, agent.ErrExtensionUnsupported }

// Add implements agent.Agent.
func (sshAgent) Add(agent.AddedKey) error { return errReadOnly }

// Remove implements agent.Agent.
func (sshAgent) Remove(ssh.PublicKey) error { return errReadOnly }

// RemoveAll implements agent.Agent.
func (sshAgent) RemoveAll() error { return errReadOnly }

// Lock implements agent.Agent.
func (sshAgent) Lock([]byte) error { return errReadOnly }

// Unlock implements agent.Agent.
func (sshAgent) Unlock([]byte) error { return errReadOnly }

// Signers implements agent.Agent.
func (sshAgent) Signers() ([]ssh.Signer, error) { return nil, errReadOnly }

// ServeAgent registers l as the socket of the SSH agent, so that Identities returns its path. The
// returned function serves the agent on l until ctx is done.
func (s *Set) ServeAgent(l net.Listener) func(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.socket = paths.Reach(l)
	return func(ctx context.Context) error { return sshAgent{s}.listen(ctx, l) }
}

func (a sshAgent) listen(ctx context.Context, l net.Listener) error {
	own := rpc.OwnListener(l)
	var calls sync.WaitGroup
	defer calls.Wait()
	stop := context.AfterFunc(ctx, func() { _ = own.Close() })
	defer stop()

	slots := make(chan struct{}, maxAgentConns)
	for {
		c, err := own.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			return err
		}

		select {
		case slots <- struct{}{}:
		default:
			_ = c.Close()
			continue
		}

		calls.Go(func() {
			defer func() { <-slots }()
			a.serveConn(ctx, c)
		})
	}
}

func (a sshAgent) serveConn(ctx context.Context, c net.Conn) {
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	_ = a.serve(c) // the error only tells how the connection ended
}

// Message numbers and limits for the supported part of the ssh-agent(1) protocol.
const (
	agentFailure = 5
	agentList    = 11
	agentSign    = 13

	// maxAgentFrame is the maximum size of a request, in bytes. OpenSSH's agent has the same limit.
	maxAgentFrame = 256 << 10

	// agentIdle is the idle timeout of a connection to the agent. ssh sends its requests in quick
	// succession.
	agentIdle = 2 * time.Minute
)

// serve answers agent requests on c until an error occurs. It passes only list and sign requests to
// agent.ServeAgent, and rejects all others without parsing them.
func (a sshAgent) serve(c net.Conn) error {
	for {
		if err := c.SetDeadline(time.Now().Add(agentIdle)); err != nil {
			return err
		}
		frame, err := readFrame(c)
		if err != nil {
			return err
		}

		if kind := frame[4]; kind != agentList && kind != agentSign {
			if _, err := c.Write([]byte{0, 0, 0, 1, agentFailure}); err != nil {
				return err
			}
			continue
		}

		one := struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(frame), c}
		if err := agent.ServeAgent(a, one); !errors.Is(err, io.EOF) {
			return err
		}
	}
}

// readFrame reads one agent request, and returns it including its four-byte length prefix.
func readFrame(r io.Reader) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}

	n := binary.BigEndian.Uint32(head[:])
	if n == 0 || n > maxAgentFrame {
		return nil, fmt.Errorf("read request to the ssh agent: %d bytes", n)
	}

	// Let the buffer grow with the data received, so that a large length prefix alone allocates no
	// memory.
	body, err := io.ReadAll(io.LimitReader(r, int64(n)))
	if err == nil && len(body) < int(n) {
		err = io.ErrUnexpectedEOF
	}
	return append(head[:], body...), err
}
