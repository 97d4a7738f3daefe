package ui

import (
	"cmp"
	"strconv"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// routine is the sentence of an event that the page leaves out.
const routine = ""

// actSentences has the sentence for each act of masterd that has succeeded, or that is a refusal.
var actSentences = map[audit.Act]string{
	audit.DaemonStarted:    "masterd started on {self}",
	audit.DaemonStopped:    "masterd stopped on {self}",
	audit.MasterBegan:      "{self} became the master",
	audit.MasterEnded:      "{self} stopped being the master",
	audit.LinesLost:        "lines of the audit log were lost",
	audit.MapOverruled:     "{target} knew a newer map than the recovery",
	audit.AccessSuspended:  "access of {target} was suspended after a recovery",
	audit.AccessReturned:   "a recovery gave back access of {target}",
	audit.AdmissionUsed:    "{target} joined the cluster",
	audit.AdmissionRefused: "a machine was not allowed to join",
	audit.TermRefused:      "{self} refused an implausible election by {target}",
	audit.LogRefused:       "{self} refused to let {target} change committed data",
	audit.HostKeysRefused:  "the host keys that {target} reported were refused",
	audit.GrantsRefused:    "{target} asked for grants and was refused",

	// Every change of roles, and every verify, causes refusals between the daemons.
	audit.RPCRefused: routine, audit.SignRefused: routine, audit.LinesLeftOut: routine,
	audit.RPCServed: routine, audit.JobSubmitted: routine, audit.AdmissionSpent: routine, audit.GrantsIssued: routine, audit.CertificateRenewed: routine,
}

// attempts has the acts that may fail: what was done, and what was tried.
var attempts = map[audit.Act][2]string{
	audit.Failover:         {"moved the master role", "move the master role"},
	audit.Backup:           {"made a backup", "make a backup"},
	audit.Restore:          {"restored a backup", "restore a backup"},
	audit.Recover:          {"recovered the cluster", "recover the cluster"},
	audit.Evict:            {"evicted {target}", "evict {target}"},
	audit.Unlock:           {"unlocked {target}", "unlock {target}"},
	audit.EnrollTPM:        {"enrolled the TPM of {target}", "enroll the TPM of {target}"},
	audit.ExpiredRenewed:   {"renewed an expired certificate of {target}", "renew an expired certificate of {target}"},
	audit.AccessClosed:     {"acted on the remaining access of {target}", "act on the remaining access of {target}"},
	audit.AdmissionCreated: {"invited a node to join", "invite a node to join"},
	audit.AdmissionRevoked: {"withdrew an invitation to join", "withdraw an invitation to join"},
	audit.JobCanceled:      {"canceled {target}", "cancel {target}"},
}

// changeSentences has what follows the actor for each kind of committed command.
var changeSentences = map[string]string{
	state.KindGenesis:          "created the cluster",
	state.KindSetVoters:        "changed the voters",
	state.KindParamsChange:     "changed the cluster's settings",
	state.KindFeatureLevel:     "raised the feature level",
	state.KindGossipChange:     "replaced the gossip key",
	state.KindGossipKeys:       "replaced the gossip key",
	state.KindRecoveryChange:   "changed the recovery keys",
	state.KindNodeChange:       "changed {target}",
	state.KindNodeAddress:      "changed the address of {target}",
	state.KindNodeRemove:       "removed {target}",
	state.KindHostKeysClaim:    "reported the host keys of {target}",
	state.KindHostKeysDecide:   "decided on the host keys of {target}",
	state.KindSSHKeys:          "replaced SSH keys of the candidates",
	state.KindSharedKeys:       "replaced the candidates' shared SSH key",
	state.KindCAChange:         "changed the cluster's certificate authority",
	state.KindRAPIUser:         "{change} the API user {target}",
	state.KindRAPIAdmin:        "{change} the API certificate of {target}",
	state.KindRAPICert:         "replaced the certificate of the remote API",
	state.KindAdmin:            "{change} {target}",
	state.KindLock:             "changed the locking of the candidates",
	state.KindGrants:           "changed the grants",
	state.KindGrantValue:       "changed the {target}",
	state.KindPersonIssue:      "issued a certificate to {target}",
	state.KindGrantsConfirm:    "confirmed the grants of {target}",
	state.KindGrantRenewal:     "renewed the certificates of grant {target}",
	state.KindRestartOverride:  "allowed a restart of {target}",
	state.KindAuthorities:      "changed an authority for services",
	state.KindRemainingDismiss: "dismissed remaining access",
	state.KindReturnedConfirm:  "confirmed the access of {target}",
	state.KindGaneti:           "changed the cooperation with Ganeti",
	state.KindGanetiRoles:      "copied the roles from Ganeti",

	state.KindSetMaster: routine, state.KindNodeCerts: routine, state.KindNodesCerts: routine, state.KindNodeIsolation: routine,
	state.KindTick: routine, state.KindGrantIssue: routine, state.KindRestartTurn: routine, state.KindRevocationsConfirm: routine, state.KindOverruled: routine,
	state.KindGanetiReport: routine, state.KindJobArchive: routine,
}

// infinitives has the verbs that begin changeSentences. The line of a refused change does not say
// whether it would have added or removed its target.
var infinitives = map[string]string{
	"{change}": "change", "allowed": "allow", "changed": "change", "confirmed": "confirm", "copied": "copy", "created": "create", "decided": "decide",
	"dismissed": "dismiss", "issued": "issue", "raised": "raise", "removed": "remove", "renewed": "renew", "replaced": "replace", "reported": "report",
}

// roleSentences has what follows the actor if a node got a role.
var roleSentences = map[string]string{
	cluster.RoleCandidate.String(): "made {target} a master candidate",
	cluster.RoleRegular.String():   "made {target} a regular node",
	cluster.RoleDrained.String():   "drained {target}",
	cluster.RoleOffline.String():   "set {target} offline",
}

// composeSentence says what has happened, such as "alice removed bob". It is empty for routine work.
func (l *auditLine) composeSentence(s *state.State, self cluster.Name) string {
	actor, _, _ := strings.Cut(l.Actor, " (") // the way by which the request came
	title := "finish " + l.Target
	j := l.findJob(s)
	if j != nil {
		title = composeTitle(j, true)
	}
	return strings.NewReplacer(
		"{who}", cmp.Or(l.Person, actor, l.Remote, "somebody"), "{self}", string(self), "{target}", l.Target, "{change}", l.Change, "{job}", title,
	).Replace(l.chooseSentence(j))
}

// findJob returns the job that the line is about, unless it is archived.
func (l *auditLine) findJob(s *state.State) *state.Job {
	_, number, _ := strings.Cut(l.Target, " ")
	id, _ := strconv.ParseInt(number, 10, 64) // no job has the number 0
	return s.Jobs[id]
}

func (l *auditLine) chooseSentence(j *state.Job) string {
	act, ok := l.Act, l.Outcome == string(audit.OK)
	if act == audit.AdmissionUsed && !ok {
		act = audit.AdmissionRefused
	}
	if sentence, known := actSentences[act]; known {
		return sentence
	}
	switch words, isAttempt := attempts[act]; {
	case act == audit.Evict && ok && l.After["evicted"] == "false":
		return "{who} ended the eviction of {target}"
	case isAttempt && ok:
		return "{who} " + words[0]
	case isAttempt:
		return "{who} could not " + words[1]
	case act == audit.ChangeCommitted && ok:
		return l.chooseChangeSentence()
	case act == audit.ChangeCommitted:
		return "{who} could not " + l.chooseAttempt()
	case act == audit.JobEnded && !ok:
		return "{who} could not {job}"
	case act == audit.JobEnded && j != nil && len(j.Ops) > 0 && opcode.ID(j.Ops[0]) == opcode.ClusterVerify:
		return "{who} ran verify"
	case (act == audit.JobEnded || act == audit.RAPICalled) && ok: // the change has a line of its own
		return routine
	case act == audit.RAPICalled:
		return "the remote API did not serve a request of {who} for {target}"
	}
	return "{who}: " + strings.ReplaceAll(string(act), "_", " ") + " {target} (" + l.Outcome + ")"
}

func (l *auditLine) chooseChangeSentence() string {
	kind, _, _ := strings.Cut(l.Op, " ") // a step may follow
	sentence, known := changeSentences[kind]
	switch {
	case !known:
		sentence = "changed the cluster"
	case sentence == routine:
		return routine
	case kind == state.KindNodeChange:
		sentence = cmp.Or(roleSentences[l.After["role"]], sentence)
	}
	return "{who} " + sentence
}

// chooseAttempt says what a refused change would have done, such as "remove node3".
func (l *auditLine) chooseAttempt() string {
	kind, _, _ := strings.Cut(l.Op, " ")
	if kind == state.KindAdmin {
		return "change the access of {target}"
	}
	verb, rest, _ := strings.Cut(cmp.Or(changeSentences[kind], "changed the cluster"), " ")
	return infinitives[verb] + " " + rest
}
