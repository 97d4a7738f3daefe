package machines

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"

	"rolekey/internal/monitor"
	"rolekey/internal/paths"
	"rolekey/internal/report/finding"
	"rolekey/tests/harness/agreement"
)

// fetchScript prints the HTTP response to a GET request. Its arguments are a unix socket or a TCP
// address, and a path. Every Debian has Perl, whereas a clean one lacks curl.
const fetchScript = `use IO::Socket;
my ($peer, $path) = @ARGV;
my $socket = ($peer =~ m{^/} ? IO::Socket::UNIX->new($peer) : IO::Socket::INET->new($peer)) or die "$peer: $!";
print $socket "GET $path HTTP/1.0\r\nHost: localhost\r\n\r\n";
print <$socket>;`

// WantAgreement waits until the status, the page and the metric of this machine, which must be
// Rolekey's master, show a failure. It returns the finding of the status.
func (m *Machine) WantAgreement(t testing.TB, want agreement.Failure) finding.Finding {
	t.Helper()
	metrics := m.findMetricsAddress(t)
	return agreement.Want(t, agreement.Master{
		ReadAPI:     func(path string) ([]byte, error) { return m.fetchPage(t.Context(), paths.Layout{}.MasterdSock(), path) },
		ReadMetrics: func() ([]byte, error) { return m.fetchPage(t.Context(), metrics, "/metrics") },
	}, limit, want)
}

// ReadMetrics returns the metrics of this machine's masterd.
func (m *Machine) ReadMetrics(t testing.TB) string {
	t.Helper()
	page, err := m.fetchPage(t.Context(), m.findMetricsAddress(t), "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func (m *Machine) findMetricsAddress(t testing.TB) string {
	t.Helper()

	// Beside Ganeti, the package configures another port.
	configured := m.Must(t, `grep -s ^metrics_address /etc/rolekey/masterd.toml | cut -d '"' -f 2 || true`)
	return cmp.Or(strings.TrimSpace(configured), fmt.Sprintf("127.0.0.1:%d", monitor.MasterdPort))
}

func (m *Machine) fetchPage(ctx context.Context, peer, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	r, err := m.Run(ctx, "perl - "+peer+" "+path, fetchScript)
	if err != nil {
		return nil, err
	}

	header, body, _ := strings.Cut(r.Stdout, "\r\n\r\n")
	if !strings.HasPrefix(header, "HTTP/1.0 200 ") {
		return nil, fmt.Errorf("GET %s on %s: %s%s", path, m.Name, r.Stdout, r.Stderr)
	}
	return []byte(body), nil
}
