package roles_test

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// modifyByOptions applies the options in a text to node 2, and returns the warning of a hold.
func modifyByOptions(t *testing.T, l *statetest.Lab, text string) (warning string) {
	t.Helper()
	read := func(option string) *bool {
		if !strings.Contains(text, option+"=") {
			return nil
		}
		return new(strings.Contains(text, option+"=yes"))
	}

	p, err := roles.PlanModify(l.S, roles.Modify{
		Node:            string(statetest.Name(2)),
		MasterCandidate: read("candidate"),
		MasterCapable:   read("capable"),
		Drained:         read("drained"),
		Offline:         read("offline"),
		RAPI:            strings.Contains(text, "RAPI"),
	})
	if err != nil || p.Promotes() {
		t.Fatalf("%s: got error %v and promotion %t, want neither", text, err, p.Promotes())
	}
	if !p.NoOp() {
		l.Do(state.KindNodeChange, p.Change(nil))
	}

	for _, m := range p.Messages {
		if m.Finding != nil && m.Finding.Code == "ganeti-hold" {
			return m.Text
		}
	}
	return ""
}

func TestWhatEndsAHold(t *testing.T) {
	for history, wantHeld := range map[string]bool{
		"offline=yes":                                             true,
		"offline=yes; offline=no":                                 false,
		"RAPI drained=yes; drained=no":                            false,
		"drained=yes; offline=yes; offline=no":                    false,
		"drained=yes; offline=no":                                 true,
		"offline=yes; RAPI offline=no":                            true,
		"offline=yes; capable=yes":                                true,
		"offline=yes; candidate=no; offline=no":                   true,
		"offline=yes; capable=no; offline=no":                     true,
		"offline=yes; candidate=no offline=no":                    true,
		"candidate=no; RAPI capable=yes; offline=yes; offline=no": true,
		"candidate=no; promote; offline=yes; offline=no":          true,
		"candidate=no capable=yes":                                true,
	} {
		t.Run(history, func(t *testing.T) {
			l := statetest.New(t)
			id := l.Add(2)
			l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.MinFeatureLevel})
			l.Do(state.KindParamsChange, statetest.GanetiParams(cluster.GanetiFull))
			l.Do(state.KindGaneti, state.GanetiChange{Mode: cluster.GanetiFull, UUID: statetest.GanetiUUID})

			var warning string
			for step := range strings.SplitSeq(history, "; ") {
				switch step {
				case "promote": // leaves the hold, as RAPI does
					l.Promote(2)
				default:
					warning = modifyByOptions(t, l, step)
				}
			}
			if got := l.S.Node(id).Ganeti; got.Held != wantHeld || (warning != "") != wantHeld {
				t.Fatalf("got %+v and warning %q, want held %t", got, warning, wantHeld)
			}

			if wantHeld {
				modifyByOptions(t, l, warning)
			}
			if n := l.S.Node(id); n.IsHeldFromSync() {
				t.Errorf("after the advice %q: got %+v and %+v, want no hold", warning, n.Ganeti, n.Flags)
			}
		})
	}
}
