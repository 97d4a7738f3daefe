package rotation

import (
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/health"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// progress describes how far a service has got in the current phase of a CA rotation. In each phase,
// the service gets new certificate files. It confirms the phase by loading those files.
type progress int

const (
	confirmed progress = iota
	// unconfirmed means that the service is stopped, or that nothing shows which files it has loaded.
	// The CA rotation does not wait for such a service.
	unconfirmed
	// unprovable means that the service has its new files, but Rolekey has no systemd unit to reload.
	// Only the administrator can tell whether the service has loaded the files.
	unprovable
	pending // the service has yet to load its new files, and nothing has failed
	queued  // the service's restart is queued or running
	// failed means that a problem keeps the service from confirming its new certificate files. For
	// example, the service's reload has failed, or its node does not answer the master.
	failed
)

// service tracks the user of one grant on one node during a CA rotation.
type service struct {
	grants.Awaited
	node     *state.Node
	item     *grants.Item // the service's grant; nil if the node's grants are unknown
	progress progress
	remedy   string           // command that stops the service from holding up the phase; may be empty
	restart  finding.Remedy   // structured form of service.remedy, if that command runs on the node
	repairs  []finding.Remedy // what the administrator must do if the service has failed
	blocked  bool             // true if the restart waits because the unit is down or unknown elsewhere
}

func (s service) needsPermit() bool { return s.progress == queued || s.blocked }

func (s service) withProgress(p progress, reason string) service {
	s.progress, s.Reason = p, reason
	s.IsCause = p == failed && !s.blocked
	return s
}

// listServices returns the services on online nodes that use the given CA. A node whose grants are
// unknown after a recovery is represented by one service without a grant.
func listServices(s *state.State, authority string) (list []service) {
	for _, n := range s.SortedNodes() {
		switch {
		case n.Flags.Offline:
		case !n.HeldGrants.IsZero():
			list = append(list, service{Awaited: grants.Awaited{Node: n.Name}, node: n})
		default:
			for _, i := range s.GrantsOf(n.UUID).Items {
				if slices.Contains(i.ListAuthorities(), authority) {
					list = append(list, service{Awaited: grants.Awaited{Node: n.Name, Grant: i.Name, Unit: i.Unit()}, node: n, item: i})
				}
			}
		}
	}
	return list
}

const refutedText = "it used former files when its port last answered"

// maxMissed is the number of consecutive unanswered queries (Answer.Missed) at which a node's services
// are treated as failed.
const maxMissed = 3

// judgeService returns s with its progress in the current rotation phase filled in from its node's last
// answer.
func (c *caRotation) judgeService(s service) service {
	answer := c.in.Answers[s.node.UUID]
	switch {
	case s.Grant == "":
		s.remedy = "gnt-cluster grants confirm " + string(s.Node)
		s.repairs = []finding.Remedy{finding.RunInCluster(s.remedy).WithCondition("if its grants are right")}
		return s.withProgress(failed, "the node keeps its files from before the recovery; if its grants are right: "+s.remedy)
	case answer.IsTooOld:
		s.repairs = health.TooOld.ListRemedies(s.node)
		return s.withProgress(failed, "the node's release is too old")
	case answer.Missed >= maxMissed:
		s.repairs = []finding.Remedy{finding.RunOnNode(s.Node, "journalctl -u rolekey-noded").WithCondition("to see why")}
		return s.withProgress(failed, "the node answers, but does not report its services")
	case answer.Missed > 0 && slices.Contains(c.in.Refuted[s.node.UUID], s.Grant):
		s.repairs = restarts.AdviseRunningUnit(s.Node, s.item)
		return s.withProgress(failed, refutedText)
	case answer.Missed > 0:
		return s.withProgress(pending, "the node is slow to report its services")
	case answer.Silent:
		s.remedy = health.FormatOfflineCommand(s.node)
		s.repairs = adviseOnSilence(s.node)
		return s.withProgress(failed, "the node does not answer")
	case answer.Report == nil:
		return s.withProgress(pending, "the node has not answered yet")
	}
	return c.judgeReport(s, answer.Report)
}

func adviseOnSilence(n *state.Node) []finding.Remedy {
	return append(health.Unexplained.ListRemedies(n), health.AdviseIfGone(n, false))
}

func (c *caRotation) judgeReport(s service, r *rpc.GrantsReport) service {
	files := findGrant(r, s.Grant)
	var barred error
	// Call CheckIssuable only if the node reports a problem, because it may have to scan all nodes.
	if list := c.in.State.GrantsOf(s.node.UUID); r.Problem != "" || files.Problem != "" {
		barred = c.in.State.CheckIssuable(list, list.Item(s.Grant))
	}

	switch {
	case files.Missing && (files.Cause == rpc.GrantCauseGroup || barred != nil) && c.isCurrent(s, r):
		// The service has no files and cannot get any, so the rotation does not wait for it.
		return s
	case c.hasFiles(s, r):
		return c.judgeEvidence(judgeUnit(s, r), r)
	case c.phase != grants.PhaseTrust && c.issuesFor(s) && c.in.State.IsWithheldUntilPromotion(s.node, s.Grant):
		s.repairs = health.FormerCandidate.ListRemedies(s.node)
		return s.withProgress(failed, "its new certificate is "+health.WithheldUntilPromotion)
	case barred != nil && c.phase != grants.PhaseTrust:
		s.repairs = []finding.Remedy{finding.RunInCluster("gnt-cluster grants edit").WithCondition("to correct grant " + s.Grant)}
		return s.withProgress(failed, "it cannot get a certificate: "+quoteNode(barred.Error()))
	}

	s = judgeUnit(s, r)
	if s.progress == failed {
		return s
	}
	return judgeFiles(s, r, c.isUnpublished())
}

// isCurrent reports whether r is based on the node's current grants and root certificates. A problem in
// an older report may have been resolved since.
func (c *caRotation) isCurrent(s service, r *rpc.GrantsReport) bool {
	roster := c.in.State.Roster()
	return r.List == roster.Node(s.node.UUID).Grants && r.Trust == roster.Settings().Grants
}

// findGrant returns the entry for the named grant in r. If there is none, it returns an entry with
// Missing set.
func findGrant(r *rpc.GrantsReport, name string) rpc.GrantReport {
	at := slices.IndexFunc(r.Grants, func(g rpc.GrantReport) bool { return g.Name == name })
	if at < 0 {
		return rpc.GrantReport{Name: name, Missing: true}
	}
	return r.Grants[at]
}

// hasFiles reports whether the node has written the files that service s needs for the current rotation
// phase.
func (c *caRotation) hasFiles(s service, r *rpc.GrantsReport) bool {
	if c.isUnpublished() || r.List != c.in.State.Roster().Node(s.node.UUID).Grants {
		return false
	}

	at := slices.IndexFunc(r.Roots, func(roots rpc.RootsReport) bool { return roots.Grant == s.Grant })
	if at < 0 {
		return false
	}

	certified := c.phase != grants.PhaseTrust && c.issuesFor(s)
	roots := r.Roots[at]
	return slices.Contains(roots.Trusted, c.newest) && (!certified || roots.Issuer == c.newest) &&
		(c.phase != grants.PhaseDrop || !slices.ContainsFunc(roots.Trusted, func(root cluster.Digest) bool { return !c.isPublished(s, root) }))
}

func (c *caRotation) issuesFor(s service) bool {
	return s.item.Certificate != nil && s.item.Certificate.Authority == c.Name
}

// isPublished reports whether root is the digest of a current root certificate of any CA that service s
// uses.
func (c *caRotation) isPublished(s service, root cluster.Digest) bool {
	return slices.ContainsFunc(s.item.ListAuthorities(), func(name string) bool {
		return slices.ContainsFunc(c.in.State.Grants.Authority(name).Roots, func(r state.GrantRoot) bool { return cluster.DigestOf(r.Cert) == root })
	})
}

// judgeEvidence updates the progress of service s after its reload or restart has finished. It looks
// for evidence that the service really uses the current phase's files. The certificate and the trusted
// roots are checked separately, because a service may present a new certificate without trusting the
// new roots.
func (c *caRotation) judgeEvidence(s service, r *rpc.GrantsReport) service {
	seen := restarts.Service{Node: s.node, Item: s.item, Report: r}
	part := grants.PartRoots
	shown := seen.JudgeRequested(c.in.State.Grants, c.Name)
	earlier := "it checks its clients against an earlier ca.pem"
	if c.phase == grants.PhaseIssue {
		part = grants.PartCertificate
		shown = seen.JudgePresented()
		earlier = "it presents an earlier certificate"
	}
	if s.progress != confirmed && s.progress != unprovable {
		return s
	}

	s.repairs = seen.AdviseLoading()
	switch state := seen.FindUnopened(part).State; {
	case shown == restarts.PresentsEarlier:
		return s.withProgress(failed, earlier)
	case shown == restarts.PresentsCurrent:
	case state == rpc.UnopenedLoading, s.item.Check != "" && seen.IsLoading():
		return s.withProgress(pending, "it has not confirmed its reload yet")
	case seen.JudgePresented() == restarts.PresentsUnknown && slices.Contains(c.in.Refuted[s.node.UUID], s.Grant):
		return s.withProgress(failed, refutedText)
	case state == rpc.UnopenedStale:
		return s.withProgress(failed, "it reads "+part.NameFile()+" when it starts, but has not done so for its reload")
	case part == grants.PartRoots && seen.VerifiesNoPeer():
	case s.progress == confirmed && !seen.HasStartedWith(part):
		return s.withProgress(unconfirmed, "nothing shows that it uses its newest "+part.NameFile())
	}
	return s
}

// judgeFiles sets the progress of a service that does not have the current phase's files yet, together
// with the reason.
func judgeFiles(s service, r *rpc.GrantsReport, unpublished bool) service {
	files := findGrant(r, s.Grant)
	s.repairs = []finding.Remedy{finding.RunInCluster("gnt-cluster verify --repair")}
	switch {
	case unpublished:
		return s.withProgress(pending, "the next root is not published yet")
	case files.Cause != "":
		s.repairs = []finding.Remedy{finding.RunInCluster("gnt-cluster verify").WithCondition("for the remedy")}
		return s.withProgress(failed, "its files cannot be written: "+quoteNode(files.Problem))
	case r.Problem != "":
		s.repairs = []finding.Remedy{finding.RunInCluster("gnt-cluster verify").WithCondition("for the remedy")}
		return s.withProgress(failed, "it does not have its files: "+quoteNode(r.Problem))
	}
	return s.withProgress(pending, "it does not have its files yet")
}

// judgeUnit sets the progress of service s from the state of its unit's reload or restart. It does not
// check whether the files themselves are current.
func judgeUnit(s service, r *rpc.GrantsReport) service {
	if s.Unit == "" {
		return s.withProgress(unprovable, "the grant names no unit, so make sure that the service has loaded its files")
	}

	s.remedy = "systemctl restart " + s.Unit + " (on " + string(s.Node) + ")"
	s.restart = finding.RunOnNode(s.Node, "systemctl restart "+safetext.QuoteWord(s.Unit))
	at := slices.IndexFunc(r.Units, func(u rpc.UnitReport) bool { return u.Unit == s.Unit })
	if at < 0 {
		return s
	}

	u := r.Units[at]
	s.repairs = restarts.AdviseRunningUnit(s.Node, s.item)
	if unit := restarts.FindService(r, s.Unit); unit.Died || restarts.IsStopped(unit) {
		s.repairs = []finding.Remedy{restarts.AdviseLog(s.Node, s.Unit), s.restart.WithCondition("then, when you have corrected them")}
	}

	switch {
	case u.Manual:
		return s.withProgress(unprovable, "the node does not run systemd, so reload the service yourself")
	case u.Blocked:
		s.blocked = true
		s.repairs = []finding.Remedy{
			finding.GiveAdvice("get " + s.Unit + " running on all nodes of its grant"),
			finding.RunInCluster(restarts.FormatOverride(s.Unit)).WithCondition("or, if you accept an outage, to restart it anyway"),
		}
		return s.withProgress(failed, "its restart waits: "+quoteNode(u.Problem))
	case u.Pending && u.Restart:
		return s.withProgress(queued, "its restart is under way")
	case u.Pending:
		return s.withProgress(pending, "its reload is under way")
	}
	return s.withProgress(failed, "it has not loaded its files: "+quoteNode(u.Problem))
}

// quoteNode turns text received from a node into a short, printable line.
func quoteNode(text string) string {
	const limit = 200
	return safetext.Shorten(safetext.Line(strings.ReplaceAll(safetext.Shorten(text, limit), "\n", "; ")), limit)
}

// ListCutOff predicts the effect of replacing the given CA's root certificates without a transition. It
// returns the services whose connections would be interrupted for longer than a reload.
func ListCutOff(in Input, authority string) (list []grants.Awaited) {
	c := &caRotation{in: &in, phase: grants.PhaseTrust, wantsRoot: true, GrantAuthority: &state.GrantAuthority{}}
	for _, s := range listServices(in.State, authority) {
		judged := c.judgeService(s)
		if report := in.Answers[s.node.UUID].Report; report != nil && judged.progress == pending {
			judged = judgeUnit(s, report)
		}
		if g := in.State.Grants.Config.Grant(s.Grant); judged.progress != failed && g.Restart != "" {
			judged = s.withProgress(queued, "it must be restarted")
		}
		if in.State.IsWithheldUntilPromotion(s.node, s.Grant) && s.item.Certificate != nil && s.item.Certificate.Authority == authority {
			judged = s.withProgress(failed, "its new certificate is "+health.WithheldUntilPromotion)
		}

		if judged.progress != confirmed && judged.progress != pending {
			list = append(list, judged.Awaited)
		}
	}
	return list
}

// ListUnprovable returns the services of the given CA that cannot confirm a rotation phase, because
// their grant specifies no unit or their node does not run systemd.
func ListUnprovable(in Input, authority string) (list []grants.Awaited) {
	for _, s := range listServices(in.State, authority) {
		report := in.Answers[s.node.UUID].Report
		if report == nil {
			report = new(rpc.GrantsReport)
		}
		s = judgeUnit(s, report)
		if s.Grant != "" && s.progress == unprovable {
			list = append(list, s.Awaited)
		}
	}
	return list
}

// ListHolders returns the online nodes that have a service that uses any service CA.
func ListHolders(s *state.State) (nodes []cluster.NodeID) {
	for _, a := range ListAuthorities(s) {
		for _, service := range listServices(s, a.Name) {
			nodes = append(nodes, service.node.UUID)
		}
	}
	return sortNodes(nodes)
}

// ListAuthorities returns the service CAs in s, or nil if s has no grants.
func ListAuthorities(s *state.State) []state.GrantAuthority {
	if s.Grants == nil {
		return nil
	}
	return s.Grants.Authorities
}

func sortNodes(nodes []cluster.NodeID) []cluster.NodeID {
	slices.SortFunc(nodes, func(a, b cluster.NodeID) int { return slices.Compare(a[:], b[:]) })
	return slices.Compact(nodes)
}
