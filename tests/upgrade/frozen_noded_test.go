package upgrade

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded"
	"rolekey/noded/identity"
	"rolekey/noded/sshd"
	"rolekey/noded/system"
	"rolekey/rpc"
	"rolekey/tests/harness/memnet"
	"rolekey/tests/harness/waittest"
)

const (
	blockEnd = "# END ROLEKEY" // ends the lines that noded maintains in authorized_keys
	strayKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIPKP8BQiNoM/FI5rQ9Yq9go03uYJXJIIH4ggKZf804CJ rolekey:person:stray\n"
)

// expiryOption matches an option whose value depends on when noded writes the line.
var expiryOption = regexp.MustCompile(`expiry-time="\w+"`)

// checkNoded starts this checkout's noded on the files of a frozen node, without other nodes. It must
// hold the release's last map, know the denial, keep the files of the grants, and admit the same keys as
// the release. To see that noded has checked these keys, it adds one that the map does not have.
func (f *frozen) checkNoded(node string) {
	f.t.Helper()
	at := paths.Layout{Root: filepath.Join(f.dir, node)}
	keyFile := at.In(authorizedKeys)
	written := f.read(node, authorizedKeys)
	wantKeys, wantGrants := listKeyLines(written), f.readGrants(at)
	f.check(lacks(string(written), blockEnd))
	f.check(os.WriteFile(keyFile, bytes.Replace(written, []byte(blockEnd), []byte(strayKey+blockEnd), 1), 0o600))
	_, deniedErr := os.Stat(at.In(deniedFile))

	var log bytes.Buffer
	stop := f.startNoded(at, &log)
	defer func() {
		stop()
		for _, line := range refusedFile.FindAllString(log.String(), -1) {
			f.t.Errorf("the noded of the %s node refuses a file: %s", node, line)
		}
		if got := f.readGrants(at); got != wantGrants {
			f.t.Errorf("the grants of the %s node are\n%s\nand were\n%s", node, got, wantGrants)
		}
		if f.t.Failed() {
			f.t.Logf("the log of noded:\n%s", &log)
		}
	}()

	client := rpc.NewLocalClient(func(ctx context.Context) (net.Conn, error) { return paths.DialUnix(ctx, at.NodedSock()) }, uint32(os.Geteuid()))
	defer client.Close()
	waittest.Wait{Limit: limit}.Until(f.t, "the map and the keys of the "+node+" node", func() error {
		var status rpc.LocalStatusReply
		if err := client.Do(f.t.Context(), http.MethodGet, rpc.LocalStatus, nil, &status); err != nil {
			return err
		}
		if status.State != "member" || status.Hash != f.backup.Header.Hash {
			return fmt.Errorf("noded reports %+v, want a member with the map %s", status, f.backup.Header.Hash)
		}
		if isDenied := len(status.Denied) == 1 && status.Denied[0].Name == "erin"; isDenied != (deniedErr == nil) {
			return fmt.Errorf("noded reports the denials %+v", status.Denied)
		}

		text, err := os.ReadFile(keyFile)
		if got := listKeyLines(text); err == nil && !slices.Equal(got, wantKeys) {
			return fmt.Errorf("root has the keys\n%q\nand had\n%q", got, wantKeys)
		}
		return err
	})
}

// listKeyLines returns the sorted lines of an authorized_keys file, without comments and expiry times.
func listKeyLines(text []byte) (lines []string) {
	for line := range bytes.Lines(text) {
		if line[0] != '#' {
			lines = append(lines, string(expiryOption.ReplaceAll(line, []byte("expiry-time"))))
		}
	}
	slices.Sort(lines)
	return lines
}

// readGrants returns the paths and the digests of the secret, the file and the certificate that furnish grants.
func (f *frozen) readGrants(at paths.Layout) (text string) {
	for _, name := range []string{"token/secret", "motd/motd", "db/cert.pem", "db/key.pem"} {
		if data, err := os.ReadFile(filepath.Join(at.GrantsDir(), name)); err == nil {
			text += fmt.Sprintln(name, cluster.DigestOf(data))
		}
	}
	return text
}

// startNoded runs noded below at, on an empty network in memory, until stop is called. Its clock stands
// at the time of the backup, when the node's certificates and leases were valid.
func (f *frozen) startNoded(at paths.Layout, log *bytes.Buffer) (stop func()) {
	f.t.Helper()
	id, err := identity.Read(at.NodeDir())
	f.check(err)
	network := memnet.New()
	host, now := network.Host(id.Addresses[0]), f.backup.Header.Created

	// A child of another test would inherit the open file, and running it would fail with ETXTBSY.
	syscall.ForkLock.RLock()
	err = os.WriteFile(at.In("sshd"), []byte("#!/bin/sh\necho OpenSSH_9.9p1\n"), 0o755)
	syscall.ForkLock.RUnlock()
	f.check(err)

	dial := func(ctx context.Context, _ netip.Addr, to netip.AddrPort) (net.Conn, error) {
		return host.Dial(ctx, to)
	}
	encoder := zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig())
	daemon, err := noded.New(noded.Config{
		Paths:     at,
		Addresses: id.Addresses,
		Ports:     id.Ports,
		Log:       zap.New(zapcore.NewCore(encoder, zapcore.Lock(zapcore.AddSync(log)), zap.InfoLevel)),
		Now:       func() time.Time { return now },
		Clocks:    func() candmap.Clocks { return candmap.Clocks{Wall: now, Boot: time.Hour} },
		FileTime:  func(string) (time.Time, error) { return now, nil },
		Listen: func(_ context.Context, addrs []netip.AddrPort) ([]net.Listener, error) {
			l, err := host.Listen("tcp", addrs[0])
			return []net.Listener{l}, err
		},
		Dial:       dial,
		DialSSH:    dial,
		Gossip:     host,
		Processes:  system.ProcDir(f.t.TempDir()),
		ReloadUnit: func(context.Context, string) error { return nil },
		Unwatched:  true,
		SSH:        sshd.Overrides{AuthorizedKeys: at.In(authorizedKeys), KnownHosts: at.In("root/.ssh/known_hosts"), Home: at.RootHome(), SSHD: at.In("sshd")},
	})
	f.check(err)

	ctx, cancel := context.WithCancel(f.t.Context())
	ended := make(chan error)
	go func() { ended <- daemon.Run(ctx, func() {}) }()
	return func() {
		cancel()
		if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
			f.t.Errorf("noded has ended with %v", err)
		}
		network.Close()
	}
}
