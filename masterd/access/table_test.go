package access

import (
	"os"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state/statetest"
)

// promise is a rule of the oracle. The rules compare the outputs with the model's machines only.
type promise string

const (
	namedByCommand   promise = "the revoking command lists a way that works, or names its machine as not checked"
	namedByStatus    promise = "status lists a way that works, or names its machine as not checked"
	knownHasNoDate   promise = "a way that the master knows is listed without a date"
	managedHasDate   promise = "Rolekey's line is listed with a date that is not too early"
	dismissedIsNamed promise = "the revoking command says no bare none of a dismissed way that works"
	closedIsQuiet    promise = "a closed way leaves nothing"
)

// statedLimit excuses some cells from some promises by a sentence of docs/remaining-access.rst.
type statedLimit struct {
	sentence string
	promises []promise
	applies  func(*history) bool
}

var statedLimits = []statedLimit{
	{
		sentence: "What a node has reported about a key that is still valid is known only to the present master.",
		promises: []promise{knownHasNoDate},
		applies: func(h *history) bool {
			return h.sequence == fateFailoverLoss && (h.fate == fallsSilent || h.fate == isSetOffline)
		},
	},
	{
		sentence: "A machine is not asked for a last report, so Rolekey misses a key that has returned to it since its previous report.",
		promises: []promise{namedByCommand, namedByStatus},
		applies: func(h *history) bool {
			return h.leavesCluster() && h.beginsWithLoss() && !h.wasShown && !h.kind.isOfMachine()
		},
	},
	{
		sentence: "Only the command that takes the role away names such a source as not checked.",
		promises: []promise{namedByStatus},
		applies: func(h *history) bool {
			return h.kind.isOfMachine() && h.entrance == keyCommand && h.fate == keepsAnswering
		},
	},
}

// TestG4EveryWayOnEveryMachine crosses who has lost access, the way in, the state of the machine that
// has it, what the master knew of it, and a change of master. Root then dismisses the entries, and
// at last closes the way.
func TestG4EveryWayOnEveryMachine(t *testing.T) {
	excused := map[string]int{}
	for _, kind := range []keyKind{keyOfPerson, keyOfColleague, keyOfCandidate, keyOfCluster, keyOfMachine, keyOfTwo} {
		start, key := prepareTable(t, kind)
		for _, c := range listCells(kind) {
			h := newHistory(start, key, c)
			h.play()
			for _, sentence := range h.checkPromises(t) {
				excused[sentence]++
			}

			h.checkDismissal(t)

			h.closeWay()
			if dismissed := h.describeLoss().SelectCode(remaining.CodeDismissed); len(dismissed) > 0 {
				t.Errorf("%q: %s: got %q", c, closedIsQuiet, dismissed[0].Text)
			}
			if list, gaps := h.list(), remaining.FormatUnchecked(h.describeStatus()); len(list) > 0 || gaps != "" {
				t.Errorf("%q: %s: got %q and %q", c, closedIsQuiet, summarize(list), gaps)
			}
		}
	}

	page, err := os.ReadFile("../../docs/remaining-access.rst")
	if err != nil {
		t.Fatal(err)
	}

	manual := strings.Join(strings.Fields(string(page)), " ")
	for _, limit := range statedLimits {
		t.Logf("%d cells: %s", excused[limit.sentence], limit.sentence)
		if excused[limit.sentence] == 0 || !strings.Contains(manual, limit.sentence) {
			t.Errorf("the limit %q excuses no cell, or the manual lacks it", limit.sentence)
		}
	}
}

// checkPromises reports the broken promises, and returns the sentences that excuse any of them.
func (h *history) checkPromises(t *testing.T) (sentences []string) {
	for _, broken := range h.listBrokenPromises() {
		excuses := func(l statedLimit) bool { return slices.Contains(l.promises, broken) && l.applies(h) }
		if i := slices.IndexFunc(statedLimits, excuses); i >= 0 {
			sentences = append(sentences, statedLimits[i].sentence)
		} else {
			t.Errorf("%q: %s: got %q", h.cell, broken, summarize(h.selectEntries()))
		}
	}
	return slices.Compact(sentences)
}

// checkDismissal dismisses the entries of the way, and checks that the revoking command still admits it.
func (h *history) checkDismissal(t *testing.T) {
	if h.dismissEntries(h.selectEntries()) == 0 {
		return
	}

	h.scan()
	if h.target.accepts(h.key, h.entrance, h.Now) && saysNone(h.describeLoss()) {
		t.Errorf("%q: %s", h.cell, dismissedIsNamed)
	}
}

func saysNone(command finding.List) bool {
	return strings.HasSuffix(command.SelectCode(remaining.CodeSummary)[0].Text, ": none")
}

func (h *history) describeStatus() finding.List { return DescribeSearch(h.observe(), nil) }

func (h *history) listBrokenPromises() (broken []promise) {
	require := func(p promise, holds bool) {
		if !holds {
			broken = append(broken, p)
		}
	}

	entries := h.selectEntries()
	switch {
	case !h.target.accepts(h.key, h.entrance, h.Now):
		require(closedIsQuiet, len(entries) == 0)
	case h.entrance == managedLine && h.kind != keyOfTwo: // a present administrator's line is renewed
		hasWrongDate := func(e remaining.Entry) bool { return e.Until == nil || h.target.accepts(h.key, managedLine, *e.Until) }
		require(managedHasDate, len(entries) > 0 && !slices.ContainsFunc(entries, hasWrongDate))
	default:
		// An entry with a date does not cover a way that never expires, unless it says so.
		isCovered := slices.ContainsFunc(entries, func(e remaining.Entry) bool {
			return e.Until == nil || strings.Contains(e.Detail, "the rest is not checked")
		})
		command := h.describeLoss()
		require(namedByCommand, !saysNone(command) && (isCovered || namesTarget(command)))
		require(namedByStatus, isCovered || namesTarget(h.describeStatus()))

		isDefinite := func(e remaining.Entry) bool { return e.Until == nil && e.Reason != remaining.Unknown }
		require(knownHasNoDate, !h.wasShown || slices.ContainsFunc(entries, isDefinite))
	}
	return broken
}

// namesTarget reports whether the findings call something on node 4 not checked.
func namesTarget(list finding.List) bool {
	return slices.ContainsFunc(list.SelectCode(remaining.CodeNotChecked), func(f finding.Finding) bool {
		return slices.Contains(f.ListNames(finding.KindNode), string(statetest.Name(4)))
	})
}
