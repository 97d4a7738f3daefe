package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/auditsearch"
	"rolekey/pki"
)

func TestLargestAuditResultFitsItsReply(t *testing.T) {
	// json.Marshal would write each of these characters as six.
	event := json.RawMessage(`"` + strings.Repeat("<", auditsearch.MaxBytes/auditsearch.MaxLimit-2) + `"`)
	want := auditsearch.Result{
		Events: slices.Repeat([]json.RawMessage{event}, auditsearch.MaxLimit),
		Cut:    true,
		Gaps:   []auditsearch.Gap{{Kind: auditsearch.StartsLate, Daemon: "noded", Time: time.Unix(1, 0).UTC()}},
	}

	text, err := EncodeAuditResult(want)
	if err != nil || int64(len(text)) > MethodAuditSearch.MaxReply {
		t.Fatalf("got %d bytes and %v, want at most %d", len(text), err, MethodAuditSearch.MaxReply)
	}
	if got, err := DecodeAuditResult(text); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %d events, %+v and %v, want what was encoded", len(got.Events), got.Gaps, err)
	}
}

// A master of release 0.10.0 reads only "gaps", and exits with 3 for a kind that it does not know.
func TestAdvisoryGapsOfNewKindsAreKeptApart(t *testing.T) {
	gaps := []auditsearch.Gap{{Kind: auditsearch.Unwritable, Daemon: "noded"}, {Kind: auditsearch.LoginsUnseen, Daemon: "noded"}}
	text, err := EncodeAuditResult(auditsearch.Result{Gaps: gaps})
	if err != nil {
		t.Fatal(err)
	}

	var old auditsearch.Result
	if err := json.Unmarshal(text, &old); err != nil || !slices.Equal(old.Gaps, gaps[:1]) {
		t.Errorf("the previous release reads %+v (%v), want only the gap that is not advisory", old.Gaps, err)
	}
	if got, err := DecodeAuditResult(text); err != nil || !slices.Equal(got.Gaps, gaps) {
		t.Errorf("got %+v and %v, want both gaps", got.Gaps, err)
	}
}

func TestAuditAccessReply(t *testing.T) {
	want := auditsearch.Access{
		Node:    "node1",
		Holders: []auditsearch.Holder{{Kind: auditsearch.UnmanagedKey, Name: "a\nb", Keys: []string{"k"}, Details: audit.Values{"from": "x"}}},
		Gaps:    []auditsearch.Gap{{Kind: auditsearch.NoList, Daemon: "noded"}},
	}
	text, err := EncodeAuditAccess(want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := DecodeAuditAccess(text); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v and %v, want %+v", got, err, want)
	}

	for name, holders := range map[string]string{
		"no object":    "7\n",
		"many keys":    `{"keys":[""` + strings.Repeat(`,""`, smallBody) + "]}\n",
		"many holders": strings.Repeat("{}\n", auditsearch.MaxLimit+1),
	} {
		_, err := DecodeAuditAccess([]byte("{}\n" + holders))
		wantCode(t, name, err, cluster.CodeBadFormat)
	}
}

func TestReplyReaderIsLimited(t *testing.T) {
	t.Parallel()
	limit := MethodAuditAccess.MaxReply
	for size, want := range map[int64]cluster.Code{limit: "", limit + 1: cluster.CodeTooLarge} {
		w := newWorld(t)
		s := w.serve(4, map[string]Handler{MethodAuditAccess.Name: func(context.Context, *Request) (any, error) {
			return bytes.Repeat([]byte("x"), int(size)), nil
		}})
		c := w.client(pki.KindCandidate, 1, s, func(cfg *ClientConfig) { cfg.ReplyBuffer = 64 << 10 })

		var read int64
		err := c.Call(t.Context(), Target{Node: ct.NodeID(4)}, MethodAuditAccess, "", struct{}{}, ReplyReader(func(body io.Reader) (err error) {
			read, err = io.Copy(io.Discard, body)
			return err
		}))
		if cluster.CodeOf(err) != want || read != limit {
			t.Errorf("a reply of %d bytes: read %d with %v, want %d with the code %q", size, read, err, limit, want)
		}
	}
}
