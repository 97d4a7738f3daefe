package cli

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/suite"
	"rolekey/tools/client"
)

// TestMasterURLNeedsTheCA: a server that master_url names gets no request unless the person's CA
// certificate verifies it.
func TestMasterURLNeedsTheCA(t *testing.T) {
	w := &workstation{machine: newMachine(t)}
	own, alice := w.makeCertificate(time.Now()), w.makeCertificate(time.Now())
	defer func(old time.Duration) { client.ElectionLimit = old }(client.ElectionLimit)
	client.ElectionLimit = 0
	var asked atomic.Int32
	stranger := w.serveTLS(w.makeCertificate(time.Now()), func(http.ResponseWriter, *http.Request) { asked.Add(1) })
	candidate := w.serveTLS(own, func(out http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/2/info" {
			fmt.Fprint(out, "{}")
			return
		}
		refuse(out, wire.Error{Reason: cluster.CodeNotMaster, Node: "node2", MasterURL: strings.Replace(stranger, "127.0.0.1", "localhost", 1)})
	})
	args := []string{"redist-conf", "--on-master", "--rapi", candidate, "--key", file(t, string(alice.keyPEM)), "--cert"}
	w.fail(ExitNoQuorum, "failed to verify certificate", Cluster, append(args, file(t, string(alice.certPEM)+string(own.certPEM)))...)
	w.fail(ExitFailed, "only if your own CA certificate verifies it", Cluster, append(args, file(t, string(alice.certPEM)))...)
	if asked.Load() != 0 {
		t.Errorf("the stranger got %d requests", asked.Load())
	}
}

func (w *workstation) serveTLS(c *credential, h http.HandlerFunc) (url string) {
	pair, err := tls.X509KeyPair(c.certPEM, c.keyPEM)
	w.must(err)
	s := httptest.NewUnstartedServer(h)
	s.TLS, s.Config.ErrorLog = &tls.Config{Certificates: []tls.Certificate{pair}}, log.New(io.Discard, "", 0)
	s.StartTLS()
	w.t.Cleanup(s.Close)
	return s.URL
}

// TestWorkstationFollowsAnotherCA: the commands in the error repair a profile of either form, and
// leave the former CA out of it.
func TestWorkstationFollowsAnotherCA(t *testing.T) {
	suite.RequirePrograms(t, "openssl")
	for holder, more := range map[string]string{"alice's.pem": "", "ca.pem": `ca = "ca.pem"`} {
		w := &workstation{machine: newMachine(t)}
		former, present, alice := w.makeCertificate(time.Now()), w.makeCertificate(time.Now()), w.makeCertificate(time.Now())
		url := w.serveTLS(present, func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, "[]") })
		dir := filepath.Join(t.TempDir(), "rolekey")
		t.Setenv("XDG_CONFIG_HOME", filepath.Dir(dir))
		w.must(os.Mkdir(dir, 0o700))
		for name, text := range map[string]string{
			"lab.toml":    fmt.Sprintf("url = %q\ncert = \"alice's.pem\"\nkey = \"key\"\n%s\n", url, more),
			"alice's.pem": string(alice.certPEM) + string(former.certPEM), "ca.pem": string(former.certPEM), "key": string(alice.keyPEM),
		} {
			w.must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}
		_, hint, _ := strings.Cut(w.run(Node, "list", "--profile", "lab").err, "To get that CA:\n")
		commands, _, _ := strings.Cut(hint, "\n")
		otherSSH(t, `test "$*" = "root@127.0.0.1 cat /var/lib/rolekey/node/ca.pem" && cat `+file(t, string(present.certPEM)))
		if out, err := exec.Command("sh", "-c", commands).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", commands, err, out)
		}
		w.want(Node, "list", "--profile", "lab")
		if text, err := os.ReadFile(filepath.Join(dir, holder)); err != nil || strings.Contains(string(text), string(former.certPEM)) {
			t.Errorf("%s still has the former CA: %v", holder, err)
		}
	}
}
