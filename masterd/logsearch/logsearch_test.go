package logsearch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/auditsearch"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

var (
	day   = time.Date(2020, 3, 1, 0, 0, 0, 0, time.UTC)
	query = auditsearch.Query{Since: day, Until: day.AddDate(0, 0, 1), Limit: 1000}
)

// event is a valid line that claims to come from another node.
const event = `{"time":"2020-03-01T12:00:00Z","node":"other","daemon":"noded","act":"ssh_login","outcome":"ok"}` + "\n"

// lab is a cluster whose nodes are numbered from 0.
type lab struct {
	state   *state.State
	nodes   []*state.Node
	numbers map[cluster.NodeID]int
	check   func(node int) error // nil means that all nodes pass
	reply   func(ctx context.Context, node int) (io.Reader, error)
}

func newLab(size int, reply func(ctx context.Context, node int) (io.Reader, error)) *lab {
	l := &lab{state: state.New(), numbers: map[cluster.NodeID]int{}, reply: reply}
	for i := range size {
		n := &state.Node{}
		n.UUID = cluster.NewUUID()
		n.Name = cluster.Name(fmt.Sprintf("node%04d", i))
		l.nodes = append(l.nodes, n)
		l.state.Nodes[n.UUID] = n
		l.numbers[n.UUID] = i
	}
	return l
}

func (l *lab) CheckNode(_ context.Context, node cluster.NodeID) error {
	if l.check == nil {
		return nil
	}
	return l.check(l.numbers[node])
}

func (l *lab) CallApart(ctx context.Context, node cluster.NodeID, _ rpc.Method, _ any, read rpc.ReplyReader) error {
	body, err := l.reply(ctx, l.numbers[node])
	if err != nil {
		return err
	}
	return read(body)
}

func (l *lab) search(t *testing.T) wire.AuditEvents {
	t.Helper()
	got, err := New().SearchEvents(t.Context(), l, l.state, l.nodes, query)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func replyWithEvent(context.Context, int) (io.Reader, error) {
	return strings.NewReader("{}\n" + event), nil
}

// readerFunc is an io.Reader.
type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func listMissing(l finding.List) []string {
	return l.SelectCode(finding.AuditNotAsked).ListNames(finding.KindNode)
}

func TestFailedNodeIsNamedAndOthersAnswer(t *testing.T) {
	for name, x := range map[string]struct {
		reply string
		err   error
		want  string // a part of the finding's text
	}{
		"unknown call": {err: cluster.Errorf(cluster.CodeNotFound, "no such call"), want: "no usable answer"},
		"too old":      {err: cluster.Errorf(cluster.CodeTooOld, "too old"), want: "release"},
		"busy":         {err: cluster.Errorf(cluster.CodeBusy, "busy"), want: "busy"},
		"long error":   {err: errors.New(strings.Repeat("x", 60000)), want: "no usable answer"},
		"empty":        {reply: "", want: "no usable answer"},
		"no JSON":      {reply: "<html>\n", want: "no usable answer"},
		"cut off":      {reply: "{}\n" + event + event[:20], want: "no usable answer"},
		"many events":  {reply: "{}\n" + strings.Repeat("0\n", auditsearch.MaxLimit+1), want: "no usable answer"},
		"many gaps":    {reply: `{"gaps":[{}` + strings.Repeat(",{}", 1<<20) + "]}\n", want: "no usable answer"},
	} {
		got := newLab(2, func(ctx context.Context, node int) (io.Reader, error) {
			if node == 0 {
				return strings.NewReader(x.reply), x.err
			}
			return replyWithEvent(ctx, node)
		}).search(t)

		if len(got.Events) != 1 || !strings.Contains(string(got.Events[0]), `"node":"node0001"`) {
			t.Errorf("%s: got %s, want one event of node0001", name, got.Events)
		}
		if len(got.Findings) != 1 || !slices.Equal(listMissing(got.Findings), []string{"node0000"}) {
			t.Fatalf("%s: got %+v, want one finding about node0000", name, got.Findings)
		}
		if f := got.Findings[0]; f.Advisory || !strings.Contains(f.Text, x.want) || len(f.Subjects[0].Detail) > 2*maxReason {
			t.Errorf("%s: got %.500v, want a short finding with %q that is not advisory", name, f, x.want)
		}
	}
}

func TestCallsAndRepliesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls, readers atomic.Int32
		got := newLab(3*maxCalls, func(ctx context.Context, node int) (io.Reader, error) {
			if n := calls.Add(1); n > maxCalls {
				t.Errorf("got %d calls at a time, want at most %d", n, maxCalls)
			}
			body, _ := replyWithEvent(ctx, node)

			return io.MultiReader(body, readerFunc(func([]byte) (int, error) {
				if readers.Add(1) > 1 {
					t.Error("two replies are read at a time")
				}
				time.Sleep(time.Second)
				readers.Add(-1)
				calls.Add(-1)
				return 0, io.EOF
			})), nil
		}).search(t)

		if len(got.Events) != 3*maxCalls || len(got.Findings) > 0 {
			t.Errorf("got %d events and %+v, want one event of each node", len(got.Events), got.Findings)
		}
	})
}

func TestDeadNodesTimeOutTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, timeout = 1000, 5 * time.Second
		l := newLab(size, replyWithEvent)
		l.check = func(node int) error {
			if node == size-1 {
				return nil
			}
			time.Sleep(timeout)
			return context.DeadlineExceeded
		}

		start := time.Now()
		got := l.search(t)
		if took, missing := time.Since(start), len(listMissing(got.Findings)); took != timeout || missing != size-1 || len(got.Events) != 1 {
			t.Errorf("got %d events and %d missing nodes after %s, want 1 and %d after %s", len(got.Events), missing, took, size-1, timeout)
		}
	})
}

func TestUnfinishedReplyFailsOnlyItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := newLab(2, func(ctx context.Context, node int) (io.Reader, error) {
			if node == 1 {
				time.Sleep(time.Second)
				return replyWithEvent(ctx, node)
			}
			return readerFunc(func([]byte) (int, error) {
				<-ctx.Done()
				return 0, ctx.Err()
			}), nil
		}).search(t)

		if len(got.Events) != 1 || !slices.Equal(listMissing(got.Findings), []string{"node0000"}) {
			t.Errorf("got %s and %+v, want only the event of node0001", got.Events, got.Findings)
		}
	})
}

func TestNextSearchWaitsUntilTheAnswerIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := New(), newLab(1, replyWithEvent)
		request, sent := context.WithCancel(t.Context())
		defer sent()
		if _, err := s.SearchEvents(request, l, l.state, l.nodes, query); err != nil {
			t.Fatal(err)
		}

		if _, err := s.ListAccess(t.Context(), l, l.state, l.nodes, day); cluster.CodeOf(err) != cluster.CodeBusy {
			t.Errorf("before the answer was sent: got %v, want busy", err)
		}
		sent()
		if _, err := s.SearchEvents(t.Context(), l, l.state, l.nodes, query); err != nil {
			t.Errorf("after the answer was sent: got %v, want no error", err)
		}
	})
}

func TestCanceledSearchEndsItsCallsAndFails(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	l := newLab(2*maxCalls, func(call context.Context, _ int) (io.Reader, error) {
		cancel()
		<-call.Done()
		return nil, call.Err()
	})

	if _, err := New().SearchEvents(ctx, l, l.state, l.nodes, query); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}

func TestAccessOfAllNodesIsLimited(t *testing.T) {
	reply := `{"node":"other"}` + "\n"
	for i := range 100 {
		reply += fmt.Sprintf(`{"kind":"person","name":"p%d","keys":["%s"]}`+"\n", i, strings.Repeat("k", 3000))
	}
	l := newLab(20, func(context.Context, int) (io.Reader, error) { return strings.NewReader(reply), nil })

	got, err := New().ListAccess(t.Context(), l, l.state, l.nodes, day)
	if err != nil || len(got.Nodes) == 0 || len(got.Nodes)*len(reply) > maxAccess {
		t.Fatalf("got %v and %d nodes of %d bytes, want up to %d bytes", err, len(got.Nodes), len(reply), maxAccess)
	}

	names := listMissing(got.Findings)
	for _, a := range got.Nodes {
		names = append(names, string(a.Node))
	}
	slices.Sort(names)
	if !slices.EqualFunc(names, l.nodes, func(name string, n *state.Node) bool { return name == string(n.Name) }) {
		t.Errorf("got %v, want each node either in the answer or in a finding", names)
	}
}
