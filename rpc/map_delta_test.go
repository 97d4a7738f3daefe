package rpc

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

func TestExpandDelta(t *testing.T) {
	first := candmaptest.Map(1, 2, 3)
	base, next := candmaptest.Seal(first, 1, 2), candmaptest.Seal(candmaptest.Next(first), 1, 2)
	findMap := func(hash cluster.Digest) (candmap.Envelope, bool) { return base, hash == base.Hash() }
	transmit := func(delta *MapDelta) (d MapDelivery) {
		text, _ := json.Marshal(MapDelivery{Delta: delta})
		if err := readDelivery(bytes.NewReader(text), &d); err != nil {
			t.Fatal(err)
		}
		return d
	}
	d := transmit(MakeMapDelta(base, next))
	if err := d.ExpandDelta(TierMember, findMap); err != nil || !reflect.DeepEqual(d.Maps, []candmap.Envelope{next}) {
		t.Errorf("got %+v, %v", d.Maps, err)
	}
	broken := MakeMapDelta(base, next)
	broken.Envelope.Payload = []byte{0x80}
	for name, c := range map[string]struct {
		delta  *MapDelta
		caller Tier
		want   cluster.Code
	}{
		"unauthenticated": {MakeMapDelta(base, next), TierOpen, cluster.CodeNotFound},
		"unknown base":    {MakeMapDelta(next, base), TierMaster, cluster.CodeNotFound},
		"malformed":       {broken, TierMaster, cluster.CodeBadFormat},
	} {
		d := transmit(c.delta)
		if err := d.ExpandDelta(c.caller, findMap); cluster.CodeOf(err) != c.want || len(d.Maps) > 0 {
			t.Errorf("%s: %d maps, %v; want %s", name, len(d.Maps), err, c.want)
		}
	}
}
