package ui

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// What the page says of acts and commands that another release has logged.
const (
	unknownAct    = "{who} caused the event {act}, with the outcome {outcome}"
	unknownChange = "change the cluster"
)

// composeSentence says who did what, such as "alice demoted node3.". It is empty for routine work.
// Foreign text enters in a single pass, so braces in a name are not expanded.
func (l *auditLine) composeSentence(s *state.State, self cluster.Name) string {
	j := l.findJob(s)
	sentence := l.chooseSentence(j)
	if sentence == routine {
		return routine
	}
	title := ""
	if j != nil {
		title = composeTitle(j, true)
	}
	return strings.NewReplacer(
		"{who}", l.nameSubject(), "{self}", string(self), "{target}", l.Target, "{name}", l.After["name"],
		"{do}", title, "{did}", putInPast(title), "{act}", string(l.Act), "{outcome}", l.Outcome,
	).Replace(sentence) + "."
}

// nameSubject returns who acted, for the start of a sentence. Names keep their case.
func (l *auditLine) nameSubject() string {
	actor, _, _ := strings.Cut(l.Actor, " (") // the way by which the request came
	_, name, _ := strings.Cut(actor, " ")
	isAPIUser := l.Actor == state.FormatUserActor(name)
	switch {
	case l.Act == audit.AdmissionUsed || l.Act == audit.ExpiredRenewed:
		return cmp.Or(l.Target, "A machine")
	case l.Actor == state.SelfActor:
		return "The master"
	case l.Person != "":
		return l.Person
	case isAPIUser:
		return "The API user " + name
	case actor != "":
		return strings.TrimPrefix(actor, "node ")
	case l.Remote != "":
		return "A client at " + l.Remote
	}
	return "An unknown caller"
}

// findJob returns the job that the line is about. It returns nil if the job is archived, or if its
// number belongs to another job, as it may after a restore.
func (l *auditLine) findJob(s *state.State) *state.Job {
	id, _ := strconv.ParseInt(strings.TrimPrefix(l.Target, "job "), 10, 64) // no job has the number 0
	j := s.Jobs[id]
	if j == nil || !strings.HasPrefix(strings.Join(j.Summary, ","), l.Op) { // the log cuts long texts
		return nil
	}
	if l.Act != audit.JobCanceled && l.RequestID != j.RequestID {
		return nil
	}
	return j
}

func (l *auditLine) hasSucceeded() bool { return l.Outcome == string(audit.OK) }

func (l *auditLine) chooseSentence(j *state.Job) string {
	if sentence, known := actSentences[l.Act]; known {
		return sentence
	}

	switch action := actActions[l.Act]; {
	case l.Act == audit.Failover && l.hasSucceeded():
		return l.reportOutcome(action + " to {target}")
	case l.Act == audit.AdmissionCreated && l.Target != "":
		return l.reportOutcome(action + " for {target}")
	case action != "":
		return l.reportOutcome(action)
	case l.Act == audit.ChangeCommitted:
		return l.chooseChangeSentence()
	case l.Act == audit.JobSubmitted:
		return l.chooseSubmissionSentence(j)
	case l.Act == audit.JobEnded || l.Act == audit.JobCanceled:
		return l.chooseEndSentence(j)
	case l.Act == audit.RAPICalled && l.hasSucceeded(): // the change has a line of its own
		return routine
	case l.Act == audit.RAPICalled && l.Outcome == string(audit.Refused):
		return "{who} sent a request for {target}, which was refused"
	case l.Act == audit.RAPICalled:
		return "{who} sent a request for {target}, which failed"
	}
	return unknownAct
}

// reportOutcome makes a sentence of an action.
func (l *auditLine) reportOutcome(action string) string {
	if !l.hasSucceeded() {
		return "{who} could not " + action
	}
	return l.addSubject(putInPast(action))
}

// addSubject begins a sentence, and marks what the master did by itself.
func (l *auditLine) addSubject(rest string) string {
	if l.Actor == state.SelfActor {
		return "{who} automatically " + rest
	}
	return "{who} " + rest
}

func putInPast(action string) string {
	verb, rest, _ := strings.Cut(action, " ")
	return pastTenses[verb] + " " + rest
}

func (l *auditLine) chooseChangeSentence() string {
	kind, _, _ := strings.Cut(l.Op, " ") // a step may follow
	action := cmp.Or(changeActions[kind], routineActions[kind], unknownChange)
	switch {
	case !l.hasSucceeded(): // the line does not say what would have changed
		return l.reportOutcome(action)
	case routineActions[kind] != "":
		return routine
	}
	return l.reportOutcome(cmp.Or(l.refineAction(kind), action))
}

// refineAction returns a more exact action than that of the kind, if the line's values show one.
func (l *auditLine) refineAction(kind string) string {
	verb := map[string]string{"added": "add", "removed": "remove"}[l.Change]
	switch {
	case kind == state.KindAdmin && verb != "":
		return verb + " {target}"
	case kind == state.KindRAPIUser && verb != "":
		return verb + " the API user {target}"
	case kind == state.KindRAPIAdmin && verb == "remove":
		return "remove the API certificate of {target}"
	case kind == state.KindRAPIAdmin: // the line does not say whether there was one
		return "set the API certificate of {target}"
	case kind == state.KindNodeAddress && l.After["name"] != "":
		return "rename {target} to {name}"
	case kind == state.KindNodeAddress:
		return "change the address of {target}"
	case kind == state.KindNodeChange:
		return l.refineNodeAction()
	}
	return ""
}

func (l *auditLine) refineNodeAction() string {
	switch was, is := l.Before["role"], l.After["role"]; {
	case is == cluster.RoleCandidate.String():
		return "promote {target}"
	case is == cluster.RoleDrained.String():
		return "drain {target}"
	case is == cluster.RoleOffline.String():
		return "set {target} offline"
	case was == cluster.RoleOffline.String():
		return "set {target} online"
	case was == cluster.RoleDrained.String():
		return "stop draining {target}"
	case is == cluster.RoleRegular.String():
		return "demote {target}"
	case l.Before["tags"] != l.After["tags"]:
		return "change the tags of {target}"
	}
	return ""
}

// chooseSubmissionSentence shows a job until it ends.
func (l *auditLine) chooseSubmissionSentence(j *state.Job) string {
	switch {
	case !l.hasSucceeded():
		return "{who} could not submit a job"
	case j == nil || j.Status.Ended():
		return routine
	}
	return l.addSubject("submitted a job to {do}, which has not finished")
}

// chooseEndSentence says how a job ended. A job that failed may have committed its change, so the
// sentence does not deny that. The actor of a cancellation is the job's own, unless a revocation
// canceled the job.
func (l *auditLine) chooseEndSentence(j *state.Job) string {
	isCanceled := l.Act == audit.JobCanceled
	switch {
	case l.Code != "": // recording the end has failed, which says nothing about the job
		return routine
	case isCanceled && j == nil:
		return "The master stopped {target}, which was canceled"
	case isCanceled && l.RequestID != j.RequestID:
		return l.addSubject("canceled a job to {do}")
	case isCanceled:
		return l.addSubject("submitted a job to {do}, which was canceled")
	case !l.hasSucceeded() && j == nil:
		return l.addSubject("submitted {target}, which failed")
	case !l.hasSucceeded():
		return l.addSubject("submitted a job to {do}, which failed")
	case j == nil: // it may have been a dry run
		return routine
	}
	return l.chooseSuccessSentence(j)
}

func (l *auditLine) chooseSuccessSentence(j *state.Job) string {
	ops := state.ParseRequests(j.Ops)
	isShown := func(op opcode.Request) bool { return !op.DryRun && showsSuccess[op.ID] }
	switch {
	case !slices.ContainsFunc(ops, isShown):
		return routine
	case len(ops) > 1: // the title marks each dry run
		return l.addSubject("ran a job to {do}")
	case len(j.Unreachable) > 0:
		return l.addSubject("ran a job to {do}, which did not reach every node")
	case ops[0].ID == opcode.ClusterRenewCrypto: // the rotation of an authority may outlast the job
		return l.addSubject("ran a job to {do}")
	}
	return l.addSubject("{did}")
}
