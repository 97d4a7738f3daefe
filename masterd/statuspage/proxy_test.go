package statuspage

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/waittest"
)

// nginxConfig has nginx's default buffering. Its arguments are a folder and the URL of the page.
const nginxConfig = `daemon off; master_process off; pid %[1]s/pid; events {}
http {
	access_log off;
	client_body_temp_path %[1]s; proxy_temp_path %[1]s; fastcgi_temp_path %[1]s; uwsgi_temp_path %[1]s; scgi_temp_path %[1]s;
	server { listen unix:%[1]s/socket; location / { proxy_pass %[2]s; } }
}`

// startNginx starts a proxy for url, and returns a client that reaches it.
func startNginx(t *testing.T, url string) *http.Client {
	t.Helper()
	const program = "/usr/sbin/nginx"
	if _, err := os.Stat(program); err != nil {
		suite.ReportMissing(t, "nginx is missing; it is in Debian's package nginx-light")
	}
	dir := t.TempDir()
	config := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(config, fmt.Appendf(nil, nginxConfig, dir, url), 0o600); err != nil {
		t.Fatal(err)
	}
	nginx := exec.CommandContext(t.Context(), program, "-e", "stderr", "-c", config)
	nginx.Stderr = t.Output()
	if err := nginx.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nginx.Wait() })
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return awaitSocket(ctx, filepath.Join(dir, "socket"))
	}
	return &http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: dial}}
}

// awaitSocket connects to a unix socket as soon as it exists.
func awaitSocket(ctx context.Context, path string) (net.Conn, error) {
	var c net.Conn
	_, err := waittest.Wait{Limit: time.Minute}.Poll(ctx, func() (err error) {
		c, err = net.Dial("unix", path)
		return err
	})
	return c, err
}

// firstEvent passes one short event on, and drops all that follows, so that no buffer ever fills.
type firstEvent struct {
	http.ResponseWriter
	sent bool
}

func (w *firstEvent) Write(b []byte) (n int, err error) {
	if !w.sent {
		w.sent = true
		_, err = w.ResponseWriter.Write([]byte("event: status\n\n"))
	}
	return len(b), err
}

func (w *firstEvent) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// TestEventsPassNginx: nginx as a proxy passes an event on without waiting for more.
func TestEventsPassNginx(t *testing.T) {
	f := newField(t)
	f.State, f.Now = f.lab.S, f.lab.Now
	page := New(NewFeed(func() (*Facts, error) { return f.assess(), nil }), func(*http.Request) cluster.Permission { return cluster.PermissionRead })
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { page.ServeHTTP(&firstEvent{ResponseWriter: w}, r) }))
	t.Cleanup(server.Close)
	answer, err := startNginx(t, server.URL).Get("http://localhost/ui/events")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if line, err := bufio.NewReader(answer.Body).ReadString('\n'); err != nil || !strings.HasPrefix(line, "event: status") {
		t.Errorf("%q, %v", line, err)
	}
}
