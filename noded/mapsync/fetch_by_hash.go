package mapsync

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// Limits for searching other nodes for a map by its hash.
const (
	searchAtOnce = 16               // maximum number of nodes queried concurrently
	searchOthers = 64               // maximum number of nodes queried besides the candidates
	searchRound  = 30 * time.Second // timeout for querying the candidates, and again for the others
	searchPages  = 64               // maximum number of pages of maps read from one node
	searchListed = 8                // maximum number of nodes listed in an error message
)

// mapSearch searches other nodes for the map with a given hash. It finds and authenticates those nodes
// with the map and roster in the field "known". That map may be outdated, so the search is not limited
// to the map's candidates. Every node serves its maps to the other members.
type mapSearch struct {
	hash       cluster.Digest
	known      *candmap.View
	newest     cluster.Version // the newest version that this node ever held; an older map is refused
	self       cluster.NodeID
	client     Client
	rosterLock chan struct{} // a lock that serializes roster downloads, since all nodes have the same roster
}

// foundMap is the result of a mapSearch: the map, all documents of its roster, and the sender's newest
// beacon.
type foundMap struct {
	env    candmap.Envelope
	docs   [][]byte
	beacon *candmap.Envelope
	from   cluster.Name
}

// answer is the result of querying one node during a mapSearch.
type answer struct {
	from    cluster.Name
	find    *foundMap
	offered bool            // true if the node has the wanted map
	newest  cluster.Version // the newest version that the node offers
	err     error
}

func (q *mapSearch) fetchByHash(ctx context.Context) (*foundMap, error) {
	candidates, others := q.listNodes()
	var answers []answer
	for _, nodes := range [][]candmap.RosterNode{candidates, others} {
		got, failed := q.askNodes(ctx, nodes)
		if got != nil {
			return got, nil
		}
		answers = append(answers, failed...)
	}

	if err := context.Cause(ctx); err != nil {
		return nil, fmt.Errorf("ask for map: %w", err)
	}
	return nil, q.explainFailure(answers)
}

// listNodes returns the nodes to query: those that the known map or roster lists as candidates, and up
// to searchOthers other nodes.
func (q *mapSearch) listNodes() (candidates, others []candmap.RosterNode) {
	for _, n := range q.known.Roster.Nodes() {
		switch {
		case n.UUID == q.self:
		case n.Flags.MasterCandidate || q.known.Map.Candidate(n.UUID) != nil:
			candidates = append(candidates, n)
		case len(others) < searchOthers:
			others = append(others, n)
		}
	}
	return candidates, others
}

// askNodes asks nodes in parallel until one has provided the map and its roster.
func (q *mapSearch) askNodes(ctx context.Context, nodes []candmap.RosterNode) (*foundMap, []answer) {
	ctx, cancel := context.WithTimeout(ctx, searchRound)
	defer cancel()

	answers := task.Map(nodes, searchAtOnce, func(n candmap.RosterNode) answer {
		a := q.askOne(ctx, n)
		if a.find != nil {
			cancel()
		}
		return a
	})

	for _, a := range answers {
		if a.find != nil {
			return a.find, nil
		}
	}
	return nil, answers
}

// askOne searches the node n for the wanted map, first among the maps newer than q.known, and then
// among all its maps. The second pass allows a precise error if the hash belongs to an older map.
func (q *mapSearch) askOne(ctx context.Context, n candmap.RosterNode) answer {
	a := answer{from: n.Name}
	for _, since := range []cluster.Version{q.known.At(), {}} {
		q.searchNode(ctx, n.UUID, since, &a)
		if a.err != nil || a.offered {
			break
		}
	}
	return a
}

// searchNode pages through a node's maps after the given version, looking for the wanted hash, and
// stores the outcome in the given answer.
func (q *mapSearch) searchNode(ctx context.Context, node cluster.NodeID, since cluster.Version, a *answer) {
	for range searchPages {
		var got rpc.MapPull
		if a.err = q.client.Call(ctx, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodMapGet, since.String(), nil, &got); a.err != nil {
			return
		}

		for _, env := range got.Maps {
			a.offered = env.Hash() == q.hash
			if a.offered {
				a.find, a.err = q.verifyMap(ctx, node, env)
				if a.find != nil {
					a.find.beacon, a.find.from = got.Beacon, a.from
				}
				return
			}
		}

		last := lastVersion(got.Maps)
		if !last.Newer(since) {
			return
		}
		since, a.newest = last, last
	}
}

// lastVersion returns the version of the last map in the list, for use as a paging cursor. It returns
// zero if the list is empty, or if the last map is malformed or not signed by its own voters. Passing
// this check does not make the map trusted.
func lastVersion(maps []candmap.Envelope) cluster.Version {
	if len(maps) == 0 {
		return cluster.Version{}
	}
	last := maps[len(maps)-1]
	v, err := candmap.Genesis(last, last.Hash())
	if err != nil {
		return cluster.Version{}
	}
	return v.At()
}

// verifyMap verifies the map and fetches its roster. Without the roster the map would be
// useless, because this node could not authenticate the nodes in it.
func (q *mapSearch) verifyMap(ctx context.Context, node cluster.NodeID, env candmap.Envelope) (*foundMap, error) {
	v, err := candmap.Genesis(env, q.hash)
	switch {
	case err != nil:
		return nil, err
	case v.Cluster != q.known.Map.Cluster:
		return nil, cluster.Errorf(cluster.CodeConflict, "the map with that hash is of another cluster, %s", v.Cluster)
	case q.newest.Newer(v.At()):
		return nil, tooOld(v.At(), q.newest)
	}

	select {
	case q.rosterLock <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-q.rosterLock }()

	docs, err := q.fetchRoster(ctx, node, v.Roster)
	if err != nil {
		return nil, fmt.Errorf("fetch roster: %w", err)
	}
	return &foundMap{env: env, docs: docs}, nil
}

// fetchRoster returns all documents of a roster. The given digest identifies the roster's index
// document. Documents are taken from q.known where possible, and otherwise fetched from the given node.
func (q *mapSearch) fetchRoster(ctx context.Context, node cluster.NodeID, want cluster.Digest) ([][]byte, error) {
	var docs [][]byte
	get := func(d cluster.Digest) error {
		doc := q.known.Roster.Docs()[d]
		if doc == nil {
			if err := q.client.Call(ctx, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodRosterGet, d.String(), nil, &doc); err != nil {
				return err
			}
		}
		if cluster.DigestOf(doc) != d {
			return cluster.Errorf(cluster.CodeBadFormat, "roster document %s has another hash", d.Short())
		}

		docs = append(docs, doc)
		return nil
	}

	if err := get(want); err != nil {
		return nil, err
	}
	index, err := candmap.ParseRosterIndex(docs[0], want)
	if err != nil {
		return nil, err
	}

	for _, d := range index.Missing(func(cluster.Digest) bool { return false }) {
		if err := get(d); err != nil {
			return nil, err
		}
	}

	return docs, nil
}

// explainFailure builds an error from answers that explains why the map was not found. It mentions the
// newest version that other nodes offer, but not its hash, so that the user gets the hash from the
// master instead of copying an unverified one from the message.
func (q *mapSearch) explainFailure(answers []answer) error {
	var told, strange, refusing, silent []string
	var newest cluster.Version
	answered := 0
	for _, a := range answers {
		switch code := cluster.CodeOf(a.err); {
		case a.err == nil:
			answered++
			if a.newest.Newer(newest) {
				newest = a.newest
			}
			continue
		case a.offered && code != cluster.CodeUnavailable && code != cluster.CodeNotFound:
			return a.err // the map was found but is unacceptable
		case code == cluster.CodeIdentityMismatch:
			strange = append(strange, string(a.from))
		case code == cluster.CodeNotInRoster || code == cluster.CodeNoCertificate:
			refusing = append(refusing, string(a.from))
		default:
			silent = append(silent, string(a.from))
		}
		told = append(told, describeFailure(a))
	}

	all := joinTexts(told)
	switch {
	case len(answers) == 0:
		return cluster.Errorf(cluster.CodeUnavailable, "this node knows no other node to ask").WithHint(rejoinHint)
	case slices.ContainsFunc(answers, func(a answer) bool { return a.offered }):
		return cluster.Errorf(cluster.CodeUnavailable, "the map was found, but not its roster: %s", all).
			WithHint("run the command again")
	case answered > 0:
		return q.nobodyOffers(answered, newest, all)
	case len(strange) > 0:
		return cluster.Errorf(cluster.CodeIdentityMismatch,
			"no node could be asked: %s answer with keys that this node's roster does not list, "+
				"perhaps because their certificates were renewed in the meantime: %s", joinTexts(strange), all).
			WithHint(freshHashHint + rejoinHint)
	case len(refusing) > 0:
		return cluster.Errorf(cluster.CodeNotInRoster, "no node could be asked: %s no longer know this node: %s", joinTexts(refusing), all).WithHint(rejoinHint)
	default:
		return cluster.Errorf(cluster.CodeUnavailable, "none of the %d nodes that this node knows could be reached: %s", len(silent), all).
			WithHint(freshHashHint + "check the network and the firewall; if they have other addresses now, " + rejoinHint)
	}
}

func (q *mapSearch) nobodyOffers(answered int, newest cluster.Version, trouble string) error {
	text := fmt.Sprintf("%d nodes answered, and none offers a map with hash %s", answered, q.hash)
	if !newest.IsZero() {
		text += fmt.Sprintf("; the newest that they offer is version %s", newest)
	}
	if trouble != "" {
		text += "; others could not be asked: " + trouble
	}
	return cluster.Errorf(cluster.CodeNotFound, "%s", text).
		WithHint("copy the hash from gnt-cluster map on the master again: it changes with every new map")
}

func describeFailure(a answer) string {
	text := a.err.Error()
	if !strings.HasPrefix(text, string(a.from)) {
		text = string(a.from) + ": " + text
	}
	return text
}

// joinTexts joins the first searchListed texts, and appends "and N more" for the rest.
func joinTexts(texts []string) string {
	return safetext.JoinWithCount(texts, searchListed, "; ", " and %d more")
}
