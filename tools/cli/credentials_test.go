package cli

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestWorkstationReadsPEMFilesWhole(t *testing.T) {
	w := &workstation{machine: newMachine(t)}
	server, alice, other := w.makeCertificate(time.Now()), w.makeCertificate(time.Now()), w.makeCertificate(time.Now())
	url := w.serveTLS(server, func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, "[]") })
	list := func(url string, key []byte, certs ...[]byte) result {
		return w.run(Node, "list", "--rapi", url, "--key", writeTemp(t, key), "--cert", writeTemp(t, certs...))
	}

	if r := list(url, alice.keyPEM, server.certPEM, alice.certPEM); r.code != ExitOK {
		t.Errorf("the CA first: %+v", r)
	}

	encrypted := bytes.ReplaceAll(alice.keyPEM, []byte("PRIVATE"), []byte("ENCRYPTED PRIVATE"))
	for says, r := range map[string]result{
		"two blocks are joined":                list(url, alice.keyPEM, alice.certPEM, bytes.TrimSpace(other.certPEM), server.certPEM),
		"line 1: the private key is encrypted": list(url, encrypted, alice.certPEM, server.certPEM),
		"contains no private key":              list(url, alice.certPEM, alice.certPEM, server.certPEM),
		"move your own certificate":            list(url, alice.keyPEM, other.certPEM, alice.certPEM),
		"use the full name or the address":     list(strings.Replace(url, "127.0.0.1", "localhost", 1), alice.keyPEM, alice.certPEM, server.certPEM),
	} {
		if r.code == ExitOK || !strings.Contains(strings.Join(strings.Fields(r.err), " "), says) {
			t.Errorf("got %+v, want %q", r, says)
		}
	}
}
