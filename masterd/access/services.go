package access

import (
	"cmp"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Services holds what a node has reported about the certificate revocation lists and secrets that its
// services have loaded. The zero value means that the node has not reported. The information serves as
// confirmation only while the digests Trust and List match the current state.
type Services struct {
	Trust   cluster.Digest // digest of the CA certificates and revocation lists that the node has applied
	List    cluster.Digest // digest of the list of grants that the master asked about
	Follows bool           // whether the node has applied that list of grants

	// Numbers maps each service CA to the number of its revocation list on the node. It is nil if the
	// node lacked the newest lists when it reported.
	Numbers map[string]uint64

	CRLs    map[string]restarts.Loading // whether each grant's service has loaded its revocation lists
	Secrets map[string]restarts.Loading // whether each unit has loaded its secrets

	// Issues holds the batch number of the certificate that each grant's service is confirmed to use. It
	// has only the grants with narrowed certificates.
	Issues map[string]uint64

	// IsSilent is true if the master's last call to the node has failed. The other fields then describe
	// an earlier report, if any.
	IsSilent bool
}

// NewServices summarizes r, the report of node id about its grants in the state st. refuted lists the
// grants whose last TLS handshake showed outdated files.
func NewServices(st *state.State, id cluster.NodeID, r *rpc.GrantsReport, refuted []string, now time.Time) Services {
	list := st.GrantsOf(id)
	seen := restarts.NodeServices{List: list, Report: r, Refuted: refuted}
	s := Services{
		Trust:   r.Trust,
		List:    list.Digest(),
		Follows: r.List == list.Digest(),
		CRLs:    map[string]restarts.Loading{},
		Secrets: map[string]restarts.Loading{},
		Issues:  findIssuesInUse(st, id, r),
	}

	hasLists := st.Grants != nil && r.Trust == st.Roster().Settings().Grants
	if hasLists {
		s.Numbers = map[string]uint64{}
		for _, authority := range st.Grants.Authorities {
			s.Numbers[authority.Name] = authority.Number
		}
	}

	for _, unit := range restarts.ListUnits(list, r) {
		s.Secrets[unit] = seen.JudgeSecrets(unit)
	}
	for _, i := range list.Items {
		if i.Authority() != "" {
			s.CRLs[i.Name] = seen.JudgeRevocations(i, hasLists, now)
		}
	}
	return s
}

// areServicesKnown reports whether the last report about the services on node id refers to the current
// grants and revocation lists.
func (a *assessment) areServicesKnown(id cluster.NodeID) bool {
	heard := a.Nodes[id].Services
	return heard.Trust == a.State.Roster().Settings().Grants && heard.List == a.State.GrantsOf(id).Digest()
}

// crlReader is a service that must load the revocation list of a CA which has revoked certificates.
type crlReader struct {
	node      *state.Node
	item      *grants.Item
	authority *state.GrantAuthority
	end       time.Time // when the CA's last revoked certificate expires
}

// listCRLReaders returns the services whose CA has revoked but unexpired certificates. A grant's second
// CA (also_trust) needs no reader, because the state copies its revocations to the first. Grants with
// neither a unit nor a check are omitted, because their services cannot be observed.
func (a *assessment) listCRLReaders() (readers []crlReader) {
	ends := a.findRevokedExpiries()
	if len(ends) == 0 {
		return nil
	}

	for id, n := range a.State.Nodes {
		for _, i := range a.State.GrantsOf(id).Items {
			end, hasRevoked := ends[i.Authority()]
			isObserved := i.Unit() != "" || i.Check != ""
			if hasRevoked && isObserved {
				readers = append(readers, crlReader{n, i, a.State.Grants.Authority(i.Authority()), end})
			}
		}
	}
	return readers
}

// judgeCRLReader returns how far service c has got in loading the newest revocation list.
//
// Without a current report, a unit that needs a restart is assumed to lack the list, because a
// revocation restarts nothing. A unit that is reloaded normally has the list a moment later, so it is
// assumed to lack the list only if its node does not answer.
func (a *assessment) judgeCRLReader(c crlReader) restarts.Loading {
	heard := a.Nodes[c.node.UUID].Services
	loading := heard.CRLs[c.item.Name]
	if c.item.Restart != "" && !a.areServicesKnown(c.node.UUID) {
		return restarts.LoadingUndelivered
	}

	isConfirmed := loading == restarts.LoadingDone && heard.Numbers[c.authority.Name] == c.authority.Number
	if c.item.Reload != "" && heard.IsSilent && !isConfirmed && c.mayPredateRevocation() {
		return max(loading, restarts.LoadingUndelivered)
	}
	return loading
}

// mayPredateRevocation reports whether the service's node may have received its files before the CA's
// last revocation. A node that has joined since then never had an older list.
func (c crlReader) mayPredateRevocation() bool {
	last := c.authority.LastRevoked
	return last.IsZero() || !c.node.CTime.After(last)
}

// visitStaleServices calls visit for each service that may still accept revoked certificates because it
// has not loaded the newest revocation list.
func (a *assessment) visitStaleServices(visit func(accessPath)) {
	for _, c := range a.listCRLReaders() {
		if loading := a.judgeCRLReader(c); loading.KeepsFormerFiles() {
			visit(a.markAsPart(c.describeStale(loading), c.item.Name))
		}
	}
}

// listNodesWithPendingServices returns the nodes that the master must query because their services are not yet
// known to have loaded the current revocation lists, secrets or certificates. The result may contain
// duplicates.
func (a *assessment) listNodesWithPendingServices() (ids []cluster.NodeID) {
	for _, c := range a.listCRLReaders() {
		if !a.areServicesKnown(c.node.UUID) || a.judgeCRLReader(c) != restarts.LoadingDone {
			ids = append(ids, c.node.UUID)
		}
	}

	for _, r := range a.listReplacedSecrets() {
		for _, id := range r.Nodes {
			if a.isOnline(id) {
				ids = append(ids, id)
			}
		}
	}
	return append(ids, a.listNodesWithNarrowed()...)
}

// findRevokedExpiries maps the name of each service CA to the time at which its last revoked certificate
// expires. It omits CAs that have no revoked, unexpired certificate.
func (a *assessment) findRevokedExpiries() map[string]time.Time {
	ends := map[string]time.Time{}
	if a.State.Grants == nil {
		return ends
	}

	for _, authority := range a.State.Grants.Authorities {
		if len(authority.Revoked) == 0 {
			continue
		}
		last := slices.MaxFunc(authority.Revoked, func(x, y state.Revoked) int { return x.Until.Compare(y.Until) })
		if !a.hasPassed(last.Until) {
			ends[authority.Name] = last.Until
		}
	}
	return ends
}

// describeStale returns the record for a service that may lack the newest revocation list. loading is
// the reason.
func (c crlReader) describeStale(loading restarts.Loading) accessPath {
	detail, remedies := c.explainStale(loading)
	f := accessPath{
		entryKey: entryKey{
			holder: remaining.Holder{Kind: remaining.Authority, Name: c.authority.Name},
			node:   c.node.UUID,
			reason: remaining.StaleCRL,
			class:  remaining.Certificate,
		},
		name:       c.node.Name,
		severity:   remaining.Listed,
		credential: remaining.Certificate,
		until:      c.end,
		revocation: revocation{number: int64(c.authority.Number)},
		detail:     detail,
		remedies:   append(remedies, adviseDismissal("if the program reads the list by itself, or reads none, as Kubernetes does")),
	}

	if c.lacksOnlyRoutine() {
		f.isNotice = true
	} else if routine := c.authority.Routine; routine != nil {
		f.revocation.number = int64(routine.Number) // a routine revocation does not undo a dismissal
	}
	return f
}

// lacksOnlyRoutine reports whether the service is known to have loaded all revocations, except perhaps
// those that follow from new names or addresses of nodes.
func (c crlReader) lacksOnlyRoutine() bool {
	routine := c.authority.Routine
	return routine != nil && !slices.Contains(routine.Behind, c.node.UUID)
}

// explainStale returns the text and the remedies for a service that may lack the newest revocation list
// for the reason loading.
func (c crlReader) explainStale(loading restarts.Loading) (detail string, remedies []finding.Remedy) {
	const consequence = ", so it may lack the last revocation"
	node, unit := c.node.Name, c.item.Unit()
	showStatus := finding.RunInCluster("gnt-cluster grants status").WithCondition("to see what to repair")
	restart := []finding.Remedy{
		finding.GiveAdvice("make sure that the unit runs on its other nodes"),
		finding.RunOnNode(node, "systemctl try-restart "+safetext.QuoteWord(unit)).WithCondition("then, " + restarts.RestartCondition),
	}

	switch loading {
	case restarts.LoadingUnscheduled:
		return unit + " has run since before the last revocation, which restarts nothing", restart

	case restarts.LoadingUndelivered:
		// A restart helps only once the node has the list, so the node's repair comes first.
		remedies = []finding.Remedy{showStatus}
		if c.item.Restart != "" {
			remedies = append(remedies, restart...)
		}
		return "the node has not confirmed that " + unit + " has loaded the newest list of revoked certificates", remedies

	case restarts.LoadingIgnored:
		service := cmp.Or(unit, "the service at "+c.item.Check)
		return service + " has not loaded its newest files" + consequence, []finding.Remedy{showStatus}

	case restarts.LoadingDue:
		return "the reload of " + unit + " has not finished" + consequence, []finding.Remedy{restarts.AdviseLog(node, unit)}
	}

	return "the reload of " + unit + " has failed" + consequence, []finding.Remedy{
		restarts.AdviseLog(node, unit),
		finding.GiveAdvice("correct them; noded repeats the reload within five minutes"),
	}
}
