package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/recipients"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Locker is an Asker that can also ask candidates how their data keys are locked. The
// answer comes when they follow the replicated state.
type Locker interface {
	Lock(ctx context.Context, node cluster.NodeID, r rpc.LockRequest) (rpc.LockReply, error)
}

// recipientWarning is how long before its end a recipient key is reported.
const recipientWarning = 14 * 24 * time.Hour

// lockTimeout allows for the 20 seconds that a candidate waits for its TPM.
const lockTimeout = askTimeout + 20*time.Second

// locks checks who can read the data of the candidates.
func (c *check) locks(ctx context.Context) {
	c.answered(func(n *state.Node, a rpc.NodeState) {
		if a.MasterdLocked {
			c.estranged[n.UUID] = true
			c.node(n, CodeNodeKey, "Its keys are locked since it was started, so it is no master candidate until somebody unlocks it").
				cure(RepairNone, "on a workstation: gnt-cluster unlock %s --identity FILE", n.Name)
		}
	})
	usable := c.recipients()
	if !c.s.Lock.On {
		return
	}
	replies := c.askLocks(ctx)
	c.tellEnrolled(replies)
	for _, n := range c.s.Candidates() {
		a, answers := c.answers[n.UUID]
		switch reply, err := replies[n.UUID].LockReply, replies[n.UUID].err; {
		case slices.Contains(c.s.Lock.Exposed, n.UUID) && (!answers || a.MasterdLocked || err != nil):
			c.node(n, CodeNodeKey, "Its disk is readable, with the keys that make it a master candidate%s", reason(err)).
				cure(RepairNone, "bring %s back, then the master renews these keys; if its disk is lost: gnt-node modify --offline=yes %s", n.Name, n.Name)
		case slices.Contains(c.s.Lock.Exposed, n.UUID):
			c.node(n, CodeNodeKey, "Its disk may still hold readable keys of the cluster, because it was locked after they were made").
				cure(RepairLock, "gnt-cluster verify --repair; or: gnt-cluster modify --autolock=yes")
		case !answers || a.MasterdLocked || c.estranged[n.UUID] || cluster.CodeOf(err) == cluster.CodeUnavailable: // reported elsewhere
		case errors.Is(err, context.DeadlineExceeded):
			c.line("WARNING", CodeNodeKey, "node", string(n.Name), "it has not told in time whether it uses the newest data keys").
				cure(RepairNone, "it may have just started: verify again; if it stays, the log of rolekey-masterd on %s says why", n.Name)
		case err != nil:
			c.node(n, CodeNodeKey, "Its data is still encrypted with older keys, which somebody who was removed can decrypt%s", reason(err)).
				cure(RepairNone, "on %s: the log of rolekey-masterd says why; if it is nothing there: systemctl restart rolekey-masterd", n.Name)
		default:
			c.unreached(n, usable, reply)
		}
		c.checkEnrollment(n, replies[n.UUID].TPM)
	}
}

func reason(err error) string {
	if err == nil {
		return ""
	}
	return fmt.Sprintf(": %v", err)
}

// unreached reports people who cannot unlock a candidate although they should.
func (c *check) unreached(n *state.Node, usable []string, reply rpc.LockReply) {
	missing := slices.DeleteFunc(slices.Clone(usable), func(name string) bool { return slices.Contains(reply.Recipients, name) })
	if len(missing) > 0 {
		c.line("WARNING", CodeNodeKey, "node", string(n.Name), "these people cannot unlock it: "+strings.Join(missing, ", ")).
			cure(RepairNone, "on %s: the log of rolekey-masterd says why", n.Name)
	}
}

// recipients checks the public keys to which locks and backups are encrypted. It returns
// the names of those that can be used.
func (c *check) recipients() (usable []string) {
	for _, r := range c.s.Recipients() {
		key, err := recipients.Load(r.Key, c.now)
		a := c.s.Admin(r.Name)
		another := fmt.Sprintf("gnt-cluster admin modify %s --recipient KEY", r.Name)
		if a == nil {
			another = "gnt-cluster unlock-key new"
		}
		switch {
		case err != nil:
			c.report(CodeClusterConfig, "administrator", r.Name, "The recipient key cannot be used: %v", err).cure(RepairNone, "%s", another)
			continue
		case a != nil && a.Expired(c.now):
			c.line("WARNING", CodeClusterConfig, "administrator", r.Name, "the access has ended, and the recipient key can still decrypt").
				cure(RepairNone, "the master removes the key within a minute, unless it is the last one: give another person one first, with gnt-cluster admin modify ANOTHER --recipient KEY")
		case !key.Expires.IsZero() && key.Expires.Sub(c.now) < recipientWarning:
			c.line("WARNING", CodeClusterConfig, "administrator", r.Name, "the recipient key expires at "+key.Expires.UTC().Format(time.RFC3339)).cure(RepairNone, "%s", another)
		}
		usable = append(usable, r.Name)
	}
	if c.s.Lock.On {
		c.tell(fmt.Sprintf("  - NOTICE: the disks of master candidates are locked; they can be unlocked by: %s.", strings.Join(usable, ", ")))
	}
	return usable
}

type lockAnswer struct {
	rpc.LockReply
	err error
}

// askLocks asks the candidates that answer how their data keys are locked.
func (c *check) askLocks(ctx context.Context) map[cluster.NodeID]lockAnswer {
	out := map[cluster.NodeID]lockAnswer{}
	ask, ok := c.ask.(Locker)
	if !ok {
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	var mu sync.Mutex
	var all task.Fanout
	for _, n := range c.s.Candidates() {
		if a, answers := c.answers[n.UUID]; !answers || a.MasterdLocked {
			continue
		}
		all.Go(func() {
			reply, err := ask.Lock(ctx, n.UUID, rpc.LockRequest{Generation: c.s.Lock.Generation, On: true})
			mu.Lock()
			defer mu.Unlock()
			out[n.UUID] = lockAnswer{reply, err}
		})
	}
	all.Wait()
	return out
}

// lost sets the remedy for a candidate without keys while the cluster locks its data. A
// thief with its disk and the network could have made it lose them, to get others. So only
// an administrator gives it others, and by name.
func (c *check) lost(f *Finding, n *state.Node) {
	f.cure(RepairNone, "if you know why, because the disk is new or the machine was set up anew: gnt-node modify --offline=yes --auto-promote %s, then gnt-node modify --offline=no %s; "+
		"if you do not, the disk may be stolen: gnt-node remove %s", n.Name, n.Name, n.Name)
}
