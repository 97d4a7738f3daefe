package onmaster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"

	"rolekey/cluster"
)

// maxVisits limits the logins of one search, whatever the nodes say.
const maxVisits = 80

// viaSearch finds the master from a workstation, with the person's own configuration of ssh. Each
// login starts here: no node logs in to another.
type viaSearch struct {
	*Link
	user       string                  // "": see ListAccounts
	given      []string                // the hosts that the person has named
	aliases    map[cluster.Name]string // the given hosts that have answered, by their names as nodes
	last       string                  // the latest master
	candidates []cluster.Name          // asked if the given hosts do not answer
}

var hostForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:([A-Za-z0-9_][A-Za-z0-9_.-]{0,63})@)?([A-Za-z0-9_:][A-Za-z0-9_.:-]{0,252})$`)
})

// NewVia returns a link that asks hosts for the master. via lists them as [USER@]HOST, with commas.
func NewVia(via string) (*Link, error) {
	v := &viaSearch{Link: newLink(), aliases: map[cluster.Name]string{}}
	for word := range strings.SplitSeq(via, ",") {
		m := hostForm().FindStringSubmatch(strings.TrimSpace(word))
		if m == nil {
			return nil, fmt.Errorf("%.80q: want [USER@]HOST; a port or a jump host belongs into ~/.ssh/config", word)
		}
		if len(v.given) > 0 && cmp.Or(m[1], root) != cmp.Or(v.user, root) {
			return nil, errors.New("all hosts must have the same user")
		}
		v.user = cmp.Or(v.user, m[1])
		v.given = append(v.given, m[2])
	}
	v.search = v.findMaster
	return v.Link, nil
}

// round is one search.
type round struct {
	visited []string
	passing []error  // of hosts that may answer later
	refusal error    // of the first host that will not
	witness greeting // of the last host that has reported a vacancy
}

// findMaster asks one host after the other, and follows what it says.
func (v *viaSearch) findMaster(ctx context.Context) (net.Conn, error) {
	var r round
	for _, host := range v.listHosts() {
		if conn, err := v.followNames(ctx, &r, host); conn != nil || err != nil {
			return conn, err
		}
	}
	switch {
	case r.refusal != nil && (v.cluster.IsZero() || len(r.passing) == 0):
		return nil, r.refusal
	case v.cluster.IsZero(): // no host has ever answered, so nothing tells of an election
		return nil, errors.Join(r.passing...)
	case len(v.candidates) > 0: // a candidate has had a majority, so the witness may only be cut off
		return nil, &waitError{unreached: r.passing}
	}
	return nil, &waitError{r.passing, r.witness}
}

// followNames visits a host, then the master that it names, and so on. The error is that of a named
// master which refuses the person.
func (v *viaSearch) followNames(ctx context.Context, r *round, host string) (net.Conn, error) {
	for named := false; host != "" && len(r.visited) < maxVisits && !slices.Contains(r.visited, host); named = true {
		r.visited = append(r.visited, host)
		g, conn, err := v.visitAccounts(ctx, host)
		switch {
		case isPassing(err):
			r.passing = append(r.passing, err)
			return nil, nil
		case err != nil && (named || host == v.last):
			return nil, err
		case err != nil:
			r.refusal = cmp.Or(r.refusal, err)
			return nil, nil
		}

		v.recordGreeting(host, g)
		if conn != nil {
			return conn, nil
		}

		if g.Vacancy != nil {
			r.witness = g
		}
		if _, err := netip.ParseAddr(host); err == nil && cluster.CheckAddr(g.Address) == nil && v.aliases[g.Master] == "" && !canResolve(ctx, g.Master) {
			v.aliases[g.Master] = g.Address.WithZone("").String()
		}
		host = v.findHost(g.Master)
	}

	return nil, nil
}

// visitAccounts visits a host with the first account that gives root there.
func (v *viaSearch) visitAccounts(ctx context.Context, host string) (greeting, net.Conn, error) {
	accounts := []string{v.user}
	if v.user == "" {
		accounts = ListAccounts(ctx, host, v.first.account)
	}

	var refusal *cluster.Error
	for _, account := range accounts {
		to := login{host, account, []string{"-l", account, "--", host}}
		g, conn, err := v.visit(ctx, to)
		if err == nil && v.first.host == "" {
			v.first = to
		}

		failed, mayTryNext := errors.AsType[accountError](err)
		switch {
		case err == nil, refusal == nil && !mayTryNext:
			return g, conn, err
		case refusal == nil:
			refusal = failed.cause
		default:
			refusal.Message += "\n" + err.Error()
		}
		if !mayTryNext {
			break
		}
	}

	return greeting{}, nil, refusal
}

func (v *viaSearch) recordGreeting(host string, g greeting) {
	if slices.Contains(v.given, host) {
		v.aliases[g.Name] = host
	}
	if len(g.Candidates) > 0 {
		v.candidates = g.Candidates
	}
	if g.InOffice {
		v.last = host
	}
}

// listHosts returns whom to ask, the most likely master first.
func (v *viaSearch) listHosts() []string {
	hosts := append([]string{v.last}, v.given...)
	for _, name := range v.candidates {
		hosts = append(hosts, v.findHost(name))
	}
	return hosts
}

// findHost returns the name by which ssh knows a node.
func (v *viaSearch) findHost(node cluster.Name) string { return cmp.Or(v.aliases[node], string(node)) }

// canResolve reports whether ssh finds a node by its name: through its configuration, or through the resolver.
func canResolve(ctx context.Context, node cluster.Name) bool {
	config := readSSHConfig(ctx, "--", string(node))
	if config["hostname"] != string(node) || config["proxyjump"] != "" || config["proxycommand"] != "" {
		return true
	}
	_, err := net.DefaultResolver.LookupHost(ctx, string(node))
	return err == nil
}
