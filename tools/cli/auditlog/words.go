package auditlog

import (
	"rolekey/internal/report/audit"
	"rolekey/masterd/state"
)

// The tables in this file hold the templates from which describeEvent builds its text. A template has
// this syntax:
//
//   - "{target}" stands for a field of the line; see getField.
//   - Text in square brackets is omitted if one of its fields is empty.
//   - A first word such as "removed/remove" gives the past tense and the infinitive of a verb. The text
//     begins with "removed" if the action succeeded, and with "could not remove" otherwise.

// Templates for the events and the changes that only a later release knows.
const (
	unknownAct    = "event {act}[ {op}][ on {target}][: {changes}][, count {count}]"
	unknownChange = "made/make the change {op}[ to {target}][: {changes}]"
)

// certificateNote is the part of a login's template that names its SSH certificate.
const certificateNote = "[ and the certificate {certificate}][, serial {after.serial}]"

// actTemplates holds the template for each kind of event.
var actTemplates = map[audit.Act]string{
	audit.DaemonStarted: "{daemon} started[, version {op}]",
	audit.DaemonStopped: "{daemon} stopped",
	audit.RPCRefused:    "called/call {daemon}[ ({op})][ from {remote}]",
	audit.RPCServed:     "called/call {daemon} ({op})",
	audit.MapOverruled:  "a recovery overruled the newer map {before.version}[ of {target}]",
	audit.LinesLost:     "wrote/write {count} line(s) of {daemon}'s audit log",
	audit.LogContinued:  "{daemon}'s audit log continues in a new file[; the previous one began at {after.first}]",
	audit.LinesLeftOut:  "the rate limit kept {count} refused call(s) out of {daemon}'s audit log",

	audit.MapAccepted: "map {after.version} took effect[; new candidates: {after.candidates_added}]" +
		"[; no longer candidates: {before.candidates_removed}]",
	audit.MapFork:            "saw two different signed maps with the same version, which indicates an attack",
	audit.MapStale:           "the map is stale until the node hears from the master",
	audit.MapFresh:           "heard from the master, and trusts the map",
	audit.MapTrusted:         "made/make the node trust the map[ {after.version}] with the hash {target}",
	audit.KeysCreated:        "set/set up the node's candidate keys[ ({count} file(s))]",
	audit.KeysDestroyed:      "destroyed/destroy the node's candidate keys[ ({count} file(s))]",
	audit.KeysRepaired:       "undid/undo somebody's change to {target}[ ({count} time(s))]",
	audit.KeyLineDisabled:    "disabled/disable the key {before.key} in {target}[:{before.line}]",
	audit.SessionsEnded:      "closed/close an SSH connection[ of {person}][ from {remote}], because its key was revoked",
	audit.SSHLogin:           "logged in over SSH[ from {remote}] with {credential}" + certificateNote + "[; {count} earlier login(s) not logged]",
	audit.LoginsUnseen:       "noded could not see logins from {after.first} to {after.last}[: {cause}]",
	audit.ProcessesEnded:     "stopped/stop the processes of {target}[ of {person}][: {before.processes}]",
	audit.AccessListed:       "listed/list who can log in",
	audit.PersonListed:       "{target} has access[ from {after.from}][ until {after.until}][; locked out: {after.denied}]",
	audit.NodeAccess:         "the node {target} has access",
	audit.UnmanagedKey:       "the unmanaged key {after.key}[ ({after.comment})] in {target} has access",
	audit.PersonChanged:      "the access of {target} changed[: {changes}]",
	audit.HostKeysChanged:    "learned new SSH host keys or a new SSH port of {target}",
	audit.CertificateRenewed: "renewed/renew the node's {op} certificate[, valid until {after.not_after}]",
	audit.Deny:               "locked/lock {target} out of this node",
	audit.Evict:              "made/make this node refuse {target}",
	audit.Recover:            "recovered/recover the cluster",
	audit.Restore:            "restored/restore a backup[ as {target}]",
	audit.ClusterInit:        "created/create the cluster[ {target}]",
	audit.ClusterJoin:        "made/make this machine join a cluster[ as {target}]",
	audit.ClusterLeave:       "made/make this machine leave its cluster",
	audit.HookRun:            "ran/run the hook {target}[ ({op})]",
	audit.AddressTaken:       "took/take the cluster address {target}[ on {after.netdev}]",
	audit.AddressReleased:    "released/release the cluster address {target}",
	audit.GrantReceived:      "received/receive new files for the grant {target}",
	audit.GrantLost:          "deleted/delete the files of the grant {target}",

	audit.MasterBegan:      "this node became the master[ ({op})]",
	audit.MasterEnded:      "this node stopped being the master[ ({op})]",
	audit.ChangeCommitted:  unknownChange, // changeTemplates has the known kinds
	audit.ChangesSkipped:   "this node did not log the changes after the Raft entry {after.first}[, up to {index}]; other candidates may have them",
	audit.JobSubmitted:     "submitted/submit {job}[: {op}]",
	audit.JobEnded:         "{job} ended[: {op}]",
	audit.JobCanceled:      "canceled/cancel {job}[: {op}]",
	audit.JoinTokenCreated: "created/create a join token[ for {target}]",
	audit.JoinTokenUsed:    "joined/join the cluster as {target}[ from {remote}]",
	audit.JoinTokenSpent:   "used/use up the join token {target}",
	audit.JoinTokenRefused: "joined/join the cluster[ as {target}][ from {remote}]",
	audit.JoinTokenRevoked: "revoked/revoke the join token {target}",
	audit.RAPICalled:       "called/call {op} {target} on the remote API[ from {remote}]",
	audit.SignRefused:      "got/get this voter's signature[ for the map {target}]",
	audit.TermRefused:      "ignored the implausible election number {op} of {target}",
	audit.LogRefused:       "did not let {target} overwrite committed changes[: {op}]",
	audit.HostKeysRefused:  "recorded/record the SSH host keys of {target}",
	audit.GrantsIssued:     "received/receive certificates for the services of {target}",
	audit.GrantsRefused:    "fetched/fetch the grants of {target}[ ({op})]",
	audit.ExpiredRenewed:   "renewed/renew the expired {op} certificate of {target}",
	audit.AccessSuspended:  "suspended the access of {target} that a recovery brought back[: {after.finding}]",
	audit.AccessReturned:   "a recovery gave revoked access back to {target}[: {after.finding}]",
	audit.AccessClosed:     "completed/complete --{op} for {target}[: {after.closed} closed][; incomplete on {after.incomplete}]",
	audit.RevokedKeyUsed:   "found {count} login(s) to {target} with a revoked key of {before.holder}[ from {after.from}]",
	audit.Failover:         "moved/move the master role[ from {before.master}][ to {target}]",
	audit.Backup:           "made/make a backup[ for {count} recipient(s)]",
	audit.Unlock:           "supplied/supply a key to unlock {target}",
	audit.EnrollTPM:        "set/set up {target} to unlock with its TPM",
}

// changeTemplates holds the template for each kind of change that the event change_committed records.
// If a change is only one step of a renewal, its text must not claim that a key has been replaced.
var changeTemplates = map[string]string{
	state.KindGenesis:            "created/create the cluster's state",
	state.KindSetMaster:          "recorded/record {target} as the master",
	state.KindSetVoters:          "changed/change the voters[ to {after.voters}]",
	state.KindParamsChange:       "changed/change the cluster's settings[: {changes}]",
	state.KindFeatureLevel:       "raised/raise the feature level",
	state.KindGossipChange:       "replaced/replace the gossip key",
	state.KindRecoveryChange:     "changed/change the recovery keys",
	state.KindClusterChange:      "changed/change the cluster's name, tags or job queue[: {changes}]",
	state.KindNodeChange:         "changed/change the node {target}[: {changes}]",
	state.KindNodeAddress:        "changed/change the name or address of {target}[: {changes}]",
	state.KindNodeCerts:          "updated/update the certificates of {target}",
	state.KindNodeIsolation:      "recorded/record whether a node is isolated from the others",
	state.KindNodeRemove:         "removed/remove the node {target}",
	state.KindHostKeysClaim:      "recorded/record the SSH host keys that {target} announced",
	state.KindHostKeysDecide:     "decided/decide on the SSH host keys of {target}[: {changes}]",
	state.KindSSHKeys:            "updated/update the list of the candidates' SSH keys",
	state.KindSharedKeys:         "updated/update the list of shared SSH keys",
	state.KindCAChange:           "updated/update the cluster's certificate authorities",
	state.KindNodesCerts:         "updated/update the certificates of nodes",
	state.KindGossipKeys:         "updated/update the list of gossip keys",
	state.KindRAPIUser:           "changed/change the API user {target}[: {changes}]",
	state.KindRAPIAdmin:          "changed/change the API certificate of {target}[, with the permission {after.permission}]",
	state.KindRAPICert:           "replaced/replace the certificate of the remote API",
	state.KindAdmin:              "changed/change the administrator {target}[: {changes}]",
	state.KindAdmins:             "changed/change the administrators",
	state.KindLock:               "changed/change how the candidates' data is locked",
	state.KindGrants:             "changed/change the grants[: {changes}]",
	state.KindGrantValue:         "changed/change the {target}",
	state.KindGrantIssue:         "recorded/record certificates for services",
	state.KindPersonIssue:        "issued/issue a certificate to {target}[ for the grant {after.grant}]",
	state.KindGrantsConfirm:      "approved/approve the new grants[ of {target}]",
	state.KindGrantRenewal:       "requested/request new certificates[ for the grant {target}]",
	state.KindNarrowedRevoke:     "revoked/revoke earlier certificates of {target}",
	state.KindTick:               "recorded/record the time, which changed the map",
	state.KindRestartPermit:      "passed/pass on the turn to restart {target}[ to {after.node}]",
	state.KindRestartOverride:    "allowed/allow a restart of {target}[ on {after.nodes}][ although it was down on {after.ignored}]",
	state.KindAuthorities:        "updated/update a certificate authority for services[: {target}]",
	state.KindRevocationsConfirm: "recorded/record that nodes have enforced revocations",
	state.KindRemainingDismiss:   "dismissed/dismiss the remaining access {target}",
	state.KindOverruled:          "recorded/record which maps a recovery overruled",
	state.KindReturnedConfirm:    "kept/keep the access of {target} that a recovery brought back",
	state.KindGaneti:             "changed/change the cooperation with Ganeti[: {changes}]",
	state.KindGanetiRoles:        "copied/copy the node roles from Ganeti[: {changes}]",
	state.KindGanetiReport:       "reported/report[ {after.findings}] problem(s) in Ganeti",
	state.KindJobArchive:         "archived/archive jobs",
}

// variant is a more specific template for the lines of one kind whose field has a certain value.
type variant struct {
	kind         string // an act, or the kind of a change
	field, value string
	template     string
}

// anyValue is the value of a variant that applies if its field is not empty.
const anyValue = "*"

// variants takes precedence over the other tables. The first variant that applies is used.
var variants = []variant{
	{string(audit.RevokedKeyUsed), "outcome", "failed", "dated/date a login to {target} that may have used a revoked key of {before.holder}"},
	{string(audit.RPCRefused), "op", "handshake", "opened/open a TLS connection to {daemon}[ from {remote}]"},
	{string(audit.SessionsEnded), "op", "address", "closed/close an SSH connection[ of {person}] from {remote}, a node that lost its access"},
	{string(audit.SessionsEnded), "op", "doubtful", "closed/close an SSH connection[ from {remote}] that may have used a revoked key[ of {before.possible_person}]"},
	{string(audit.NodeAccess), "op", "added", "the node {target} gained access"},
	{string(audit.NodeAccess), "op", "removed", "the node {target} lost access"},
	{string(audit.NodeAccess), "op", "changed", "the SSH keys of the node {target} changed"},
	{string(audit.UnmanagedKey), "outcome", "failed", "listed/list all keys that sshd may accept"},
	{string(audit.UnmanagedKey), "op", "added", "the unmanaged key {after.key}[ ({after.comment})] in {target} gained access[ until {after.until}]"},
	{string(audit.UnmanagedKey), "op", "removed", "the unmanaged key {before.key}[ ({before.comment})] was removed from {target}"},
	{string(audit.SSHLogin), "logins", anyValue, "{logins} logins from {after.first} to {after.last} over SSH[ from {clients}] with {credential}" + certificateNote},
	{string(audit.LoginsUnseen), "after.last", "", "noded has not been able to see logins[ since {after.first}][: {cause}]"},
	{string(audit.LinesLost), "count", "", "{daemon}'s audit log may lack lines[ from {after.first} on], because the disk reported an error"},
	{string(audit.PersonChanged), "op", "added", "{target} gained access[ from {after.from}][ until {after.until}][; locked out: {after.denied}]"},
	{string(audit.PersonChanged), "op", "removed", "{target} lost access"},
	{string(audit.Deny), "after.denied", "false", "ended/end the lockout of {target} on this node"},
	{string(audit.Evict), "after.evicted", "false", "made/make this node accept {target} again"},
	{string(audit.JobSubmitted), "after.ignore_hooks", "true", "submitted/submit {job} with --ignore-hooks[: {op}]"},

	{state.KindAdmin, "after.administrator", "added", "added/add the administrator {target}[ on {after.on}][ from {after.from}][ until {after.until}]"},
	{state.KindAdmin, "after.administrator", "removed", "removed/remove the administrator {target}"},
	{state.KindGrants, "after.grant", "added", "added/add the grant {target}[: {contents}]"},
	{state.KindGrants, "after.grant", "removed", "removed/remove the grant {target}[, which had: {contents}]"},
	{state.KindGrants, "target", anyValue, "changed/change the grant {target}[: {changes}]"},
	{state.KindGrants, "grants", anyValue, "changed/change the grants {grants}"},
	{state.KindNodeChange, "after.role", "master-candidate", "promoted/promote {target} to master candidate"},
	{state.KindNodeChange, "after.role", "drained", "drained/drain {target}"},
	{state.KindNodeChange, "after.role", "offline", "set/set {target} offline"},
	{state.KindNodeChange, "before.role", "master-candidate", "demoted/demote {target}"},
}

// unseenCauses explains each cause of the event logins_unseen.
var unseenCauses = map[audit.UnseenCause]string{
	audit.UnseenLogLevel:       "sshd's LogLevel is below INFO",
	audit.UnseenJournalLevel:   "journald's MaxLevelStore is below info",
	audit.UnseenJournalStorage: "journald stores no entries",
	audit.UnseenNoLine:         "a login had no line in the journal",
	audit.UnseenJournalLost:    "the journal lost entries before noded had read them",
	audit.UnseenNoSystemd:      "the machine has no systemd journal",
	audit.UnseenNoSSHSetup:     "the cluster was created with --no-ssh-setup",
}
