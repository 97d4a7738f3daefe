package rapi_test

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/openapitest"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/stall"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// gapBackend has a search for remaining access in which one check gave no answer.
type gapBackend struct{ *rapitest.Backend }

func (gapBackend) DescribeSearch() finding.List {
	unchecked := remaining.DescribeUnchecked("an sshd", nil)
	reason := unchecked
	reason.Code = remaining.CodeNotSearched
	return finding.List{unchecked, reason}
}

// TestOpenAPIAllowsAnswersAboutFaults provokes members that the answers of a healthy cluster lack.
func TestOpenAPIAllowsAnswersAboutFaults(t *testing.T) {
	stopChanges := func(b *bench) {
		b.Fail(nil, (&stall.Report{Master: b.Self(), Voters: "the disks are full"}).Refuse(""))
	}
	skewClocks := func(b *bench) { b.Fail(nil, &stall.ClockError{Readings: "an hour ahead"}) }
	leaveGap := func(b *bench) {
		path := filepath.Join(b.t.TempDir(), "masterd.sock")
		rapitest.ServeUnix(b.t, path, rapi.New(gapBackend{b.Backend}, b.Now))
		b.dial(func(ctx context.Context) (net.Conn, error) { return paths.DialUnix(ctx, path) })
	}
	changePort := func(b *bench) {
		b.Do(state.KindHostKeysClaim, state.HostKeysClaim{
			Node: statetest.ID(1), Incarnation: 1, Issued: statetest.Epoch.Add(time.Hour), Keys: []cluster.SSHKey{statetest.SSHKey(1, "new")}, Port: 2222,
		})
	}

	check, err := openapitest.New()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		member, path string
		provoke      func(*bench)
	}{
		{"changes_stopped", "/2/status", stopChanges},
		{"clocks_differ", "/2/status", skewClocks},
		{"not_checked", "/2/status", leaveGap},
		{"not_searched", "/2/status", leaveGap},
		{"unaccepted", "/2/ssh-hosts", changePort},
	} {
		t.Run(c.member, func(t *testing.T) {
			b := newBench(t, 2)
			c.provoke(b)
			got := b.ask("GET", c.path, "") // ask validates the answer
			key := `"` + c.member + `":`
			if !strings.Contains(got.text, key) {
				t.Fatalf("got %s, want the member %s", got.text, c.member)
			}

			// The validation is strict: it refuses the same answer if the member has another name.
			r, err := http.NewRequest("GET", "http://masterd"+c.path, nil)
			if err != nil {
				t.Fatal(err)
			}
			err = check.Check(r, nil, got.status, got.header, []byte(strings.Replace(got.text, key, `"undescribed":`, 1)))
			if err == nil || !strings.Contains(err.Error(), "undescribed") {
				t.Errorf("with an undescribed member: got %v, want an error that names it", err)
			}
		})
	}
}
