package services

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// pair returns nil if the files of a grant belong together.
func (w *world) pair(node, grant string) error {
	var files [3][]byte
	for i, name := range []string{"cert.pem", "key.pem", "both.pem"} {
		text, err := os.ReadFile(w.file(node, grant, name))
		if err != nil {
			return err
		}
		files[i] = text
	}
	if _, err := tls.X509KeyPair(files[0], files[1]); err != nil {
		return err
	}
	if !bytes.Contains(files[2], files[0]) || !bytes.Contains(files[2], files[1]) {
		return errors.New("both.pem has another certificate or key")
	}
	return nil
}

// guard reads both.pem without a pause until it is called off. At every moment it must have
// a certificate with its key.
func (w *world) guard(node, grant string) (callOff func()) {
	path := w.file(node, grant, "both.pem")
	ctx, end := context.WithCancel(w.Ctx)
	var g sync.WaitGroup
	g.Go(func() {
		for ctx.Err() == nil {
			text, err := os.ReadFile(path)
			if err == nil {
				_, err = tls.X509KeyPair(text, text)
			}
			if err != nil {
				w.T.Errorf("%s: %v", path, err)
				return
			}
		}
	})
	return func() { end(); g.Wait() }
}

// TestKilledWhileRenewing: noded is killed at random moments while it replaces certificates.
// Key and certificate match at every moment, and in the end all is complete.
func TestKilledWhileRenewing(t *testing.T) {
	w := up(t)
	defer w.guard(client, "app")()
	for i := range 10 {
		w.submit(lasting(50 + i))
		<-time.After(time.Duration(rand.IntN(100)) * time.Millisecond) // the moment is random, so nothing tells it
		w.Check(w.Kill(w.Ctx, client, lab.Noded))
		w.Check(w.pair(client, "app"))
		w.Check(w.Start(w.Ctx, client))
	}
	w.complete()
	w.Check(w.pair(client, "app"))
	w.welcome(client, grantDir("app"))
}

// fileOperations are the system calls that change folders, or make changes durable.
const fileOperations = "fsync,rename,renameat,renameat2,linkat,symlinkat,unlinkat,mkdirat"

// TestKilledAtFileOperations kills noded when one of its threads changes a folder for the Nth
// time, because strace counts for each thread. The tests of noded/services crash at every
// single operation.
func TestKilledAtFileOperations(t *testing.T) {
	w := up(t)
	defer w.guard(client, "app")()
	for n := 1; ; n++ {
		i := kit.Inject(t, w.FindNode(client).PIDs.Noded, fmt.Sprintf("%s:signal=KILL:when=%d", fileOperations, n))
		done := w.certificates(client, "app", "cert.pem")[0].SerialNumber
		w.submit(lasting(60 + n))
		w.WaitUntil("noded is killed, or has replaced the certificate", func(context.Context) error {
			if w.FindNode(client).PIDs.Noded != 0 && w.certificates(client, "app", "cert.pem")[0].SerialNumber.Cmp(done) == 0 {
				return errors.New("neither")
			}
			return nil
		})
		i.End()
		killed := w.isKilled(client)
		w.Check(w.pair(client, "app"))
		w.Check(w.Start(w.Ctx, client))
		w.complete()
		if !killed {
			t.Logf("no thread makes more than %d changes", n-1)
			break
		}
	}
	w.welcome(client, grantDir("app"))
}

// isKilled waits until a node's noded answers or has ended. The cluster lists the process for a
// moment after a fatal signal, and would not start another one.
func (w *world) isKilled(node string) (killed bool) {
	w.T.Helper()
	w.WaitUntil("noded answers or has ended", func(ctx context.Context) (err error) {
		if killed = w.FindNode(node).PIDs.Noded == 0; !killed {
			_, err = w.Must(ctx, 0, node, "noded", "status")
		}
		return err
	})
	return killed
}

// TestFullDiskKeepsNoKey: a node whose disk is full loses its files all the same.
func TestFullDiskKeepsNoKey(t *testing.T) {
	w := up(t)
	loot := w.steal(client, "app")
	i := kit.Inject(t, w.FindNode(client).PIDs.Noded, "fsync,fdatasync,rename,renameat,renameat2,mkdirat,linkat,symlinkat:error=ENOSPC")
	r, err := w.Sh(w.Ctx, master, "gnt-node", "remove-tags", client, "app")
	w.Check(err)
	w.Check(r.Want(3))
	w.gone(client, "app")
	i.End()
	if i.Hits(t) == 0 {
		t.Error("the disk was never full")
	}
	w.revoked(client, loot)
	w.settled()
}
