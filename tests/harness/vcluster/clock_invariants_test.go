package vcluster

import (
	"bytes"
	"crypto/x509"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/rpc"
)

// keyFileRound is the longest time until noded looks at authorized_keys again.
const keyFileRound = 25 * time.Second

// clockSample is what a node held at one moment.
type clockSample struct {
	run    *life
	wall   time.Time
	view   rpc.LocalViewReply
	held   *candmap.Map
	signed time.Time                    // the later of the dates of its map and of its beacon
	expiry map[string]time.Time         // of the lines in authorized_keys, by the key's blob
	certs  map[string]*x509.Certificate // by kind; nil if it has none

	firstFresh *time.Duration // by the boot clock: when it was first seen fresh with this run and signed date
}

// takeSample returns false if noded does not answer.
func (h *clockHistory) takeSample(n *Node) (s clockSample, ok bool) {
	view, err := n.View()
	if err != nil {
		return s, false
	}
	view.Chain, view.Docs = nil, nil
	s = clockSample{run: n.run, wall: n.now(), view: view, expiry: h.readExpiries(n), certs: map[string]*x509.Certificate{}}
	s.held, err = candmap.DecodeMap(view.Map.Payload)
	h.must(err)
	s.signed = s.held.Issued
	if view.Beacon != nil {
		b, err := candmap.DecodeBeacon(view.Beacon.Payload)
		h.must(err)
		if b.At() == s.held.At() && b.Time.After(s.signed) {
			s.signed = b.Time
		}
	}
	for kind, path := range map[string]string{
		"server": n.at.ServerCert(), "identity": n.at.IdentityCert(), "candidate": n.at.CandidateCert(), "db": n.given("db", "cert.pem"),
	} {
		if list, err := certificates(path); err == nil && len(list) > 0 {
			s.certs[kind] = list[0]
		}
	}
	return s, true
}

func (h *clockHistory) readExpiries(n *Node) map[string]time.Time {
	text, err := os.ReadFile(n.AuthorizedKeys())
	h.must(err)
	ends := map[string]time.Time{}
	for {
		key, _, options, rest, err := ssh.ParseAuthorizedKey(text)
		if err != nil { // only comments are left
			return ends
		}
		_, value, _ := strings.Cut(strings.Join(options, ","), `expiry-time="`)
		value, _, _ = strings.Cut(value, `"`)
		ends[string(key.Marshal())], err = time.Parse("20060102150405Z", value)
		h.must(err)
		text = rest
	}
}

// findExpiry returns the zero time if the person has no line.
func (h *clockHistory) findExpiry(s clockSample, person string) time.Time {
	return s.expiry[string(h.keys[person].Blob)]
}

func (h *clockHistory) findNewestMap() *candmap.Map {
	return slices.MaxFunc(h.recorded, func(a, b clockSample) int { return a.held.At().Compare(b.held.At()) }).held
}

func (h *clockHistory) listCurrentVoters() []*Node { return h.listVotersOf(h.findNewestMap()) }

func (h *clockHistory) listVotersOf(m *candmap.Map) []*Node {
	return slices.DeleteFunc(slices.Clone(h.Nodes), func(n *Node) bool {
		e := entryOf(m, n.ID)
		return e == nil || !e.Voter
	})
}

// isRight reports whether a clock is so near to the true time that any two such clocks are within the allowance.
func (h *clockHistory) isRight(n *Node) bool { return n.ClockOffset().Abs() < h.allowance/2 }

// noteWrongClocks records which promises the episode has suspended.
func (h *clockHistory) noteWrongClocks() {
	for n, s := range h.latest {
		h.wasWrong[n] = h.wasWrong[n] || !h.isRight(n)
		voters := h.listVotersOf(s.held)
		all := len(voters)
		h.misled = h.misled || 2*len(slices.DeleteFunc(voters, h.isRight)) >= all
	}
}

// checkInvariants compares each node with its previous sample, and with the true time.
func (h *clockHistory) checkInvariants() {
	h.noteWrongClocks()
	for _, n := range h.Up() {
		s, ok := h.takeSample(n)
		if !ok {
			continue
		}
		before, ok := h.latest[n]
		if !ok {
			before = s
		}
		if s.run == before.run && s.signed.Equal(before.signed) {
			s.firstFresh = before.firstFresh
		}
		if s.view.Fresh && s.firstFresh == nil {
			s.firstFresh = new(n.clocks().Boot)
		}
		h.checkMapOrder(n, before, s)
		h.checkCertificates(n, before, s)
		h.checkAccess(n, before, s)
		if !h.misled {
			h.checkBounds(n, s)
		}
		h.record(n, s)
	}
}

func (h *clockHistory) record(n *Node, s clockSample) {
	h.latest[n] = s
	if !slices.ContainsFunc(h.recorded, func(r clockSample) bool { return r.held.At() == s.held.At() && r.signed.Equal(s.signed) }) {
		h.recorded = append(h.recorded, s)
	}
	if cert := s.certs["db"]; cert != nil && !slices.ContainsFunc(h.granted[n], cert.Equal) {
		h.granted[n] = append(h.granted[n], cert)
	}
}

func (h *clockHistory) checkMapOrder(n *Node, before, s clockSample) {
	if before.held.At().Newer(s.held.At()) {
		h.fail(ruleG3, "%s went back from map %s to %s", n.Short(), before.held.At(), s.held.At())
	}
	for _, r := range h.recorded {
		if r.held.At() == s.held.At() && !bytes.Equal(r.view.Map.Payload, s.view.Map.Payload) {
			h.fail(ruleG3, "%s holds a second map %s", n.Short(), s.held.At())
		}
	}
}

func (h *clockHistory) checkCertificates(n *Node, before, s clockSample) {
	if !bytes.Equal(before.view.CA, s.view.CA) {
		h.fail(rulePins, "%s has another CA", n.Short())
	}
	wrong := 0
	for _, was := range h.wasWrong {
		if was {
			wrong++
		}
	}
	for kind, cert := range s.certs {
		if cert.Equal(before.certs[kind]) {
			continue
		}
		if cert.NotAfter.Before(before.wall) && cert.NotAfter.Before(s.wall) {
			h.fail(rulePins, "%s installed a %s certificate that ended at %v; its clock shows %v", n.Short(), kind, cert.NotAfter, s.wall)
		}
		automatic, mostAreRight := kind == "server" && !h.renewalOrdered, 2*wrong <= len(h.Nodes)
		if automatic && mostAreRight && time.Since(cert.NotBefore) > day {
			h.fail(rulePins, "the certificate of %s was renewed with the date %v, which most clocks never showed", n.Short(), cert.NotBefore)
		}
	}
}

func (h *clockHistory) checkAccess(n *Node, before, s clockSample) {
	if !s.signed.After(h.guestUntil) || s.run != before.run {
		h.guestValid[n] = time.Now()
	}
	if at, ok := h.guestValid[n]; ok && time.Since(at) > keyFileRound+sampleEvery && h.findExpiry(s, "guest").After(s.wall) {
		h.fail(ruleLockout, "%s admits the guest after %v; its clock shows %v, the voters signed %v", n.Short(), h.guestUntil, s.wall, s.signed)
	}
	if h.wasWrong[n] {
		return
	}
	// A line is renewed when a tenth of its lease is over, and an episode takes less than an hour.
	end := h.findExpiry(s, "resident")
	if time.Until(end) < s.held.PeopleLease()/10*9-time.Hour {
		h.fail(ruleLockout, "the clock of %s is right, but it admits the resident only until %v", n.Short(), end)
	}
	stayedStale := !before.view.Fresh && !s.view.Fresh && s.signed.Equal(before.signed)
	if was := h.findExpiry(before, "resident"); stayedStale && end.After(was) {
		h.fail(ruleLockout, "%s is stale, but moved an expiry from %v to %v", n.Short(), was, end)
	}
}

// checkBounds holds while most voters are right, whatever the clock of the node shows.
func (h *clockHistory) checkBounds(n *Node, s clockSample) {
	margin := h.allowance + h.allowance/2 // from the clock of a voter that is right
	if ahead := max(time.Until(s.signed), time.Until(s.view.LastHeard)); ahead > margin {
		h.fail(ruleBounds, "%s holds a date that is %v ahead", n.Short(), ahead)
	}
	// A node that has lost count and whose wall clock is behind cannot know the age of a beacon.
	knowsAge := !h.lostCount[n] || n.ClockOffset() >= 0
	if age := time.Since(s.signed); s.view.Fresh && knowsAge && age > h.lease+margin {
		h.fail(ruleBounds, "%s is fresh by a date that is %v old", n.Short(), age)
	}
	if s.view.Fresh && n.clocks().Boot-*s.firstFresh > h.lease+h.allowance {
		h.fail(ruleBounds, "one date has kept %s fresh for %v", n.Short(), n.clocks().Boot-*s.firstFresh)
	}
	for blob, end := range s.expiry {
		lease := s.held.SSHLease()
		if slices.ContainsFunc(s.held.People, func(p candmap.Person) bool { return string(p.SSH[0].Blob) == blob }) {
			lease = s.held.PeopleLease()
		}
		// The saved date outlasts a restart, which the beacon does not.
		if over := end.Sub(s.view.LastHeard) - h.lease - lease; over > margin {
			h.fail(ruleBounds, "a key on %s expires %v too late", n.Short(), over)
		}
	}
}
