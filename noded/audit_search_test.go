package noded

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/auditsearch"
	"rolekey/rpc"
)

func TestOnlyTheMasterSearchesAuditLogs(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	member, candidate := joined(t, w), joined(t, w)
	w.promote(candidate, false)
	to := first.member().id.Node
	w.mustPush(to)

	day := time.Date(2020, 3, 1, 0, 0, 0, 0, time.UTC)
	for m, request := range map[rpc.Method]any{
		rpc.MethodAuditSearch: auditsearch.Query{Since: day, Until: day.Add(time.Hour), Limit: 1},
		rpc.MethodAuditAccess: rpc.AuditAccessRequest{Day: day},
	} {
		for want, caller := range map[cluster.Code]*rpc.Client{
			cluster.CodeNoCertificate: w.caller(nil),
			cluster.CodeNotInMap:      w.caller(identityOf(member)),
			cluster.CodeNotMaster:     w.caller(candidate.masterd.certificate),
		} {
			wantCode(t, m.Name, caller.Call(t.Context(), nodedOf(to), m, "", request, nil), want)
		}

		if err := w.call(to, m, "", request, nil); err != nil {
			t.Errorf("%s by the master: %v", m.Name, err)
		}
		wantCode(t, m.Name+" without a period", w.call(to, m, "", struct{}{}, nil), cluster.CodeBadFormat)
	}

	withPath := map[string]any{"day": day, "path": first.cfg.SSH.AuthorizedKeys}
	wantCode(t, "a request with a path", w.call(to, rpc.MethodAuditAccess, "", withPath, nil), cluster.CodeBadFormat)
}

func TestBlockedAuditSearchIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		added := make(chan struct{}, 1) // holds a value while a processor is added
		m := &machine{searching: make(chan struct{}, 1), cfg: &Config{AddProcessor: func() func() {
			added <- struct{}{}
			return func() { <-added }
		}}}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		disk := make(chan struct{})

		_, err := m.runSearch(ctx, func() ([]byte, error) {
			cancel()
			<-disk
			return nil, nil
		})
		if !errors.Is(err, context.Canceled) || len(added) != 1 {
			t.Errorf("a blocked search: got %v and %d added processors, want %v and 1", err, len(added), context.Canceled)
		}

		quick := func() ([]byte, error) { return []byte("found"), nil }
		_, err = m.runSearch(t.Context(), quick)
		wantCode(t, "during the blocked search", err, cluster.CodeBusy)

		close(disk)
		if _, err := m.runSearch(t.Context(), func() ([]byte, error) { panic("a bug") }); err == nil {
			t.Error("a search that panics: got no error")
		}
		if reply, err := m.runSearch(t.Context(), quick); string(reply) != "found" || err != nil {
			t.Errorf("afterwards: got %q and %v, want the reply", reply, err)
		}
	})
}
