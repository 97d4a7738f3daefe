package rapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/stall"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// guardedWrite is a request, and a backend that notes whether the request has reached it.
type guardedWrite struct {
	Backend
	caller   Caller
	call     ops.Call[wire.Verify]
	request  *http.Request
	state    *state.State
	stall    *stall.Report
	firstJob int64
	isDone   bool

	readyErr, stateErr, lookupErr, writeErr error
}

func (w *guardedWrite) Ready() error { return w.readyErr }

func (w *guardedWrite) CheckIsMaster(context.Context) error { return w.readyErr }

func (w *guardedWrite) FindStall() *stall.Report { return w.stall }

func (w *guardedWrite) State() (*state.State, error) { return w.state, w.stateErr }

func (w *guardedWrite) Submitted(context.Context, string, string) (int64, error) {
	return w.firstJob, w.lookupErr
}

func (w *guardedWrite) Submit(context.Context, []json.RawMessage, []string, string, string) (int64, error) {
	return 1, w.write()
}

func (w *guardedWrite) Change(context.Context, string, any, string, string) error { return w.write() }

func (w *guardedWrite) write() error {
	w.isDone = true
	return w.writeErr
}

// send makes the request as a job, a command or a call.
func (w *guardedWrite) send(kind string) (err error) {
	a := &api{b: w, now: func() time.Time { return statetest.Epoch.Add(time.Hour) }}
	r := w.request.WithContext(context.WithValue(w.request.Context(), callerKey{}, w.caller))

	switch kind {
	case "job":
		_, err = submitJob(a, r, &ops.Job[wire.Verify]{Info: w.call.Info}, wire.Verify{})
	case "command":
		direct := ops.Direct[state.FeatureLevel]{Info: w.call.Info}
		err = a.commitCommand(r, direct.MakeCommand(state.FeatureLevel{Level: state.LevelSettings}))
	case "call":
		_, err = decodeCall(a, r, &w.call, func(*http.Request, *state.State, wire.Verify) (any, error) { return nil, w.write() })
	}
	return err
}

func newGuardedWrite(s *state.State) *guardedWrite {
	op := ops.Info{ID: "OP_TEST", Kind: state.KindFeatureLevel, Needs: ops.Needs{Permission: cluster.PermissionAdmin}, OverRAPI: true}
	return &guardedWrite{
		caller:  Caller{Actor: "amy", Permission: cluster.PermissionAdmin},
		call:    ops.Call[wire.Verify]{Info: op},
		request: httptest.NewRequest(http.MethodPost, "/", strings.NewReader("{}")),
		state:   s,
	}
}

func TestEachCheckStopsAWrite(t *testing.T) {
	type write = guardedWrite
	const all = "job command call"
	s := statetest.New(t).S
	refusal := errors.New("refused")
	refuse := func(*state.State, wire.Verify) error { return refusal }
	asWriter := func(w *write) { w.caller.Permission = cluster.PermissionWrite }
	asSync := func(w *write) { w.caller.Actor = state.GanetiSyncActor; w.call.ForGanetiSync = true }
	onlyRoot := func(w *write) { w.call.OverRAPI = false; w.call.Forbidden = refusal }
	park := func(w *write) { w.stall = &stall.Report{Parked: "held"} }
	repeat := func(w *write) { w.request.Header.Set(wire.RepeatedHeader, "1") }

	for name, c := range map[string]struct {
		kinds  string
		edit   func(*write)
		isDone bool
		want   error
	}{
		"allowed":                 {all, func(w *write) { w.call.Denied, w.call.Forbidden = refusal, refusal }, true, nil},
		"no permission":           {all, asWriter, false, &cluster.Error{Code: cluster.CodeForbidden}},
		"no permission, own text": {all, func(w *write) { asWriter(w); w.call.Denied = refusal }, false, refusal},
		"only for root":           {all, onlyRoot, false, refusal},
		"by root":                 {all, func(w *write) { onlyRoot(w); w.caller.Local = true }, true, nil},
		"for sync":                {all, asSync, true, nil},
		"not for sync":            {all, func(w *write) { w.caller.Actor = state.GanetiSyncActor }, false, ops.ErrNotForSync},
		"not the master":          {all, func(w *write) { w.readyErr = refusal }, false, refusal},
		"no state":                {all, func(w *write) { w.stateErr = refusal }, false, refusal},
		"a later feature level":   {all, func(w *write) { w.call.Needs.Level = s.FeatureLevel + 1 }, false, &cluster.Error{Code: cluster.CodeConflict}},
		"parked":                  {all, park, false, &cluster.Error{Code: cluster.CodeConflict}},
		"parked, a dry run":       {all, func(w *write) { park(w); w.request.URL.RawQuery = "dry-run=1" }, false, &cluster.Error{Code: cluster.CodeConflict}},
		"parked, a failover":      {"call", func(w *write) { park(w); w.call.Traits = ops.WorksWhileParked }, true, nil},
		"the write fails":         {all, func(w *write) { w.writeErr = refusal }, true, refusal},
		"repeated":                {"job", func(w *write) { repeat(w); w.firstJob = 7 }, false, nil},
		"perhaps repeated":        {"job", func(w *write) { repeat(w); w.lookupErr = refusal }, false, refusal},
		"without hooks":           {"job", func(w *write) { w.request.URL.RawQuery = "ignore-hooks=1" }, false, &cluster.Error{Code: cluster.CodeForbidden}},
		"a dry run":               {"command", func(w *write) { w.request.URL.RawQuery = "dry-run=1" }, false, nil},
		"no body":                 {"call", func(w *write) { w.request.Body = http.NoBody }, false, errNotJSON},
		"wrong input":             {"call", func(w *write) { w.call.Validate = func(wire.Verify) error { return refusal } }, false, refusal},
		"wrong over the network":  {"call", func(w *write) { w.call.CheckRemote = refuse }, false, refusal},
		"wrong for sync":          {"call", func(w *write) { asSync(w); w.call.CheckSync = refuse }, false, refusal},
		"wrong only for sync":     {"call", func(w *write) { w.call.CheckSync = refuse }, true, nil},
	} {
		for kind := range strings.FieldsSeq(c.kinds) {
			w := newGuardedWrite(s)
			c.edit(w)
			if err := w.send(kind); w.isDone != c.isDone || !errors.Is(err, c.want) {
				t.Errorf("%s, as a %s: got done %t, error %v; want %t, %v", name, kind, w.isDone, err, c.isDone, c.want)
			}
		}
	}
}

// masterCheck is a backend whose CheckIsMaster returns err.
type masterCheck struct {
	Backend
	err error
}

func (b masterCheck) CheckIsMaster(context.Context) error { return b.err }

func TestOfficeCheckerDecidesWhoIsMaster(t *testing.T) {
	refusal := errors.New("refused")
	wrongClock := &stall.ClockError{Readings: "an hour ahead", Outcome: "nothing has changed"}

	for name, c := range map[string]struct {
		method       string
		answer, want error
	}{
		"a write to the master":      {http.MethodPost, nil, nil},
		"a read from the master":     {http.MethodGet, nil, nil},
		"a write to another node":    {http.MethodPost, refusal, refusal},
		"a read from another node":   {http.MethodGet, refusal, refusal},
		"a write with a wrong clock": {http.MethodPost, wrongClock, wrongClock},
		"a read with a wrong clock":  {http.MethodGet, wrongClock, &stall.ClockError{Readings: wrongClock.Readings}},
	} {
		a := &api{b: masterCheck{newGuardedWrite(state.New()), c.answer}}

		_, err := a.checkMaster(httptest.NewRequest(c.method, "/", nil), ops.Info{})
		if !reflect.DeepEqual(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestOnlyRevocationsIgnoreHooks(t *testing.T) {
	for _, revokes := range []bool{false, true} {
		if err := checkIgnoreHooks(opcode.Options{IgnoreHooks: true}, revokes); (err == nil) != revokes {
			t.Errorf("got the error %v, want success: %t", err, revokes)
		}
	}
}

func TestWriteOfDeposedMasterIsUnsure(t *testing.T) {
	w := newGuardedWrite(state.New())
	w.writeErr = cluster.Errorf(cluster.CodeNotMaster, "deposed")
	w.request = w.request.WithContext(cluster.TrackUnsure(t.Context()))
	if err := w.send("call"); !cluster.IsUnsure(w.request.Context()) {
		t.Errorf("a call: got %v, want it marked as unsure", err)
	}

	for _, w.readyErr = range []error{nil, w.writeErr} {
		r := w.request.WithContext(cluster.TrackUnsure(t.Context()))
		if err := (&api{b: w}).explainLostLeadership(r, w.writeErr); !cluster.IsUnsure(r.Context()) {
			t.Errorf("a change: got %v, want it marked as unsure", err)
		}
	}
}
