package programs

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"rolekey/tests/harness/machines"
)

const renew = "gnt-cluster renew-crypto --new-service-authorities"

// javaClient fetches a page with the stores that Java's properties name.
const javaClient = `public class Get {
	public static void main(String[] args) throws Exception {
		new java.net.URI(args[0]).toURL().openStream().close();
	}
}`

// rotateBySteps stops a rotation in each phase, and tries certificates of both roots.
func (w *world) rotateBySteps(t *testing.T) {
	automatic := w.grants
	w.applyGrants(t, 0, replaceOnce(t, automatic, `renew = "automatic"`, `renew = "manual"`))
	former, root := w.copyClient(t, "former"), w.readRoots(t)

	for _, command := range []string{renew, renew + " --step"} {
		wantWords(t, w.wantExit(t, 3, command), "--step")
		w.awaitServers(t)
		if roots := w.readRoots(t); len(roots) != 2 {
			t.Fatalf("ca.pem has %d roots", len(roots))
		}
		for _, p := range w.listCertified() {
			if err := w.tryClient(t.Context(), p, former); (err == nil) != (p.rotation == yes) {
				t.Errorf("%s with two roots, and a client of the former: %v; the table says %q", p.name, err, p.rotation)
			}
		}
		w.tryJavaClient(t)
	}
	w.client.Must(t, "! cmp "+former+"/cert.pem "+current+"/cert.pem")
	w.wantExit(t, 0, "{ "+renew+" --step || [ $? = 3 ]; }") // it does not wait for a slow restart
	w.checkRotated(t, root[0], former)
	w.applyGrants(t, 0, automatic)
}

// tryJavaClient has Java verify a server by trust.p12, without a password. The server has nginx's
// certificate, and wants none from its clients.
func (w *world) tryJavaClient(t *testing.T) {
	t.Helper()
	w.server.Write(t, "/root/Get.java", javaClient, 0o644)
	w.server.Must(t, `cd `+w.findProgram("nginx").findFolder()+`
		systemd-run --quiet --collect --same-dir --unit=plain openssl s_server -www -accept 4433 -cert cert.pem -key key.pem`)
	w.server.Await(t, "ss -Htln 'sport = 4433' | grep .")
	w.server.Must(t, "java -Djavax.net.ssl.trustStore="+w.findProgram("Java").findFolder()+"/trust.p12 Get.java https://node2.example.com:4433/")
	w.server.Must(t, "systemctl stop plain")
}

// listCertified returns the programs that have a certificate.
func (w *world) listCertified() []program {
	return slices.DeleteFunc(slices.Clone(w.programs), program.isSecret)
}

var pemBlock = regexp.MustCompile(`(?s)-----BEGIN.*?-----END CERTIFICATE-----`)

// readRoots returns the certificates in the client's ca.pem.
func (w *world) readRoots(t *testing.T) []string {
	return pemBlock.FindAllString(w.client.Must(t, "cat "+current+"/ca.pem"), -1)
}

// checkRotated waits until a root is gone, and checks that its client is refused.
func (w *world) checkRotated(t *testing.T, root, former string) {
	t.Helper()
	for m, folder := range map[*machines.Machine]string{w.client: current, w.server: w.programs[0].findFolder()} {
		await(t, "the former root has left "+m.Name, func(context.Context) error {
			if text := m.Must(t, "cat "+folder+"/ca.pem"); strings.Contains(text, root) {
				return fmt.Errorf("ca.pem is\n%s", text)
			}
			return nil
		})
	}
	w.awaitServers(t)
	for _, p := range w.listCertified() {
		compareCell(t, p.name+" refuses the former root", p.rotation, w.askRefused(t, p, former))
	}
	w.master.MustWhenIdle(t, "gnt-cluster grants status && gnt-cluster verify")
}

// demoteCandidate: the rotation after a demotion runs by itself, and refuses no client meanwhile.
func (w *world) demoteCandidate(t *testing.T) {
	former, root := w.copyClient(t, "exposed"), w.readRoots(t)
	stop := w.startVisitors(t)
	defer stop()
	wantWords(t, w.wantExit(t, 0, "gnt-node demote node3.example.com"), "authority services")
	w.checkRotated(t, root[0], former)
}

// startVisitors connects to all servers again and again, until the result is called.
func (w *world) startVisitors(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	for _, p := range w.programs {
		group.Go(func() { w.visitServer(ctx, t, p) })
	}
	return func() { cancel(); group.Wait() }
}

// visitPause leaves the servers enough of the processor to restart.
const visitPause = 500 * time.Millisecond

// tlsRefusal matches what the clients say if either side refuses a certificate.
var tlsRefusal = regexp.MustCompile(`(?i)certificate|x509|unknown ca`)

// visitServer fails the test if a visit fails. A server that restarts may be away, but must refuse
// no certificate. A visit during which the client's own files changed does not count.
func (w *world) visitServer(ctx context.Context, t *testing.T, p program) {
	readFiles := func() string { return run(ctx, w.client, "cat "+current+"/{ca,cert}.pem").Stdout }
	served, away := 0, 0
	for tick := time.Tick(visitPause); ctx.Err() == nil; <-tick {
		before := readFiles()
		err := w.tryClient(ctx, p, current)
		switch {
		case err == nil:
			served++
		case readFiles() != before || ctx.Err() != nil:
		case p.isRestarted() && !p.isSecret() && !tlsRefusal.MatchString(err.Error()):
			away++
		default:
			t.Errorf("%s is cut off: %v", p.name, err)
			return
		}
	}
	t.Logf("%s served %d visits, and was away for %d", p.name, served, away)
	if served == 0 {
		t.Errorf("%s served no visit", p.name)
	}
}

// removeDropIn: Redis with Debian's unit alone holds a rotation up, and is not cut off. The rotation
// continues by itself when the unit can reload.
func (w *world) removeDropIn(t *testing.T) {
	redis, former, root := w.findProgram("Redis"), w.copyClient(t, "held"), w.readRoots(t)
	dropIn := redis.files[len(redis.files)-1]
	w.server.Must(t, "rm "+dropIn.Path+" && systemctl daemon-reload")
	wantWords(t, w.wantExit(t, 0, "gnt-cluster grants apply --dry-run -", w.grants), redis.findUnit())
	wantWords(t, w.wantExit(t, 3, renew), redis.findUnit())
	for _, p := range w.programs {
		w.awaitAccepted(t, p, current)
	}
	w.client.Must(t, "cmp "+former+"/cert.pem "+current+"/cert.pem")

	writeFile(t, w.server, dropIn)
	w.server.Must(t, "systemctl daemon-reload")
	w.checkRotated(t, root[0], former)
}
