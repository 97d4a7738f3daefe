package status

import (
	"context"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti/ganetitest"
)

func TestMachineKeyIsReportedUntilItIsDismissed(t *testing.T) {
	w, key := newWorld(), ganetitest.MakeKey("extra")
	w.findMachine(4).OtherKeys, w.findMachine(2).SiteLines = []string{key}, []string{key}
	var last []wire.GanetiFinding
	u := Upkeep{
		Source: w.makeSource(), RunDir: t.TempDir(), Lock: func(context.Context) (func(), error) { return func() {}, nil },
		Store: func(_ context.Context, list []wire.GanetiFinding) error { last = list; return nil },
	}
	wantWarnings := func(when string, want int) {
		t.Helper()
		_, _, err := u.Run(t.Context())
		for _, f := range last {
			if f.Code == wire.GanetiKeyAuthorized && f.Warning {
				want--
			}
		}
		if err != nil || want != 0 {
			t.Fatalf("%s: %+v, %v", when, last, err)
		}
	}
	wantWarnings("at first", 1)
	w.findMachine(4).Down = true
	wantWarnings("while its node is down", 1)
	w.findMachine(2).Down = true
	wantWarnings("while the opened node is down, too", 0)
	w.findMachine(2).Down = false
	wantWarnings("when that is back", 1)
	if err := u.Dismiss(t.Context(), []string{"SHA256:other"}); cluster.CodeOf(err) != cluster.CodeNotFound {
		t.Errorf("the dismissal of another key: %v", err)
	}
	if err := u.Dismiss(t.Context(), []string{ganetitest.DescribeLine(key).Fingerprint}); err != nil {
		t.Fatal(err)
	}
	w.findMachine(4).Down = false
	if wantWarnings("after the dismissal", 0); len(w.findMachine(4).Facts.Record.Dismissed) != 1 {
		t.Error("a node that was down does not get the record")
	}
}
