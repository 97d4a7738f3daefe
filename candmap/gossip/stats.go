package gossip

import "sync/atomic"

// Stats holds the counters of a Gossip since it was created.
type Stats struct {
	Received   uint64 // messages received, in a packet or by push/pull
	News       uint64 // beacons that were verified, found to be new and passed on
	Duplicates uint64 // messages that were already known, so no signature was checked
	Old        uint64 // outdated beacons, from replays or from peers that are behind
	Malformed  uint64 // messages that are not a canonical beacon in a known format
	Unproven   uint64 // beacons without the signatures of a majority of the voters
	Unverified uint64 // unverifiable beacons and unknown members that may belong to a newer map
	Forked     uint64 // validly signed beacons that contradict this node's map, a sign of an attack
	NoMap      uint64 // beacons received while this node had no map to verify them with
	Dropped    uint64 // messages dropped because the receive queue was full
	TooLarge   uint64 // messages larger than MaxMessage

	Queued uint64 // announcements that this node began to spread

	// Refused counts the beacons that Announce rejected, for example because they were too large or
	// lacked signatures. Beacons for an outdated map are not counted.
	Refused uint64

	Strangers uint64 // members refused because the roster does not list them at their address
	Streams   uint64 // streams refused because too many were open or their message was invalid
	Packets   uint64 // packets refused for their size or form, or by the rate limit on suspicions
	Lines     uint64 // suppressed lines of memberlist's log
}

type counters struct {
	received, news, duplicates, old, malformed, unproven, unverified, forked, noMap, dropped, tooLarge atomic.Uint64

	queued, refused, strangers, streams, packets, lines atomic.Uint64
}

func (c *counters) stats() Stats {
	return Stats{
		Received:   c.received.Load(),
		News:       c.news.Load(),
		Duplicates: c.duplicates.Load(),
		Old:        c.old.Load(),
		Malformed:  c.malformed.Load(),
		Unproven:   c.unproven.Load(),
		Unverified: c.unverified.Load(),
		Forked:     c.forked.Load(),
		NoMap:      c.noMap.Load(),
		Dropped:    c.dropped.Load(),
		TooLarge:   c.tooLarge.Load(),
		Queued:     c.queued.Load(),
		Refused:    c.refused.Load(),
		Strangers:  c.strangers.Load(),
		Streams:    c.streams.Load(),
		Packets:    c.packets.Load(),
		Lines:      c.lines.Load(),
	}
}

// suspicious sums the counters that grow because of an attacker or a defect.
func (s Stats) suspicious() uint64 {
	return s.Malformed + s.Unproven + s.Forked + s.TooLarge + s.Strangers + s.Streams + s.Packets
}
