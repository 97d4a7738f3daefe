package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/chaos/judge"
)

// addPerson gives a person a new SSH key and a new recipient key, instead of the present ones. A
// scoped person gets no recipient key.
func (o *operator) addPerson(ctx context.Context, name string) (err error) {
	k := o.keys.make("person/" + name)
	if k.Recipient = o.site.Owner(); name != ownerName {
		if k.Recipient, err = age.GenerateX25519Identity(); err != nil {
			return err
		}
	}
	o.retire(o.latest[name])
	access := &wire.AdministratorAccess{New: o.present[name], SSH: &[]cluster.SSHKey{k.Public}, Recipient: new(k.Recipient.Recipient().String())}
	if on, scoped := o.scopes[name]; scoped {
		access.On, access.Recipient, k.Recipient = &on, nil, nil
	}
	if err := o.order(ctx, func() command {
		access.New = !access.New // after a recovery or a lost answer, either may be right
		return command{key: k.Key, value: k.ID, verb: http.MethodPut, path: formatAccessPath(name), body: access, facts: o.listScopeFacts(name)}
	}); err != nil {
		return err
	}
	o.latest[name], o.present[name] = k, true
	o.recordKey(k, k.ID)
	return nil
}

func formatAccessPath(name string) string { return "/2/administrators/" + name + "/access?force=1" }

// recordKey tells the judge of a key that came with the value of its register.
func (o *operator) recordKey(k *Key, value string) {
	o.record.credential(judge.Credential{ID: k.ID, Key: k.Key, Value: value, Taken: o.world.Now(), Fingerprint: k.computeFingerprint()})
	o.world.Pause(time.Millisecond)
}

// retire makes a key the first that inspections try.
func (o *operator) retire(k *Key) {
	if k != nil {
		o.retired = append(slices.DeleteFunc(o.retired, func(other *Key) bool { return other == k }), k)
	}
}

// ensurePresent adds a person who has been removed.
func (o *operator) ensurePresent(ctx context.Context, name string) error {
	if o.present[name] {
		return nil
	}
	return o.addPerson(ctx, name)
}

// removePerson removes a person. A repeated removal may be refused.
func (o *operator) removePerson(ctx context.Context, name string, unmanagedToo bool) error {
	o.retire(o.latest[name])
	return o.within(patience, func() error {
		master, err := o.findMaster(ctx)
		if err != nil {
			return err
		}
		if o.sendRemoval(ctx, master, name, unmanagedToo) != judge.Done && o.present[name] {
			o.world.Pause(time.Second)
			return errors.New(o.record.last())
		}
		o.present[name] = false
		return nil
	})
}

// sendRemoval runs admin remove where there are processes, and sends its request elsewhere.
func (o *operator) sendRemoval(ctx context.Context, master Node, name string, unmanagedToo bool) judge.Answer {
	shell, ok := o.site.(Shell)
	if !ok {
		path := formatAccessPath(name)
		if unmanagedToo {
			path += "&unmanaged-too=1"
		}
		return o.do(ctx, command{key: "person/" + name, verb: http.MethodDelete, path: path})
	}
	args := []string{"gnt-cluster", "admin", "remove", name, "--json"}
	if unmanagedToo {
		args = append(args, "--unmanaged-too")
	}
	op := o.runRemoval(shell, master, args)
	op.Key = "person/" + name
	o.record.op(op, "")
	return op.Answer
}

// exitPending is the exit code of a command whose change is committed, and not in force everywhere.
const exitPending = 3

// runRemoval runs the command, and reads its exit code and its JSON.
func (o *operator) runRemoval(shell Shell, master Node, args []string) judge.Op {
	op := judge.Op{Begin: o.world.Now(), Answer: judge.Unknown}
	result, err := shell.RunCommand(master, args...)
	op.End, op.Text = o.world.Now(), fmt.Sprintf("exit code %d", result.Code)
	var out struct {
		Unreachable []wire.Unreachable
		Remaining   []entryJSON
	}
	if err == nil {
		err = json.Unmarshal([]byte(result.Stdout), &out)
	}
	if err != nil || result.Code != 0 && result.Code != exitPending {
		op.Text += fmt.Sprintf(", %v: %s", err, result.Stderr)
		return op
	}
	op.Answer, op.Late = judge.Done, lateOf(out.Unreachable, o.start)
	op.Output = &judge.Output{Entries: o.convertEntries(out.Remaining), Complete: result.Code == 0}
	if _, old := o.site.(Release); old {
		op.Output.Entries = convertLate("person/"+args[3], op.Late)
	}
	return op
}

// convertLate returns the entries that the nodes in the member unreachable stand for.
func convertLate(holder string, late []judge.Late) (entries []judge.Entry) {
	for _, l := range late {
		entries = append(entries, judge.Entry{Holder: holder, Node: l.Node, Reason: "unreachable"})
	}
	return entries
}

// copyKey writes the key of a person into a line of its own. If the person has been removed, the
// cluster must know of the line after the next verify.
func (o *operator) copyKey(ctx context.Context, name string, node int) error {
	if o.isImpaired(node) {
		return errLeftOut // root writes it behind the cluster's back, and no node can report it
	}
	n, k := o.world.Nodes()[node], o.latest[name]
	if !slices.Contains(o.retired, k) {
		return appendKeyLine(n, spellLine(k, o.dice.IntN(len(spellings))))
	}
	defer o.beginOpening(n.Short())()
	o.retire(k)
	if err := appendKeyLine(n, spellLine(k, o.dice.IntN(len(spellings)))); err != nil {
		return err
	}
	o.awaitListed(ctx, func() { o.do(ctx, command{key: "verify", verb: http.MethodPost, path: "/2/verify"}) })
	return nil
}

// applyRemedy does what an entry of the list asks for, on a cluster without faults.
func (o *operator) applyRemedy(ctx context.Context, e judge.Entry) {
	o.record.note(fmt.Sprintf("%9.3f remedy for %s: %s", o.world.Now().Seconds(), e, e.Remedy), "remedies")
	name, isPerson := strings.CutPrefix(e.Holder, "person/")
	switch {
	case slices.Contains(o.removed, e.Node), e.Holder == "cluster/restore", e.Holder == "cluster/ca":
		_ = o.sendDismissal(ctx, e) // the entry stays if it fails
	case isPerson && (strings.Contains(e.Remedy, "admin remove") || e.Reason == judge.ReasonRecovery):
		_ = o.removePerson(ctx, name, strings.Contains(e.Remedy, "--unmanaged-too")) // the entry stays if it fails
	case e.Reason == judge.ReasonRecovery:
		o.settleCandidate(ctx, strings.TrimPrefix(e.Holder, "node/"))
	case e.Credential == judge.KindConnection:
		o.closeConnections(func(h heldConnection) bool { return h.node.Short() == e.Node })
	case e.Reason == "unmanaged-line":
		o.deleteLines(e)
	case e.Reason == "old-lock":
		node := slices.IndexFunc(o.world.Nodes(), func(n Node) bool { return n.Short() == e.Node })
		_ = o.unlockNode(ctx, node) // the entry stays if it fails
	}
}

// deleteLines deletes the lines that an entry names, as root would with an editor.
func (o *operator) deleteLines(e judge.Entry) {
	for _, n := range o.world.Nodes() {
		for _, k := range o.retired {
			if n.Short() == e.Node && slices.Contains(e.Keys, k.computeFingerprint()) {
				_ = deleteKeyLines(n, k) // the entry stays if it fails
			}
		}
	}
}
