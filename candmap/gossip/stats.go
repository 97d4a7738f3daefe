package gossip

import "sync/atomic"

// Stats counts what happened since New.
type Stats struct {
	Received   uint64 // messages, by packet or by push/pull
	News       uint64 // verified, newer than before, passed on
	Duplicates uint64 // already known; no signature was checked
	Old        uint64 // older than the newest beacon or the map: replays, or peers that are behind
	Malformed  uint64 // not a beacon in canonical form, or of an unknown format
	Unproven   uint64 // without the signatures of a majority of the voters
	Rumours    uint64 // of a newer map: signed by voters, or shown by members, that this node does not know
	Forked     uint64 // signed by a majority, but it contradicts the map held: an attack
	NoMap      uint64 // received while this node had no map to verify them with
	Dropped    uint64 // dropped from the full mailbox
	TooLarge   uint64 // larger than MaxMessage

	Queued  uint64 // announcements given to memberlist to spread
	Refused uint64 // announcements not queued: too large, or proving nothing

	Strangers uint64 // members refused: not in the roster, or at another address
	Streams   uint64 // streams refused: too many at once, or a message that the filter refuses
	Packets   uint64 // packets refused: not of a size or form that nodes send, or too many suspicions
	Lines     uint64 // suppressed lines of memberlist's log
}

type counters struct {
	received, news, duplicates, old, malformed, unproven, rumours, forked, noMap, dropped, tooLarge atomic.Uint64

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
		Rumours:    c.rumours.Load(),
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
