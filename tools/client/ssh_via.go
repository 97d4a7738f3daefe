package client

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

// maxVisits is the maximum number of hosts to log in to during one search for the master. It ends the
// search even if each node points to yet another host.
const maxVisits = 80

// viaSearch finds the master from a workstation (--via), using the user's own ssh configuration. Every
// login is made from the workstation, never from one node to another.
type viaSearch struct {
	*Link
	user       string                  // the SSH user in --via; if empty, ListAccounts chooses
	given      []string                // the hosts listed in --via
	aliases    map[cluster.Name]string // node name -> host name or address to pass to ssh
	last       string                  // the host that was most recently found to be the master
	candidates []cluster.Name          // known candidates, tried after the --via hosts
}

var hostForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:([A-Za-z0-9_][A-Za-z0-9_.-]{0,63})@)?([A-Za-z0-9_:][A-Za-z0-9_.:-]{0,252})$`)
})

// NewVia returns a Link that finds the master by asking the given hosts. The parameter via is a
// comma-separated list of [USER@]HOST.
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
	v.mayPrompt = hasTerminal()
	return v.Link, nil
}

// round holds the state of one attempt to find the master.
type round struct {
	visited       []string
	temporaryErrs []error  // temporary errors, from hosts that may answer later
	refusal       error    // the first permanent error, such as a refused login
	witness       greeting // the latest answer that explains why there is no master
}

// findMaster makes one attempt to connect to the master. It tries each known host in turn, and follows
// the host's referral to the node that it considers the master.
func (v *viaSearch) findMaster(ctx context.Context) (net.Conn, error) {
	var r round
	for _, host := range v.listHosts() {
		if conn, err := v.followReferrals(ctx, &r, host); conn != nil || err != nil {
			return conn, err
		}
	}

	switch {
	case r.refusal != nil && (v.cluster.IsZero() || len(r.temporaryErrs) == 0):
		return nil, r.refusal
	case v.cluster.IsZero():
		// No host has ever answered, so there is no sign of an election that is worth waiting for.
		return nil, errors.Join(r.temporaryErrs...)
	case len(v.candidates) > 0:
		// Some candidate has been in contact with a majority. Leave out r.witness, since the node that
		// reports having no master may merely be cut off.
		return nil, &waitError{unreached: r.temporaryErrs}
	}
	return nil, &waitError{r.temporaryErrs, r.witness}
}

// followReferrals logs in to the given host and asks which node is the master. It repeats this with
// that node, and so on, until it has a connection to the master. It returns an error only if the login
// to a presumed master fails permanently. Other failures are recorded in r, and both results are then
// nil.
func (v *viaSearch) followReferrals(ctx context.Context, r *round, host string) (net.Conn, error) {
	for named := false; host != "" && len(r.visited) < maxVisits && !slices.Contains(r.visited, host); named = true {
		r.visited = append(r.visited, host)
		g, conn, err := v.visitAccounts(ctx, host)
		switch {
		case isTemporary(err):
			r.temporaryErrs = append(r.temporaryErrs, err)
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

// visitAccounts logs in to host as Link.visit does, trying the possible SSH accounts in turn until one
// gives root access.
func (v *viaSearch) visitAccounts(ctx context.Context, host string) (greeting, net.Conn, error) {
	accounts := []string{v.user}
	if v.user == "" {
		accounts = ListAccounts(ctx, host, v.first.account)
	}

	var refusal *cluster.Error
	for _, account := range accounts {
		to := login{host: host, account: account, route: []string{"-l", account, "--", host}, isPersonal: true, mayPrompt: v.mayPrompt}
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
	if g.IsMaster {
		v.last = host
	}
}

// listHosts returns the hosts to try in a search for the master, starting with the most likely one.
func (v *viaSearch) listHosts() []string {
	hosts := append([]string{v.last}, v.given...)
	for _, name := range v.candidates {
		hosts = append(hosts, v.findHost(name))
	}
	return hosts
}

// findHost returns the host name or address to pass to ssh in order to reach node.
func (v *viaSearch) findHost(node cluster.Name) string { return cmp.Or(v.aliases[node], string(node)) }

// canResolve reports whether ssh finds a node by its name: through its configuration, or through the resolver.
func canResolve(ctx context.Context, node cluster.Name) bool {
	config := readSSHConfig(ctx, "--", string(node))
	if config["hostname"] != string(node) || usesProxy(config) {
		return true
	}
	_, err := net.DefaultResolver.LookupHost(ctx, string(node))
	return err == nil
}
