package cli

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestWorkstationFollowsOwnCertificate: if the remote API has the site's own certificate, the cluster's CA
// cannot help, and fetching it would overwrite the site's. The advice repairs a profile of either form.
func TestWorkstationFollowsOwnCertificate(t *testing.T) {
	for holder, more := range map[string]string{"alice.pem": "", "ca.pem": `ca = "ca.pem"`} {
		w := &workstation{machine: newMachine(t)}
		former, alice, own := w.makeCertificate(time.Now()), w.makeCertificate(time.Now()), w.makeCertificateOf("Example", time.Now())
		url := w.serveTLS(own, func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, "[]") })
		dir := filepath.Join(t.TempDir(), "rolekey")
		t.Setenv("XDG_CONFIG_HOME", filepath.Dir(dir))
		w.must(os.Mkdir(dir, 0o700))
		files := map[string]string{
			"lab.toml":  fmt.Sprintf("url = %q\ncert = \"alice.pem\"\nkey = \"key\"\n%s\n", url, more),
			"alice.pem": string(alice.certPEM) + string(former.certPEM),
			"ca.pem":    string(former.certPEM),
			"key":       string(alice.keyPEM),
		}
		for name, text := range files {
			w.must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}

		path := filepath.Join(dir, holder)
		got := w.run(Node, "list", "--profile", "lab").err
		if !strings.Contains(got, "O=Example") || !strings.Contains(got, "append the certificate of your CA to "+path) || strings.Contains(got, "ssh ") {
			t.Fatalf("got %q, want the issuer and advice for %s, without the cluster's CA", got, holder)
		}

		w.must(os.WriteFile(path, []byte(files[holder]+string(own.certPEM)), 0o600))
		w.want(Node, "list", "--profile", "lab")
	}
}
