package noded

import (
	"context"
	"fmt"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/noded/sshd"
)

// An access report is expensive, because it scans all processes and queries systemd. So the master does
// not poll an idle node at short intervals. Instead, the node counts the events that can change its
// report, and sends the count in each acknowledgement; see rpc.MapAck.AccessRevision.

// maxProbeAge is how long a probe of root's keys counts as current. It exceeds the default interval
// between beacons, because an acknowledgement does not wait for a slow probe.
const maxProbeAge = time.Minute

// keyChanges counts how often root's keys have differed from those of the previous probe. Unlike a
// digest, the count also reveals a change that was undone later. The zero value is ready to use.
type keyChanges struct {
	mu     sync.Mutex
	digest cluster.Digest
	count  uint64
	probed time.Time
}

func (c *keyChanges) noteProbe(digest cluster.Digest) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if digest != c.digest {
		c.digest = digest
		c.count++
	}
	c.probed = time.Now()
}

// readCount returns the number of changes. isCurrent is false if no probe has finished lately, for
// example because a key file is on a disk that hangs.
func (c *keyChanges) readCount() (count uint64, isCurrent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.count, c.count > 0 && time.Since(c.probed) < maxProbeAge
}

// probeRootKeys checks whether the keys and the sources of keys that Rolekey does not manage have changed,
// for root and for the accounts that can become root.
func (m *member) probeRootKeys(ctx context.Context) {
	if !sshd.Managed(m.view()) {
		return
	}

	ctx, cancel := detachCheck(ctx)
	defer cancel()

	// After a panic no probe is recorded, so the master falls back to polling.
	_ = task.ContainFunc(func() {
		text := fmt.Appendln(nil, m.ssh.HashRootKeys(ctx), m.accounts.FingerprintFiles(ctx, m.cfg.Paths))
		m.keyHealth.changes.noteProbe(cluster.DigestOf(text))
	})
}

// readAccessRevision returns the value for rpc.MapAck.AccessRevision.
func (m *member) readAccessRevision() uint64 {
	changes, isCurrent := m.keyHealth.changes.readCount()
	if !isCurrent {
		return 0
	}
	return changes + m.logins.CountLogins()
}
