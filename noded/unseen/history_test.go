package unseen

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/rpc"
)

var origin = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

// at returns a moment of the first boot, or from second 1000 on, of the second boot.
func at(second int) Moment {
	return Moment{Boot: fmt.Sprint(min(second/1000, 1)), At: time.Duration(second%1000) * time.Second, Time: origin.Add(time.Duration(second) * time.Second)}
}

// story is a History with the lines that it has logged.
type story struct {
	History
	t      *testing.T
	logged []string
}

func (s *story) log(changed []Period) {
	for _, p := range changed {
		e := p.Describe()
		text := fmt.Sprint(e.Op, " ", e.After.ParseTime("first").Sub(origin).Seconds(), "..")
		if e.After["last"] != "" {
			text += fmt.Sprint(e.After.ParseTime("last").Sub(origin).Seconds())
		}
		s.logged = append(s.logged, text)
	}
}

func (s *story) addLines(seconds ...int) {
	for _, second := range seconds {
		s.AddLine(at(second))
	}
}

func (s *story) read(second int, settings Settings) { s.log(s.NoteSettings(settings, at(second))) }

func (s *story) miss(second, now int) { s.log(s.NoteMissing(at(second), at(now))) }

func (s *story) restart() {
	text, err := json.Marshal(s.CopyForFile())
	s.History = History{}
	if err != nil || json.Unmarshal(text, &s.History) != nil {
		s.t.Fatalf("cannot store %s: %v", text, err)
	}
}

func TestPeriods(t *testing.T) {
	good, quiet := Settings{}, Settings{Cause: audit.UnseenLogLevel}
	for _, c := range []struct {
		name, want string
		run        func(s *story)
	}{
		{"healthy", "", func(s *story) {
			s.addLines(20)
			s.read(30, good)
		}},
		{"from line to line, across a reboot", "log-level 30.., log-level 30..1020", func(s *story) {
			s.addLines(30, 20)
			s.read(40, quiet)
			s.restart()
			s.read(1005, quiet)
			s.read(1010, good)
			s.addLines(1025, 1020)
			s.read(1030, good)
		}},
		{"without an earlier line", "log-level 10..", func(s *story) {
			s.addLines(5)
			s.read(40, quiet)
		}},
		{"lines of other logins beside a Match block", "log-level 20.., log-level 20..80", func(s *story) {
			s.addLines(20)
			s.read(30, good)
			s.addLines(35, 36)
			s.restart()
			s.read(40, Settings{Cause: audit.UnseenLogLevel, IsPartial: true})
			s.addLines(50)
			s.read(70, good)
			s.addLines(80)
			s.read(90, good)
		}},
		{"a late line ends nothing", "no-line 20..", func(s *story) {
			s.addLines(20)
			s.miss(40, 50)
			s.addLines(30)
			s.read(60, good)
		}},
		{"a missing line between two others, found twice", "no-line 20..45", func(s *story) {
			s.addLines(20, 45, 46)
			s.miss(40, 50)
			s.restart()
			s.miss(40, 60)
		}},
		{"a login from before the history", "", func(s *story) { s.miss(5, 50) }},
		{"a setting explains a missing line", "log-level 10..", func(s *story) {
			s.read(20, quiet)
			s.miss(30, 40)
		}},
		{"a repair that has not helped", "log-level 10.., log-level 10..40, no-line 40..", func(s *story) {
			s.read(20, quiet)
			s.read(30, good)
			s.miss(40, 50)
		}},
	} {
		s := &story{History: History{Begun: at(10)}, t: t}
		c.run(s)
		if got := strings.Join(s.logged, ", "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// A full history makes periods longer, and never shorter.
func TestLimits(t *testing.T) {
	h := History{Begun: at(0)}
	for i := range 10 * maxLines {
		h.AddLine(Moment{Boot: "0", At: time.Second + time.Duration(i)})
	}
	for i := range 3 * maxPeriods {
		h.AddEnded(Period{Cause: audit.UnseenNoLine, First: at(3 * i), Last: at(3*i + 1)})
	}

	if len(h.Lines) > maxLines || len(h.Ended) > maxPeriods {
		t.Errorf("the history has %d lines and %d periods", len(h.Lines), len(h.Ended))
	}
	for i := range 3 * maxPeriods {
		if !h.Explains(at(3 * i)) {
			t.Errorf("period %d is lost", i)
		}
	}
}

func TestReportKeepsLongAbsence(t *testing.T) {
	h := History{Begun: at(0)}
	version := cluster.Version{Epoch: 1}
	enforce := func(second int) {
		version.Epoch++
		h.NoteEnforced(version, at(second), time.Second)
	}

	enforce(10)
	enforce(500)
	for i := range 2 * rpc.MaxEnforcements {
		enforce(501 + i)
	}
	if r := h.Report(at(900)); len(r.Periods)+len(r.Enforcements) > 0 {
		t.Errorf("a healthy node reports %+v", r)
	}

	h.AddEnded(Period{Cause: audit.UnseenJournalLost, First: Moment{Time: at(100).Time}, Last: Moment{Time: at(200).Time}})
	r := h.Report(at(1100))
	if len(r.Enforcements) != 1 || r.Enforcements[0].Age != 600*time.Second || r.Periods[0].LastAge != 900*time.Second {
		t.Errorf("after a reboot, the report is %+v", r)
	}
	if r := h.Report(at(8 * 24 * 3600)); len(r.Periods) > 0 {
		t.Errorf("after eight days, the report is %+v", r)
	}
}
