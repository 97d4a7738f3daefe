package cli

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/rapi"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/pki/services"
	"rolekey/tests/harness/suite"
	servicecmd "rolekey/tools/cli/services"
)

const kubectlGrant = "[authority.kube]\n[grant.kubectl]\nto = [\"admin:alice\"]\ncertificate = \"kube\"\norganizations = [\"operators\"]\n"

// workstation is alice's machine. Two candidates on loopback addresses serve the remote API.
type workstation struct {
	*machine
	dir    string
	login  []string
	down   [2]atomic.Bool
	master atomic.Int32
	ahead  time.Duration // of the master's clock
}

func newWorkstation(t *testing.T) *workstation {
	w := &workstation{machine: granting(t), dir: filepath.Join(t.TempDir(), "kube")}
	t.Setenv(kubectlVariable, "")
	w.want(Cluster, "grants", "apply", file(t, kubectlGrant))
	server, alice := w.makeCertificate(time.Now()), w.makeCertificate(w.b.Now())
	w.b.Do(state.KindRAPIAdmin, state.RAPIAdminChange{
		Name: "alice", Permission: cluster.PermissionRead, Digest: cluster.DigestOf(alice.cert.Raw), NotAfter: alice.cert.NotAfter,
	})
	url := w.serveCandidate(0, "0", server)
	w.serveCandidate(1, url[strings.LastIndex(url, ":")+1:], server)
	w.login = []string{"--rapi", url, "--cert", file(t, string(alice.certPEM)+string(server.certPEM)), "--key", file(t, string(alice.keyPEM))}
	return w
}

func (w *workstation) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *workstation) makeCertificate(now time.Time) *credential {
	return w.makeCertificateOf("Rolekey", now)
}

func (w *workstation) makeCertificateOf(organization string, now time.Time) *credential {
	key, err := pki.GenerateKey()
	w.must(err)
	tmpl := &x509.Certificate{
		Subject:      pkix.Name{Organization: []string{organization}},
		SerialNumber: big.NewInt(1), NotBefore: now.Add(-time.Hour), NotAfter: now.Add(24 * time.Hour), IPAddresses: []net.IP{{127, 0, 0, 1}, {127, 0, 0, 2}},
	}
	der, err := x509.CreateCertificate(nil, tmpl, tmpl, key.Public(), key)
	w.must(err)
	keyPEM, err := services.KeyPEM(key)
	w.must(err)
	cert, err := x509.ParseCertificate(der)
	w.must(err)
	return &credential{cert, services.PEM(services.PEMCertificate, der), keyPEM}
}

func (w *workstation) serveCandidate(i int32, port string, c *credential) (url string) {
	api := rapi.NewRemote(w.b, w.b.Now, rapi.NewLogins(w.b.State, w.b.Now).Identify, func(audit.Event) {})
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.%d:%s", i+1, port))
	w.must(err)
	pair, err := tls.X509KeyPair(c.certPEM, c.keyPEM)
	w.must(err)
	s := &httptest.Server{Listener: listener, TLS: &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert}}
	s.Config = &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		switch {
		case w.down[i].Load():
			panic(http.ErrAbortHandler)
		case r.URL.Path == "/2/query/node": // the addresses of these servers
			fmt.Fprint(out, `{"data":[[[0,"127.0.0.1"],[0,true]],[[0,"127.0.0.2"],[0,true]]]}`)
		case r.Method == http.MethodPost && w.master.Load() != i:
			out.WriteHeader(http.StatusForbidden)
			fmt.Fprint(out, `{"code":403,"reason":"not_master","node":"other"}`)
		default:
			api.ServeHTTP(out, r)
		}
	})}
	s.StartTLS()
	w.t.Cleanup(s.Close)
	return s.URL
}

func (w *workstation) fetch(args ...string) result {
	var stdout, stderr bytes.Buffer
	now := func() time.Time { return w.b.Now().Add(w.ahead) }
	code := w.runAs(func(a *app) { a.run.Now = now }, &stdout, &stderr, Cluster, append(append([]string{"grants", "fetch", "kubectl"}, w.login...), args...)...)
	return result{code, stdout.String(), stderr.String()}
}

// askPlugin does what kubectl does, and returns the certificate.
func (w *workstation) askPlugin(args ...string) *x509.Certificate {
	w.t.Helper()
	r := w.fetch(append(args, "--kubectl")...)
	var got servicecmd.ExecCredential
	if err := json.Unmarshal([]byte(r.out), &got); err != nil || r.code != ExitOK || got.Kind != "ExecCredential" {
		w.t.Fatalf("exit code %d: %v\n%s", r.code, err, r.err)
	}
	pair, err := tls.X509KeyPair([]byte(got.Status.Certificate), []byte(got.Status.Key))
	w.must(err)
	if !got.Status.Expiration.Equal(pair.Leaf.NotAfter) {
		w.t.Errorf("kubectl keeps it until %s, and it ends at %s", got.Status.Expiration, pair.Leaf.NotAfter)
	}
	return pair.Leaf
}

func (w *workstation) wantRefusal(says string, args ...string) {
	w.t.Helper()
	if r := w.fetch(args...); r.code == ExitOK || r.out != "" || !strings.Contains(r.err, says) {
		w.t.Errorf("%q: exit code %d, %d bytes of output, want %q in: %s", args, r.code, len(r.out), says, r.err)
	}
}

func (w *workstation) readFile(name string) string {
	w.t.Helper()
	text, err := os.ReadFile(filepath.Join(w.dir, name))
	w.must(err)
	return string(text)
}

func (w *workstation) countIssued() int {
	s, err := w.b.State()
	w.must(err)
	return len(s.ListPersonCertificates())
}

func (w *workstation) changeRoots(step string) {
	root, err := services.NewRoot("kube", "lab.test", w.b.Now())
	w.must(err)
	key, err := root.MarshalKey()
	w.must(err)
	w.b.Do(state.KindAuthorities, state.AuthoritiesChange{Step: step, New: []state.NewRoot{{Authority: "kube", Cert: root.Cert.Raw, Key: key}}})
}

func TestFetchWritesFiles(t *testing.T) {
	w := newWorkstation(t)
	if r := w.fetch("--dir", w.dir); r != (result{}) {
		t.Fatalf("%+v", r)
	}
	for _, name := range []string{".", "cert.pem", "key.pem", "both.pem", "ca.pem", "fetch.json"} {
		if info, err := os.Stat(filepath.Join(w.dir, name)); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
	key := w.readFile("key.pem")
	pair, err := tls.X509KeyPair([]byte(w.readFile("cert.pem")), []byte(key))
	w.must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(w.readFile("ca.pem")))
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: w.b.Now(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	if err != nil || w.readFile("both.pem") != w.readFile("cert.pem")+key {
		t.Errorf("ca.pem or both.pem does not fit: %v", err)
	}
	if r := w.fetch("--dir", w.dir, "--json"); !strings.Contains(r.out, "CN=alice,O=operators") || w.readFile("key.pem") == key {
		t.Errorf("the second time: %+v", r)
	}
	if out := w.want(Cluster, "admin", "show", "alice"); !strings.Contains(out, "kubectl: 2 valid certificate(s); the last one expires at") {
		t.Errorf("admin show:\n%s", out)
	}
	if out := w.run(Cluster, "grants", "status", "--separator=,").out; !strings.Contains(out, "admin:alice,kubectl,fetched,") {
		t.Errorf("grants status:\n%s", out)
	}
}

func TestFetchRefusesMisuse(t *testing.T) {
	w := newWorkstation(t)
	w.fail(ExitFailed, "even if you are root", Cluster, "grants", "fetch", "kubectl", "--dir", w.dir)
	w.wantRefusal("--dir DIR or --kubectl")
	w.wantRefusal("leave --json out", "--kubectl", "--json")
	w.wantRefusal("empty value", "--kubectl", "--dir", "")
	w.must(os.Mkdir(w.dir, 0o700))
	w.must(os.WriteFile(filepath.Join(w.dir, "key.pem"), []byte("her own"), 0o600))
	w.wantRefusal("did not write it", "--dir", w.dir)
	w.must(os.WriteFile(filepath.Join(w.dir, "fetch.json"), []byte(`{"format":1,"grant":"other"}`), 0o600))
	w.wantRefusal("a directory of its own", "--dir", w.dir)
	w.must(os.Chmod(w.dir, 0o777))
	w.wantRefusal("everybody can write", "--dir", w.dir)
	if w.readFile("key.pem") != "her own" || w.countIssued() != 0 {
		t.Error("a refused command has changed something")
	}
}

func TestKubectlVersions(t *testing.T) {
	w := newWorkstation(t)
	for _, version := range []string{kubectlV1, kubectlV1Beta1} {
		t.Setenv(kubectlVariable, `{"kind":"ExecCredential","apiVersion":"`+version+`","spec":{"interactive":false}}`)
		if r := w.fetch("--kubectl", "--dir", w.dir); !strings.Contains(r.out, `"`+version+`"`) || r.err != "" {
			t.Errorf("%s: exit code %d: %s", version, r.code, r.err)
		}
	}
	t.Setenv(kubectlVariable, `{"apiVersion":"client.authentication.k8s.io/v1alpha1"}`)
	w.wantRefusal("v1alpha1", "--kubectl", "--dir", w.dir)
}

func TestKubectlCallsShareOneCertificate(t *testing.T) {
	w := newWorkstation(t)
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			if r := w.fetch("--kubectl"); r.code != ExitOK {
				t.Errorf("exit code %d: %s", r.code, r.err)
			}
		})
	}
	if all.Wait(); w.countIssued() != 1 {
		t.Errorf("%d certificates", w.countIssued())
	}
}

func TestKubectlFollowsChanges(t *testing.T) {
	w := newWorkstation(t)
	last := w.askPlugin("--dir", w.dir)
	wantNext := func(what string, fresh bool, roots int) {
		t.Helper()
		cert := w.askPlugin("--dir", w.dir)
		if got := strings.Count(w.readFile("ca.pem"), "BEGIN"); cert.Equal(last) == fresh || got != roots {
			t.Errorf("%s: the same certificate: %t; %d roots", what, cert.Equal(last), got)
		}
		last = cert
	}
	w.changeRoots(state.AuthoritiesPrepare)
	wantNext("the next root is trusted", false, 2)
	w.changeRoots(state.AuthoritiesSwitch)
	wantNext("the next root issues", true, 2)
	w.changeRoots(state.AuthoritiesReplace)
	wantNext("its root is gone", true, 1)
	w.want(Cluster, "grants", "apply", file(t, strings.Replace(kubectlGrant, "operators", "viewers", 1)+`lifetime = "1m"`))
	wantNext("another subject", true, 1)
	for end := last.NotAfter.Add(-15 * time.Second); w.b.Now().Before(end); {
		w.addCertificate("bob") // each command takes a second of the cluster's time
	}
	wantNext("it is due", true, 1)
	w.must(os.WriteFile(filepath.Join(w.dir, "both.pem"), []byte("damaged"), 0o600))
	wantNext("the file is damaged", true, 1)
	w.b.Do(state.KindAdmin, state.AdminChange{Name: "alice"})
	w.wantRefusal("does not accept your administrator's certificate", "--kubectl", "--dir", w.dir)
}

func TestKubectlWithoutItsMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := newWorkstation(t)
	w.master.Store(1)
	first := w.askPlugin("--dir", w.dir)
	w.down[0].Store(true)
	w.changeRoots(state.AuthoritiesReplace)
	second := w.askPlugin("--dir", w.dir)
	if second.Equal(first) {
		t.Error("it does not ask the other candidate")
	}
	w.down[1].Store(true)
	if r := w.fetch("--kubectl", "--dir", w.dir); r.code != ExitOK || !strings.Contains(r.err, "Using the stored certificate") {
		t.Errorf("without candidates: exit code %d: %s", r.code, r.err)
	}
	w.wantRefusal("no answer", "--dir", w.dir)
}

// credential is a certificate with its key.
type credential struct {
	cert            *x509.Certificate
	certPEM, keyPEM []byte
}

// What kubectl passes to its credential plugins.
const (
	kubectlVariable = "KUBERNETES_EXEC_INFO"
	kubectlV1       = "client.authentication.k8s.io/v1"
	kubectlV1Beta1  = "client.authentication.k8s.io/v1beta1"
)

func TestFetchStoresNoExpiredCertificate(t *testing.T) {
	w := newWorkstation(t)
	w.askPlugin("--dir", w.dir)
	before := w.readFile("both.pem")
	w.ahead = 400 * 24 * time.Hour
	w.wantRefusal("this machine's clock shows", "--dir", w.dir)
	w.wantRefusal("this machine's clock shows", "--dir", w.dir, "--kubectl")
	if w.readFile("both.pem") != before {
		t.Error("the certificate was replaced")
	}
}
