package services

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"rolekey/tests/harness/lab"
)

// visitLimit bounds one connection.
const visitLimit = 20 * time.Second

// visitor connects to both servers with the certificate in a folder. Each visit is a new
// connection with a full handshake.
type visitor struct{ host, dir string }

// web asks nginx for a page. It reads the certificate and its key in one piece.
func (v visitor) web(ctx context.Context) error {
	both, err := os.ReadFile(filepath.Join(v.dir, "both.pem"))
	if err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(both, both)
	if err != nil {
		return err
	}
	ca, err := os.ReadFile(filepath.Join(v.dir, "ca.pem"))
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	c := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &pair, nil // also if the server does not ask for its issuer
		}},
	}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+v.host+"/", nil)
	if err != nil {
		return err
	}
	res, err := c.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if text, err := io.ReadAll(res.Body); err != nil || res.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d, %v: %s", res.StatusCode, err, text)
	}
	return nil
}

// libpq is PostgreSQL's own client. The one in PATH is a slow script around it.
const libpq = "/usr/lib/postgresql/15/bin/psql"

// split is what libpq says if a new pair became current after it had read the old
// certificate and before it read the key.
const split = "key values mismatch"

// db asks PostgreSQL for a row.
func (v visitor) db(ctx context.Context) error {
	to := fmt.Sprintf("host=%s dbname=postgres user=app sslmode=verify-full", v.host)
	for key, file := range map[string]string{"sslcert": "cert", "sslkey": "key", "sslrootcert": "ca", "sslcrl": "crl"} {
		to += fmt.Sprintf(" %s='%s/%s.pem'", key, v.dir, file)
	}
	out, err := exec.CommandContext(ctx, libpq, "-XAtc", "select 41+1", to).CombinedOutput()
	if err == nil && string(out) != "42\n" {
		err = errors.New("a wrong answer")
	}
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// tally counts the visits of one kind.
type tally struct {
	Served int
	Split  int // the client met a renewal between its two reads, and came again
	Errors []string
}

func (t *tally) add(err error) {
	switch {
	case err == nil:
		t.Served++
	case strings.Contains(err.Error(), split):
		t.Split++
	default:
		t.Errors = append(t.Errors, time.Now().UTC().Format("15:04:05.000 ")+err.Error())
	}
}

// report is what the helpers print.
type report struct{ Web, DB tally }

// visitOnce is a helper: visit HOST DIR.
func visitOnce(args []string) int {
	ctx, cancel := context.WithTimeout(context.Background(), visitLimit)
	defer cancel()
	v := visitor{args[0], args[1]}
	var r report
	r.Web.add(v.web(ctx))
	r.DB.add(v.db(ctx))
	return say(r)
}

// visitOften is a helper: visitors HOST DIR. It visits both servers without a pause until
// its input ends.
func visitOften(args []string) int {
	ctx, end := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		end()
	}()
	v := visitor{args[0], args[1]}
	var r report
	var g sync.WaitGroup
	g.Go(func() { r.Web.repeat(ctx, v.web) })
	g.Go(func() { r.DB.repeat(ctx, v.db) })
	g.Wait()
	return say(r)
}

func (t *tally) repeat(until context.Context, visit func(context.Context) error) {
	for until.Err() == nil {
		ctx, cancel := context.WithTimeout(context.Background(), visitLimit)
		t.add(visit(ctx))
		cancel()
	}
}

func say(r report) int {
	if err := json.NewEncoder(os.Stdout).Encode(r); err != nil {
		return 1
	}
	return 0
}

// grantDir is the folder of a grant on its node.
func grantDir(grant string) string { return "/var/lib/rolekey/grants/" + grant }

// visit connects once from a node to both servers, with the certificate in a folder there.
func (w *world) visit(from, dir string) report {
	w.T.Helper()
	cmd, err := lab.HelperCmd(from, "visit", w.FindNode(server).Name, dir)
	w.Check(err)
	r, err := w.Cluster.Run(w.Ctx, cmd)
	w.Check(err)
	return read(w.T, r.Stdout, r.Stderr)
}

func read(t *testing.T, out, errOut string) report {
	t.Helper()
	var r report
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		t.Fatalf("a visitor reports %q, %v: %s", out, err, errOut)
	}
	return r
}

// welcome checks that both servers serve a client.
func (w *world) welcome(from, dir string) {
	w.T.Helper()
	if r := w.visit(from, dir); r.Web.Served != 1 || r.DB.Served+r.DB.Split != 1 {
		w.T.Errorf("visit from %s with %s: %+v", from, dir, r)
	}
}

// crowd is a client that connects all the time.
type crowd struct {
	w    *world
	p    *lab.Process
	from string
}

// crowd starts to visit both servers from a node.
func (w *world) crowd(from, dir string) *crowd {
	w.T.Helper()
	cmd, err := lab.HelperCmd(from, "visitors", w.FindNode(server).Name, dir)
	w.Check(err)
	p, err := w.Spawn(w.Ctx, cmd)
	w.Check(err)
	return &crowd{w, p, from}
}

// leave ends the visits. Not one of them may have failed.
func (c *crowd) leave() {
	c.w.T.Helper()
	c.w.Check(c.p.Stdin.Close())
	out, err := io.ReadAll(c.p.Stdout)
	c.w.Check(err)
	if _, err := c.p.Wait(); err != nil {
		c.w.T.Fatal(err)
	}
	r := read(c.w.T, string(out), "")
	c.w.T.Logf("from %s: nginx served %d visits, PostgreSQL %d; %d met a renewal between two reads", c.from, r.Web.Served, r.DB.Served, r.DB.Split)
	if r.Web.Served == 0 || r.DB.Served == 0 || len(r.Web.Errors)+len(r.DB.Errors)+r.Web.Split > 0 {
		c.w.T.Errorf("visits from %s failed: %q", c.from, append(r.Web.Errors, r.DB.Errors...))
	}
}
