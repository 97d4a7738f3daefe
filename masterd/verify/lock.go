package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/report/finding"
	"rolekey/internal/task"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Locker asks a candidate how the keys that encrypt its data on disk are protected. The candidate answers
// once those keys match the replicated state.
type Locker interface {
	Lock(ctx context.Context, node cluster.NodeID, r rpc.LockRequest) (rpc.LockReply, error)
}

// recipientWarning is how long before a recipient key expires verify starts to warn about it.
const recipientWarning = 14 * 24 * time.Hour

// lockTimeout is the timeout for querying a candidate's lock state. It includes the 20 seconds that the
// candidate may wait for its TPM.
const lockTimeout = askTimeout + 20*time.Second

// checkLocks checks the candidates' encryption at rest (autolock): whether a candidate is still locked,
// whether its disk may hold readable keys, and who can unlock it.
func (c *check) checkLocks(ctx context.Context) {
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		if a.MasterdLocked {
			c.rejectedByPeers[n.UUID] = true
			c.reportNode(n, wire.CodeNodeKey, "Its keys are locked since it was started, so it is no master candidate until somebody unlocks it").
				setCondition(health.Locked).
				setRemedies(RepairNone, finding.AdviseUnlock(n.Name))
		}
	})

	usable := c.checkRecipients()
	if !c.s.Lock.On {
		return
	}

	defer c.beginCheck(state.CheckLock)()
	replies := c.askLocks(ctx)
	c.locks = replies
	c.reportUnlockers(usable, replies)
	c.reportEnrolled(replies)

	for _, n := range c.s.Candidates() {
		a, answers := c.answers[n.UUID]
		switch reply, err := replies[n.UUID].LockReply, replies[n.UUID].err; {
		case slices.Contains(c.s.Lock.Exposed, n.UUID) && (!answers || a.MasterdLocked || err != nil):
			c.reportNode(n, wire.CodeNodeKey, "Its disk is readable, with the keys that make it a master candidate%s", formatReason(err)).setCheck(state.CheckCluster).
				setRemedies(RepairNone,
					giveAdvice("bring %s back, then the master renews these keys", n.Name),
					health.AdviseOffline(n, "if its disk is lost"))
		case slices.Contains(c.s.Lock.Exposed, n.UUID):
			c.reportNode(n, wire.CodeNodeKey, "Its disk may still hold readable keys of the cluster, because it was locked after they were made").
				setCheck(state.CheckCluster).
				setRemedies(RepairLock, repairRemedy, runInCluster("gnt-cluster modify --autolock=yes").WithCondition("or"))
		case !answers || a.MasterdLocked || c.rejectedByPeers[n.UUID] || c.hasFaultyMasterdFiles(n) ||
			cluster.CodeOf(err) == cluster.CodeUnavailable || c.isLockListed(n): // other checks report these problems
		case errors.Is(err, context.DeadlineExceeded):
			c.addFinding("WARNING", wire.CodeNodeKey, "node", string(n.Name), "it has not told in time whether it uses the newest data keys").
				setRemedies(RepairNone, giveAdvice("it may have just started: verify again"), adviseJournal(n.Name, "rolekey-masterd"))
		case err != nil:
			c.reportNode(n, wire.CodeNodeKey, "Its data is still encrypted with older keys%s", formatReason(err)).
				setCause("its data is still encrypted with older keys", describeError(err)).
				setRemedies(RepairNone,
					adviseJournal(n.Name, "rolekey-masterd"),
					runOnNode(n.Name, "systemctl restart rolekey-masterd").WithCondition("if the log shows nothing"))
		default:
			c.reportMissingRecipients(n, usable, reply)
		}

		c.checkSSHKeyInMemory(n)
		c.checkEnrollment(n, replies[n.UUID].TPM)
	}
}

func formatReason(err error) string {
	if err == nil {
		return ""
	}
	return ": " + describeError(err)
}

// reportMissingRecipients warns about people who have a usable recipient key but, according to reply,
// cannot unlock candidate n.
func (c *check) reportMissingRecipients(n *state.Node, usable []string, reply rpc.LockReply) {
	missing := slices.DeleteFunc(slices.Clone(usable), func(name string) bool { return slices.Contains(reply.Recipients, name) })
	if len(missing) > 0 {
		c.addFinding("WARNING", wire.CodeNodeKey, "node", string(n.Name), "these people cannot unlock it: "+strings.Join(missing, ", ")).
			setCause("these people cannot unlock the node", "").addPeople(missing...).
			setRemedies(RepairNone, adviseJournal(n.Name, "rolekey-masterd"))
	}
}

// checkRecipients checks the recipient keys, which are the public keys to which backups and the
// candidates' data keys are encrypted. It returns the names of the recipients whose keys are usable.
func (c *check) checkRecipients() (usable []string) {
	for _, r := range c.s.Recipients() {
		key, err := recipients.Load(r.Key, c.readExpiryClock())
		a := c.s.Admin(r.Name)
		another := runInCluster("gnt-cluster admin modify %s --recipient KEY", r.Name)
		if a == nil {
			another = runInCluster("gnt-cluster unlock-key new")
		}

		switch {
		case err != nil:
			c.reportError(wire.CodeClusterConfig, "administrator", r.Name, "The recipient key cannot be used: %v", err).setRemedies(RepairNone, another)
			continue
		case a != nil && a.Expired(c.readExpiryClock()):
			c.addFinding("WARNING", wire.CodeClusterConfig, "administrator", r.Name, "the access has expired, and the recipient key can still decrypt").
				setRemedies(RepairNone,
					giveAdvice("the master removes the key within a minute, unless it is the last one"),
					runInCluster("gnt-cluster admin modify ANOTHER --recipient KEY").WithCondition("to give another person one"))
		case !key.Expires.IsZero() && key.Expires.Sub(c.readExpiryClock()) < recipientWarning:
			c.addFinding("WARNING", wire.CodeClusterConfig, "administrator", r.Name,
				"the recipient key expires at "+clocks.FormatTime(key.Expires)).setRemedies(RepairNone, another)
		}
		usable = append(usable, r.Name)
	}

	return usable
}

// reportUnlockers prints a notice that names the people with usable recipient keys. A candidate learns of
// a new key only while it runs unlocked, so the notice also names the candidates that have not answered.
func (c *check) reportUnlockers(usable []string, replies map[cluster.NodeID]lockAnswer) {
	var unknown []string
	for _, n := range c.s.Candidates() {
		if reply, isAsked := replies[n.UUID]; !isAsked || reply.err != nil {
			unknown = append(unknown, string(n.Name))
		}
	}

	text := fmt.Sprintf("the disks of master candidates are locked; they can be unlocked by: %s.", strings.Join(usable, ", "))
	if len(unknown) > 0 {
		text += " This is not known for " + joinNames(unknown) + ": a key that was added while a candidate was locked or off cannot unlock it yet."
	}
	c.reportNotice(text, usable...)
}

type lockAnswer struct {
	rpc.LockReply
	err error
}

// askLocks queries the lock state of each responsive candidate, except candidates that are still locked
// or whose masterd files are faulty.
func (c *check) askLocks(ctx context.Context) map[cluster.NodeID]lockAnswer {
	out := map[cluster.NodeID]lockAnswer{}
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()

	unlocked := slices.DeleteFunc(slices.Clone(c.s.Candidates()), func(n *state.Node) bool {
		a, answers := c.answers[n.UUID]
		return !answers || a.MasterdLocked
	})
	unlocked = slices.DeleteFunc(unlocked, c.hasFaultyMasterdFiles) // Lock would write to the faulty files

	for _, r := range task.Collect(unlocked, task.Unlimited, func(n *state.Node) (rpc.LockReply, error) {
		return c.ask.Lock(ctx, n.UUID, rpc.LockRequest{Generation: c.s.Lock.Generation, On: true})
	}) {
		out[r.Item.UUID] = lockAnswer{r.Value, r.Err}
	}
	return out
}

// setLostKeysRemedy sets the remedy for a candidate that has lost its keys while autolock is on. There
// is no automatic repair: a thief with the node's disk and network access could have caused the loss in
// order to be given new keys. An administrator must therefore request new keys for that node
// explicitly.
func (c *check) setLostKeysRemedy(f *Finding, n *state.Node) {
	f.setRemedies(RepairNone,
		runInCluster("gnt-node modify --offline=yes --auto-promote %s", n.Name).
			WithCondition("if the disk is new or was restored from a snapshot, or the machine was set up anew"),
		runInCluster("gnt-node modify --offline=no %s", n.Name).WithCondition("then, if you trust the machine"),
		runInCluster("gnt-node remove %s", n.Name).WithCondition("if you do not know why, the disk may be stolen"))
}
