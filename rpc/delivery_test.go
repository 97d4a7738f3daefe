package rpc

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/pki"
	"rolekey/tests/harness/suite"
)

func TestDeliveryReadsBack(t *testing.T) {
	env := ct.Seal(ct.Map(1, 2, 3), 1, 2, 3)
	for _, d := range []MapDelivery{
		{}, {Maps: []candmap.Envelope{env, env}}, {Docs: [][]byte{[]byte("one"), []byte("two")}}, {Maps: []candmap.Envelope{env}, Docs: [][]byte{{1}}},
	} {
		text, err := json.Marshal(d)
		if err != nil {
			t.Fatal(err)
		}
		var got MapDelivery
		if err := readDelivery(strings.NewReader(string(text)), &got); err != nil || !reflect.DeepEqual(got, d) {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	for text, want := range map[string]cluster.Code{
		`{}`: "", ` { "docs" : null } `: "", `{"docs":[null]}`: "",
		``: cluster.CodeBadFormat, `[]`: cluster.CodeBadFormat, `{"maps":{}}`: cluster.CodeBadFormat, `{"maps":[`: cluster.CodeBadFormat,
		`{"maps":[1]}`: cluster.CodeBadFormat, `{"maps":[{"x":1}]}`: cluster.CodeBadFormat, `{"docs":["%"]}`: cluster.CodeBadFormat,
		`{"x":1}`: cluster.CodeBadFormat, `{}{}`: cluster.CodeBadFormat, `null`: cluster.CodeBadFormat,
	} {
		if err := readDelivery(strings.NewReader(text), new(MapDelivery)); cluster.CodeOf(err) != want {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestPullReadsBack(t *testing.T) {
	env := ct.Seal(ct.Map(1, 2, 3), 1, 2, 3)
	for _, p := range []MapPull{{}, {Maps: []candmap.Envelope{}}, {Maps: []candmap.Envelope{env, env}}, {Maps: []candmap.Envelope{env}, Beacon: &env, Stale: true}} {
		text, err := json.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		var b bytes.Buffer
		if err := writePull(&b, &p); err != nil || b.String() != string(text) {
			t.Errorf("written %s, want %s: %v", b.String(), text, err)
		}
		newer := `{"more":[{}],` + string(text[1:])
		var got MapPull
		if err := readPull(strings.NewReader(newer), &got); err != nil || len(got.Maps)+len(p.Maps) > 0 && !reflect.DeepEqual(got, p) {
			t.Errorf("%s: %+v, %v", newer, got, err)
		}
	}
}

// endless returns start, followed by again as often as a stranger may send it.
func endless(start, again string) io.Reader {
	n := int(DefaultLimits.LargeBody)
	return io.MultiReader(strings.NewReader(start), strings.NewReader(strings.Repeat(again, n/len(again))))
}

// TestDeliveryNeedsLittleMemory: reading a delivery takes little more memory than
// its content, whatever it is.
func TestDeliveryNeedsLittleMemory(t *testing.T) {
	doc := `"` + base64.StdEncoding.EncodeToString(make([]byte, 1<<20)) + `",`
	for name, body := range map[string]io.Reader{
		"nothing":              endless("", " "),
		"empty maps":           endless(`{"maps":[`, `{},`),
		"empty signatures":     endless(`{"maps":[{"signatures":[`, `null,`),
		"an endless signature": endless(`{"maps":[{"signatures":[{"sig":[`, `0,`),
		"empty documents":      endless(`{"docs":[`, `"",`),
		"an endless document":  endless(`{"docs":["`, "A"),
		"an endless name":      endless(`{"`, "A"),
		"large documents":      endless(`{"docs":[`, doc),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := readDelivery(body, new(MapDelivery))
		runtime.ReadMemStats(&after)
		if grown := after.TotalAlloc - before.TotalAlloc; grown > 10<<20 || err == nil {
			t.Errorf("%s: %d KiB, %v", name, grown>>10, err)
		}
	}
}

// TestLargeBodiesTakeTurns: a stranger can send one large body at a time, and
// cannot keep others from theirs.
func TestLargeBodiesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := newBodyQueue()
		peer := func(n byte) slotKey { return slotKey{TierOpen, [16]byte{n}} }
		end, err := turns.acquireReadLock(t.Context(), peer(1))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := turns.acquireReadLock(t.Context(), peer(1)); !errors.Is(err, errManyCalls) {
			t.Errorf("a second one of the same peer: %v", err)
		}
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := turns.acquireReadLock(short, peer(2)); !errors.Is(err, errManyCalls) {
			t.Errorf("another one, without patience: %v", err)
		}
		time.AfterFunc(largeTime, end)
		next, err := turns.acquireReadLock(t.Context(), peer(2))
		if err != nil {
			t.Fatal(err)
		}
		next()
		next()
		if len(turns.here) != 0 || len(turns.readLock) != 0 {
			t.Errorf("left over: %+v", turns)
		}
	})
}

// TestSlowLargeBodyEndsItsTurn: a peer that has its turn and sends nothing is cut
// off long before the time limit of a body.
func TestSlowLargeBodyEndsItsTurn(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := newWorld(t)
	srv := w.serve(4, map[string]Handler{"map-put": func(_ context.Context, q *Request) (any, error) { return nil, q.Decode(new(MapDelivery)) }})
	c := w.client(pki.KindIdentity, 5, srv)
	body, slow := io.Pipe()
	defer slow.Close()
	go func() { _, _ = fmt.Fprint(slow, strings.Repeat(" ", 2*freeBody)) }()
	began := time.Now()
	if err := c.Call(t.Context(), Target{Node: ct.NodeID(4)}, MethodMapPut, "", body, nil); err == nil || time.Since(began) >= DefaultLimits.Body {
		t.Errorf("after %s: %v", time.Since(began), err)
	}
}
