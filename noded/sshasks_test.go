package noded

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"rolekey/cluster"
)

// TestAnswerDoesNotWaitForSSHD: a login gets its answer while noded waits for sshd to tell its
// configuration. On a busy machine that takes longer than the login waits.
func TestAnswerDoesNotWaitForSSHD(t *testing.T) {
	t.Parallel()
	w, h, f := foundedWithSSHD(t)
	f.switchTo(w, cluster.AuthorizeCommand)
	f.set("hangs", "yes")
	var reading sync.WaitGroup
	var isRead atomic.Bool
	defer reading.Wait()
	defer os.Remove(filepath.Join(f.dir, "hangs"))
	h.d.sshd.Forget()
	reading.Go(func() {
		_, _ = h.d.sshd.Settings(t.Context()) // only its duration matters
		isRead.Store(true)
	})
	eventually(t, "sshd is asked", func() bool { return exists(filepath.Join(f.dir, "hanging")) })
	if err := f.opens(h.ownKey()); err != nil || isRead.Load() {
		t.Errorf("the login: %v; it has waited for sshd: %v", err, isRead.Load())
	}
}
