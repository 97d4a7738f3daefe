package sshfiles

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"slices"

	"rolekey/cluster"
	"rolekey/rpc"
)

// The ranks of key lines, in the order in which a truncated reply lists them.
const (
	rankRevoked = iota // the request names the key as revoked
	rankValid          // the request names the key as valid
	rankListed         // a map of this node has listed the key
	rankOther
	ranks
)

// selection chooses the lines for a reply from any number of lines. It keeps at most rpc.MaxRootKeys lines
// of each rank in memory.
type selection struct {
	sought    *rpc.SoughtKeys // nil if the request names no keys
	wasListed func(cluster.SSHKey) bool

	total  int
	first  []rpc.RootKey // the first lines, in the order of the files
	byRank [ranks][]rpc.RootKey
	counts [ranks]int
	digest hash.Hash // covers the keys of all lines, so that a change in an omitted line is noticed
}

func (f *Files) newSelection(sought *rpc.SoughtKeys) *selection {
	return &selection{sought: sought, wasListed: f.history().HasKey, digest: sha256.New()}
}

func (s *selection) addLine(l rpc.RootKey) {
	s.total++
	if s.total <= rpc.MaxRootKeys {
		s.first = append(s.first, l)
	}

	rank := s.rankKey(l.Key)
	s.counts[rank]++
	if s.counts[rank] <= rpc.MaxRootKeys {
		s.byRank[rank] = append(s.byRank[rank], l)
	}

	if !l.Refuses {
		s.digest.Write(l.Key.Blob)
	}
}

func (s *selection) rankKey(k cluster.SSHKey) int {
	if s.sought != nil {
		switch fingerprint := k.Fingerprint(); {
		case s.sought.HasRevoked(fingerprint):
			return rankRevoked
		case s.sought.HasValid(fingerprint):
			return rankValid
		}
	}
	if s.wasListed(k) {
		return rankListed
	}
	return rankOther
}

// fillReply puts the chosen lines into out, and states there what is left out. Leaving lines out is a
// problem unless the request has named the revoked keys, and all of their lines are listed.
func (s *selection) fillReply(out *rpc.RootKeysReply) {
	if s.total <= rpc.MaxRootKeys {
		out.Keys = s.first
		return
	}

	out.Keys = slices.Concat(s.byRank[:]...)[:rpc.MaxRootKeys]
	out.Truncated = true
	if s.sought == nil {
		out.Problems = append(out.Problems, fmt.Sprintf("there are %d keys, of which the first %d are listed", s.total, rpc.MaxRootKeys))
		return
	}

	revoked, valid := s.counts[rankRevoked], s.counts[rankValid]
	out.Omitted = s.total - rpc.MaxRootKeys
	out.LacksValid = valid > 0 && revoked+valid > rpc.MaxRootKeys
	if revoked > rpc.MaxRootKeys {
		out.Problems = append(out.Problems,
			fmt.Sprintf("%d lines have revoked keys, of which %d are listed; delete those to see the others", revoked, rpc.MaxRootKeys))
	}
}
