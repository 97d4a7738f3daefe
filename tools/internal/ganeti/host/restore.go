package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/sshkeys"
	"rolekey/tools/internal/ganeti"
)

const (
	listedFile       = "ganeti_pub_keys"
	handshakeTimeout = 20 * time.Second
)

// RestoreKeys implements ganeti.Machine.
func (l *Local) RestoreKeys(ctx context.Context, r ganeti.Restoration) error {
	if err := checkRestoration(r); err != nil {
		return fmt.Errorf("restore Ganeti's keys: %w", err)
	}
	return l.changeFiles(ctx, func() error {
		return runSteps(
			func() error { return l.writeOffer(ctx) },
			// A later run recognises the authorized keys by this list.
			func() error { return writeOthersFile(l.inGaneti(listedFile), renderListed(r.Listed), 0o600, nil) },
			func() error { return l.authorizeLines(ctx, r.Authorize) },
			func() error { return writeOthersFile(l.inGaneti("known_hosts"), joinLines(r.KnownHosts), 0o644, nil) },
		)
	})
}

// runSteps stops at the first error.
func runSteps(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func checkRestoration(r ganeti.Restoration) error {
	if len(r.KnownHosts) == 0 {
		return errors.New("known_hosts would be empty")
	}
	keys := slices.Concat(r.Authorize, slices.Collect(maps.Values(r.Listed)))
	words := slices.Collect(maps.Keys(r.Listed))
	for _, line := range r.KnownHosts {
		host, key, _ := strings.Cut(line, " ")
		words, keys = append(words, host), append(keys, key)
	}
	for _, line := range keys {
		if _, ok := parsePlainKey(line); !ok {
			return fmt.Errorf("%.60q is not one public key", line)
		}
	}
	for _, word := range words {
		if word == "" || strings.ContainsFunc(word, func(r rune) bool { return r <= ' ' }) {
			return fmt.Errorf("%.60q is not one word", word)
		}
	}
	return nil
}

func renderListed(listed map[string]string) []byte {
	var lines []string
	for _, id := range slices.Sorted(maps.Keys(listed)) {
		lines = append(lines, id+" "+listed[id])
	}
	return joinLines(lines)
}

func (l *Local) authorizeLines(ctx context.Context, lines []string) error {
	owner, err := l.findOwner()
	if err != nil {
		return err
	}
	return l.editAuthorized(ctx, authorizedFile, func(text []byte) ([]byte, error) { return appendLines(owner, text, lines), nil })
}

// showsHostKey reports whether this machine's sshd shows an RSA key at the address and port that Ganeti uses.
func (l *Local) showsHostKey(ctx context.Context, line string) (shown bool) {
	want, _ := parsePlainKey(line)
	conn, err := l.dialOwnSSHD(ctx)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(handshakeTimeout))
	_, _, _, _ = ssh.NewClientConn(conn, "", &ssh.ClientConfig{
		HostKeyAlgorithms: []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256},
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			shown = sshkeys.KeyOf(key).Equal(want.Key)
			return errors.New("no login is wanted")
		},
	})
	return shown
}

func (l *Local) dialOwnSSHD(ctx context.Context) (net.Conn, error) {
	self, _, namesErr := l.ReadNames()
	nodes, nodesErr := l.readAddresses()
	ports, portsErr := readPairs(l.inGaneti("ssconf_ssh_ports"), "=")
	if err := errors.Join(namesErr, nodesErr, portsErr); err != nil || len(nodes[self]) == 0 {
		return nil, cmp.Or(err, ErrNoGaneti)
	}
	dialer := net.Dialer{Timeout: handshakeTimeout}
	return dialer.DialContext(ctx, "tcp", net.JoinHostPort(nodes[self][0].String(), cmp.Or(indexPairs(ports)[string(self)], "22")))
}
