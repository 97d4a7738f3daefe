package rpc

import (
	"fmt"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// GrantsRequest asks the master what this node gets for its services.
type GrantsRequest struct {
	Have []cluster.Digest `json:"have"` // secrets and files that the node has already, by grants.Commitment
}

// GrantsReply says what the node gets. The node compares it with the hashes in the roster.
type GrantsReply struct {
	List   grants.List  `json:"list"`
	Trust  grants.Trust `json:"trust"`
	CRLs   []GrantCRLs  `json:"crls"` // in the order of Trust.Authorities
	Values []GrantValue `json:"values"`
}

// GrantCRLs are the lists of revoked certificates of one authority, in DER: one for each of
// its roots, in their order.
type GrantCRLs struct {
	Lists [][]byte `json:"lists"`
}

// GrantValue is the content of a secret or file. It is never printed.
type GrantValue struct {
	Salt  []byte `json:"salt"`
	Value []byte `json:"value"`
}

// Format implements fmt.Formatter for every verb.
func (GrantValue) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("[redacted]")) }

// GrantCertsRequest asks for certificates for grants of this node. The master takes only the
// keys from the requests: names and dates follow from its own state.
type GrantCertsRequest struct {
	// List is the hash of the list of grants on which the request is based.
	List     cluster.Digest `json:"list"`
	Requests []GrantCSR     `json:"requests"`
}

// GrantCSR asks for the certificate of one grant.
type GrantCSR struct {
	Grant string `json:"grant"`
	CSR   []byte `json:"csr"` // PKCS#10, DER
}

// GrantCertsReply has the certificates in the order of the requests, in DER.
type GrantCertsReply struct {
	Certificates [][]byte `json:"certificates"`
	// Time is that of the master. Releases up to 0.4.0 send none, and answer a repeated request with the
	// same certificates even if those are dated ahead.
	Time time.Time `json:"time,omitzero"`
}

// GrantsSettleRequest asks a node whether its services have what the map says. The node
// answers when its files follow Trust and List, or when the time is over.
type GrantsSettleRequest struct {
	Trust  cluster.Digest `json:"trust"`
	List   cluster.Digest `json:"list"`
	Full   bool           `json:"full"`    // wait for new certificates, too, not only for revocations and removals
	WaitMS int64          `json:"wait_ms"` // 0: answer at once
	// Units names further units for GrantsReport.Services, separated by spaces, at most
	// MaxAskedUnits. Releases before 0.3.0 refuse a request that has it.
	Units string `json:"units,omitempty"`
	// SendTrust asks for GrantsReport.Authorities. Releases before 0.3.0 refuse a request that has it.
	SendTrust bool `json:"send_trust,omitempty"`
	// Check asks for GrantReport.Presented. Releases before 0.4.0 refuse a request that has it.
	Check bool `json:"check,omitempty"`
}

// MaxAskedUnits is how many units GrantsSettleRequest.Units may name.
const MaxAskedUnits = 64

// GrantsReport says what the services of a node have.
type GrantsReport struct {
	// Trust is the hash of the trust document that the node's files match.
	Trust cluster.Digest `json:"trust"`
	// List is the hash of the list of grants that the files match, except as reported in Grants.
	List   cluster.Digest `json:"list"`
	Grants []GrantReport  `json:"grants"`
	// Units lists the units that have not loaded their files yet.
	Units []UnitReport `json:"units"`
	// Problem says why the files do not follow what the map says; "" if they do.
	Problem string `json:"problem,omitempty"`
	// Services has every unit that the node's grants name. Releases before 0.3.0 send none.
	Services []ServiceReport `json:"services,omitempty"`
	// Roots has every grant with a ca.pem on the disk. Releases before 0.3.0 send none.
	Roots []RootsReport `json:"roots,omitempty"`
	// Authorities is what the node trusts, if it was asked and that has the digest in the request.
	Authorities *grants.Trust `json:"authorities,omitempty"`
}

// GrantReport says how one grant is on the node's disk. There is also one for each grant whose
// files are still there although the node does not get it.
type GrantReport struct {
	Name string `json:"name"`
	// Missing is true if the node has none of the grant's files.
	Missing  bool `json:"missing,omitempty"`
	Outdated bool `json:"outdated,omitempty"` // the files are those of an earlier list
	// Ends is when the certificate expires.
	Ends time.Time `json:"ends,omitzero"`
	// Renews is when the node will renew the certificate.
	Renews  time.Time `json:"renews,omitzero"`
	Serial  string    `json:"serial,omitempty"`
	Problem string    `json:"problem,omitempty"` // why something is not as it should be
	// Cause classifies Problem. It is empty if no known cause applies.
	Cause string `json:"cause,omitempty"`
	// Value is the grants.Commitment of the secret or file that the node has.
	Value cluster.Digest `json:"value,omitzero"`
	// Presented is the serial number of the certificate at the address in the grant's key check.
	// Unchecked says why there is none. Both are empty while the unit is loading its files.
	Presented string `json:"presented,omitempty"`
	Unchecked string `json:"unchecked,omitempty"`
	// Unanswered is set with Unchecked if the port sent nothing, or did not finish in time. Unlike a
	// port that does not speak TLS, it may hide an earlier certificate. Releases up to 0.4.0 send none.
	Unanswered bool `json:"unanswered,omitempty"`
}

// What GrantReport.Problem is about.
const (
	GrantCauseFiles = "files" // others changed files, modes or owners; the node can write them again
	GrantCauseGroup = "group" // the node has no such group
)

// RootsReport says which roots the files of one grant have. Only Requested and
// ServiceReport.Confirmed prove that the grant's service uses them.
type RootsReport struct {
	Grant string `json:"grant"`
	// Trusted has the hashes of the DER form of the certificates in ca.pem.
	Trusted []cluster.Digest `json:"trusted"`
	// Issuer is the hash of the root that signed cert.pem. It is zero if there is none, or if it is not trusted.
	Issuer cluster.Digest `json:"issuer,omitzero"`
	// Requested has the subjects, as in x509.Certificate.RawSubject, that the server named in its request
	// for a client certificate, in the handshake of GrantReport.Presented. They may be those of dropped
	// roots and of other authorities. An empty list proves nothing. Releases up to 0.4.0 send none.
	Requested [][]byte `json:"requested,omitempty"`
}

// ServiceState says whether a unit runs.
type ServiceState string

// The states of a unit.
const (
	ServiceActive   ServiceState = "active"
	ServiceStarting ServiceState = "starting" // or stopping, on the way to a restart
	ServiceStopped  ServiceState = "stopped"  // or failed
	ServiceAbsent   ServiceState = "absent"   // the machine has no such unit
	ServiceUnknown  ServiceState = "unknown"  // systemd does not run, or does not answer
)

// ServiceReport is the state of a unit that a grant names.
type ServiceReport struct {
	Unit         string       `json:"unit"`
	State        ServiceState `json:"state"`
	CannotReload bool         `json:"cannot_reload,omitempty"` // it has no ExecReload
	Died         bool         `json:"died,omitempty"`          // it ended at its last reload or restart, and has not run since
	// StaleCRL names the grants whose revocation lists changed after the unit started. A changed
	// list alone restarts nothing.
	StaleCRL []string `json:"stale_crl,omitempty"`

	// Releases before 0.4.0 send none of the following.

	Failed     bool `json:"failed,omitempty"`      // it is stopped because it has failed
	StartLimit bool `json:"start_limit,omitempty"` // systemd refuses to start it so often
	// Watched is true if the node watches whether the service opens its files, and reports that in Unopened.
	Watched bool `json:"watched,omitempty"`
	// Unopened has the changes for which the unit was reloaded, without evidence that it uses them.
	Unopened []UnopenedPart `json:"unopened,omitempty"`

	// Releases up to 0.4.0 send none of the following, so they confirm nothing.

	// Confirmed has, for grants with reload or restart, the parts that have not changed since before the
	// unit's running main process started; that includes parts which the grant lacks. Every other part
	// is unconfirmed, unless the handshake of the key check confirms it, which the master decides.
	Confirmed map[string][]grants.Part `json:"confirmed,omitempty"`
	// NoProcess is set if the unit is active without a process. It is shown as stopped. It blocks no
	// turn, because it may pass its restart on to other units.
	NoProcess bool `json:"no_process,omitempty"`
	// Failure says why the unit has failed although systemd may call it active or starting. With it,
	// Failed is set and State is ServiceStopped, so the unit blocks the turns of other nodes.
	Failure ServiceFailure `json:"failure,omitempty"`
}

// ServiceFailure says why a unit that may have a process does not count as running.
type ServiceFailure string

// The failures.
const (
	// FailureStarts says that the unit's starts keep failing. It ends when one has lasted 30 seconds.
	FailureStarts ServiceFailure = "starts"
	// FailureTurn says that two minutes after a restart no start had lasted 10 seconds with an answer
	// from the port in the key check. It ends when one has.
	FailureTurn ServiceFailure = "turn"
)

// UnopenedPart is a changed part of a grant for which its unit was reloaded, and has not started since.
// Release 0.4.0 leaves out a part that anybody has opened.
type UnopenedPart struct {
	Grant string        `json:"grant"`
	Part  grants.Part   `json:"part"`
	State UnopenedState `json:"state"`
	// Since is the time of the first change that the service has not opened.
	Since time.Time `json:"since"`
}

// UnopenedState says what a missing confirmation means.
type UnopenedState string

// The states.
const (
	UnopenedLoading     UnopenedState = "loading"     // the reload may still be under way
	UnopenedUnconfirmed UnopenedState = "unconfirmed" // it was opened in time, or no open is expected; no phase waits
	UnopenedStale       UnopenedState = "stale"       // it was read at the unit's start, but not within 20 s of the reload
)

// RestartTurnRequest asks the master whether this node may restart a unit. The turn lasts until
// the node reports the unit as active and no longer lists it in GrantsReport.Units.
type RestartTurnRequest struct {
	Unit   string `json:"unit"`
	Urgent bool   `json:"urgent,omitempty"` // the certificate that the service has loaded is about to expire
}

// RestartTurnReply gives the turn, or says what the restart waits for.
type RestartTurnReply struct {
	Granted bool   `json:"granted"`
	Reason  string `json:"reason,omitempty"`
	// Blocked is true if the unit is down or in an unknown state on another node. A refusal without it means that
	// another node has the turn.
	Blocked bool `json:"blocked,omitempty"`
}

// UnitReport says why a unit has not loaded its files yet. A unit is listed from before the first
// file changes until it was reloaded, restarted or started after the last one.
type UnitReport struct {
	Unit    string    `json:"unit"`
	Since   time.Time `json:"since"`
	Problem string    `json:"problem"`
	Manual  bool      `json:"manual,omitempty"` // the node does not run systemd: root reloads the service
	// Pending is set if nothing has failed: the reload or restart is due, runs, or waits for its turn.
	Pending bool `json:"pending,omitempty"`
	Restart bool `json:"restart,omitempty"` // the unit is restarted, not reloaded
	// Blocked repeats the last RestartTurnReply.Blocked. Problem has the reason.
	Blocked bool `json:"blocked,omitempty"`
	// FilesGone is set if the unit runs, and its reload or restart has failed since the node lost one of
	// the unit's grants. Releases up to 0.7.0 send none.
	FilesGone bool `json:"files_gone,omitempty"`
}
