package chaos

import (
	"context"
	"net/http"
	"slices"
	"time"

	"rolekey/rpc"
	"rolekey/tests/chaos/judge"
)

// denyPerson does the same as noded deny, tries the person's key before and after a restart of noded,
// and undoes it.
func (o *operator) denyPerson(ctx context.Context, name string, node int) error {
	n, k := o.world.Nodes()[node], o.latest[name]
	if !o.present[name] || o.isImpaired(node) {
		return errLeftOut
	}
	reply, err := sendDenial(ctx, n, rpc.DenyRequest{Name: name})
	if err == nil && len(reply.Problems) == 0 && rpc.IsDenied(reply.Denied, k.computeFingerprint()) {
		o.tryDenied(ctx, k, node)
	}
	if err != nil {
		return err
	}
	return o.within(patience, func() error {
		_, err := sendDenial(ctx, n, rpc.DenyRequest{Name: name, Undo: true})
		return err
	})
}

func (o *operator) tryDenied(ctx context.Context, k *Key, node int) {
	d := judge.Denial{Credential: k.ID, Node: o.world.Nodes()[node].Short(), From: o.world.Now()}
	o.world.Pause(time.Millisecond)
	o.tryKeys(ctx, []*Key{k})
	if o.breakNode(node, KillNoded) == nil {
		_ = o.mendNode(ctx, node) // the denial holds whether or not it follows the master
		o.tryKeys(ctx, []*Key{k})
	}
	o.world.Pause(time.Millisecond)
	d.Until = o.world.Now()
	o.History().Denials = append(o.History().Denials, d)
}

func sendDenial(ctx context.Context, n Node, req rpc.DenyRequest) (reply rpc.DenyReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	noded := rpc.NewLocalClient(n.DialNoded)
	defer noded.Close()
	err = noded.Do(ctx, http.MethodPost, rpc.LocalDeny, req, &reply)
	return reply, err
}

// dismissEntry dismisses one entry about a node that is offline. The others must stay.
func (o *operator) dismissEntry(ctx context.Context) error {
	l, err := o.readList(ctx)
	at := slices.IndexFunc(l.Entries, func(e judge.Entry) bool { return e.Reason == "offline" })
	if err != nil || at < 0 {
		return errLeftOut
	}
	return o.sendDismissal(ctx, l.Entries[at])
}

func (o *operator) sendDismissal(ctx context.Context, e judge.Entry) error {
	o.History().Dismissed = append(o.History().Dismissed, e) // also if the answer is lost
	body := map[string][]string{"ids": {e.ID}}
	if no := o.ask(ctx, &request{verb: http.MethodPost, path: "/2/remaining/dismiss", id: rpc.NewRequestID(), in: body}); no != nil {
		return no
	}
	return nil
}
