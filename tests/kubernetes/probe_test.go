package kubernetes

import (
	"fmt"
	"strings"
	"testing"
)

// credential is a copy of a certificate and its key, in a file on node1.
type credential string

// copyCredential saves what a holder has at present.
func (w *world) copyCredential(t *testing.T, h holder) credential {
	t.Helper()
	return w.saveCredential(t, w.must(t, h.node, "cat "+grantsDir+h.grant+"/both.pem"))
}

func (w *world) saveCredential(t *testing.T, both string) credential {
	t.Helper()
	return credential(strings.TrimSpace(w.must(t, "node1", `f=$(mktemp) && cat >$f && echo $f`, both)))
}

// server is where a service listens, and the grant on node1 that trusts it.
type server struct{ address, path, grant string }

var apiServer = server{"node1.example.com:6443", "/api", "kube-admin"}

func locateMember(name string) server {
	return server{name + ".example.com:2379", "/version", "etcdctl"}
}

// wantAnswer sends a request on a new connection, and looks for a text in all that comes back. The
// client trusts the present roots, so a refusal is the server's.
func (w *world) wantAnswer(t *testing.T, s server, c credential, text string) (answer string) {
	t.Helper()
	r := w.run(t, "node1", fmt.Sprintf("openssl s_client -ign_eof -verify_return_error -CAfile %s%s/ca.pem -cert %s -connect %s", grantsDir, s.grant, c, s.address),
		"GET "+s.path+" HTTP/1.0\r\n\r\n")
	if answer = r.Stdout + r.Stderr; !strings.Contains(answer, text) {
		t.Errorf("%s does not answer with %q:\n%s", s.address, text, answer)
	}
	return answer
}

const accepted = " 200 OK"

func (w *world) wantMembersAnswer(t *testing.T, c credential, text string) {
	t.Helper()
	for _, name := range members {
		w.wantAnswer(t, locateMember(name), c, text)
	}
}

// wantServed checks that a server shows the certificate that its grant has, and accepts the client's.
func (w *world) wantServed(t *testing.T, s server, h holder) {
	t.Helper()
	own, _ := w.readCertificates(t, h)
	answer := w.wantAnswer(t, s, credential(grantsDir+s.grant+"/both.pem"), accepted)
	if shown := parseCertificates(t, answer)[0]; !shown.Equal(own) {
		t.Errorf("%s shows the certificate %x, and its grant has %x", s.address, shown.SerialNumber, own.SerialNumber)
	}
}

// wantAllServed checks all servers.
func (w *world) wantAllServed(t *testing.T) {
	t.Helper()
	for _, name := range members {
		w.wantServed(t, locateMember(name), holder{name, "etcd"})
	}
	if w.hasKubernetes {
		w.awaitServer(t)
		w.wantServed(t, apiServer, holder{"node1", "apiserver"})
	}
}

// awaitServer waits until the API server is ready, which is a moment after it listens.
func (w *world) awaitServer(t *testing.T) {
	t.Helper()
	w.at["node1"].Await(t, "kubectl get --raw /readyz")
}
