package rapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// exportAuthorizedKeys returns, in authorized_keys format, the administrators' SSH keys that give
// access to the node in the URL path. If the path contains no node, it returns the keys that give
// access to all nodes. Only the master serves this request, because only the master knows which people
// the nodes have blocked with "noded deny".
func (a *api) exportAuthorizedKeys(r *http.Request) (any, error) {
	if err := a.checkLeadership(r); err != nil {
		return nil, err
	}
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	m := s.HeadMap()
	nodes := s.SortedNodes()
	people := m.People
	concerns := func(*state.Admin) bool { return true }
	if ref, ok := mux.Vars(r)["node"]; ok {
		n := s.Find(ref)
		if n == nil {
			return nil, cluster.Errorf(cluster.CodeNotFound, "Node '%.64s' not known", ref).WithHint("gnt-node list shows all")
		}
		nodes = []*state.Node{n}
		people = m.ListPeopleOn(n.UUID)
		concerns = func(p *state.Admin) bool { return s.IsInScope(p, n) }
	}

	denied, err := indexDenials(a.b.AssessNodes(s), nodes)
	if err != nil {
		return nil, err
	}

	e := keyExport{listed: people, denied: denied, minRSABits: s.Params.LeastRSABits(), now: a.now()}
	e.out = wire.AuthorizedKeys{Lines: []string{}, LeftOut: []wire.OmittedKey{}}
	for i := range s.Admins {
		if p := &s.Admins[i]; concerns(p) {
			e.addPerson(p)
		}
	}
	return e.out, nil
}

// indexDenials finds the people whom any of the given nodes has blocked with "noded deny". It maps each
// person's name to one of the nodes that block the person.
func indexDenials(h *health.Assessment, nodes []*state.Node) (map[string]cluster.Name, error) {
	index := map[string]cluster.Name{}
	for _, n := range nodes {
		names := h.Contacts[n.UUID].Denied
		if names == "" {
			continue
		}

		for name := range strings.SplitSeq(names, ", ") {
			if candmap.CheckPersonName(name) != nil {
				// An invalid name means that the node's list of blocked people was truncated.
				return nil, cluster.Errorf(cluster.CodeConflict, "The master does not know all people whom %s denies", n.Name).
					WithHint("on %s, noded deny lists them", n.Name)
			}
			index[name] = n.Name
		}
	}
	return index, nil
}

// keyExport builds the response of exportAuthorizedKeys: the authorized_keys lines for the usable keys,
// and the reason why each other key was left out.
type keyExport struct {
	listed     []candmap.Person // the people whom the newest map admits to the nodes being exported
	denied     map[string]cluster.Name
	minRSABits int
	now        time.Time
	out        wire.AuthorizedKeys
}

func (e *keyExport) addPerson(a *state.Admin) {
	var p candmap.Person
	if i := slices.IndexFunc(e.listed, func(p candmap.Person) bool { return p.Name == a.Name }); i >= 0 {
		p = e.listed[i]
	}
	for _, k := range a.SSH {
		lines, reason := e.exportKey(a, p, k)
		e.out.Lines = append(e.out.Lines, lines...)
		if reason != "" {
			e.out.LeftOut = append(e.out.LeftOut, wire.OmittedKey{Name: a.Name, Fingerprint: k.Fingerprint(), Reason: reason})
		}
	}
}

// exportKey returns the authorized_keys lines for key k of administrator a, or else the reason why the
// key is left out. p is the administrator's entry in the map, or the zero value if there is none.
func (e *keyExport) exportKey(a *state.Admin, p candmap.Person, k cluster.SSHKey) (lines []string, reason string) {
	switch isListed := slices.ContainsFunc(p.SSH, k.Equal); {
	case a.Expired(e.now) || (!p.Until.IsZero() && !e.now.Before(p.Until)):
		return nil, "the access has expired"
	case p.Name == "" && a.Scope != nil:
		return nil, "it opens only the nodes of a scope"
	case !isListed:
		return nil, "it is suspended since a recovery, or may be used only from removed nodes"
	case e.denied[a.Name] != "":
		return nil, fmt.Sprintf("root on %s refuses it by noded deny", e.denied[a.Name])
	}

	lines, err := sshkeys.Person{Name: p.Name, From: p.From, Until: p.Until, Options: p.Options}.ExportKey(k, e.minRSABits)
	if err != nil {
		return nil, err.Error()
	}
	return lines, ""
}
