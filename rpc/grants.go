package rpc

import (
	"fmt"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// GrantsRequest asks the master for the calling node's grants, which define the certificates, secrets
// and files that its services receive.
type GrantsRequest struct {
	Have []cluster.Digest `json:"have"` // grants.Commitment hashes of the secrets and files that the node already has
}

// GrantsReply holds a node's grants, the service CAs, and the secrets and files that the node lacks.
// The node verifies the reply against the hashes in the roster.
type GrantsReply struct {
	List   grants.List  `json:"list"`
	Trust  grants.Trust `json:"trust"`
	CRLs   []GrantCRLs  `json:"crls"` // revocation lists for each CA, in the order of Trust.Authorities
	Values []GrantValue `json:"values"`
}

// GrantCRLs holds the certificate revocation lists of one service CA, in DER. There is one list for
// each of the CA's root certificates, in the same order.
type GrantCRLs struct {
	Lists [][]byte `json:"lists"`
}

// GrantValue is the content of a secret or file that a grant delivers. It is redacted when formatted
// with package fmt.
type GrantValue struct {
	Salt  []byte `json:"salt"`
	Value []byte `json:"value"`
}

// Format implements fmt.Formatter. It prints "[redacted]" for every verb.
func (GrantValue) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("[redacted]")) }

// GrantCertsRequest asks the master to issue service certificates for the calling node's grants. The
// master takes only the public keys from the signing requests; names and validity dates come from its
// own state.
type GrantCertsRequest struct {
	// List is the hash of the list of grants on which the request is based.
	List     cluster.Digest `json:"list"`
	Requests []GrantCSR     `json:"requests"`
}

// GrantCSR asks for the certificate of one grant.
type GrantCSR struct {
	Grant string `json:"grant"`
	CSR   []byte `json:"csr"` // certificate signing request (PKCS#10, DER)
}

// GrantCertsReply has the certificates in the order of the requests, in DER.
type GrantCertsReply struct {
	Certificates [][]byte `json:"certificates"`

	// Time is the master's current time.
	Time time.Time `json:"time,omitzero"`
}

// GrantsSettleRequest asks a node to wait until its services' credential files are up to date, and to
// report their state. The node replies when the files match the hashes Trust (the service CAs) and List
// (its grants), or after WaitMS.
type GrantsSettleRequest struct {
	Trust  cluster.Digest `json:"trust"`
	List   cluster.Digest `json:"list"`
	Full   bool           `json:"full"`    // wait for new certificates, too, not only for revocations and removals
	WaitMS int64          `json:"wait_ms"` // maximum wait in milliseconds; 0 means reply immediately

	// Units lists additional systemd units to report in GrantsReport.Services, up to MaxAskedUnits,
	// separated by spaces.
	Units string `json:"units,omitempty"`

	// SendTrust asks the node to fill in GrantsReport.Authorities.
	SendTrust bool `json:"send_trust,omitempty"`

	// Check asks the node to connect to its services and report their certificates in
	// GrantReport.Presented.
	Check bool `json:"check,omitempty"`
}

// MaxAskedUnits is how many units GrantsSettleRequest.Units may name.
const MaxAskedUnits = 64

// GrantsReport is the reply to a GrantsSettleRequest. It describes the credential files on a node and
// the state of the services that use them.
type GrantsReport struct {
	// Trust is the hash of the grants.Trust (the service CAs and their revocations) that the node's
	// files match.
	Trust cluster.Digest `json:"trust"`

	// List is the hash of the list of grants that the files match, except as reported in Grants.
	List   cluster.Digest `json:"list"`
	Grants []GrantReport  `json:"grants"`

	// Units lists the systemd units that have not loaded their changed credential files yet.
	Units []UnitReport `json:"units"`

	// Problem explains why the credential files are not up to date with the map. It is empty if they
	// are.
	Problem string `json:"problem,omitempty"`

	// Services has the state of every systemd unit that the node's grants refer to.
	Services []ServiceReport `json:"services,omitempty"`

	// Roots lists the root certificates of every grant that has a ca.pem on disk.
	Roots []RootsReport `json:"roots,omitempty"`

	// Authorities holds the service CAs that the node trusts. It is set only if the request had
	// SendTrust, and the CAs match the hash in the request's Trust field.
	Authorities *grants.Trust `json:"authorities,omitempty"`
}

// GrantReport describes the state of one grant's files on a node. A grant whose files still exist is
// reported even if the node is not entitled to the grant.
type GrantReport struct {
	Name string `json:"name"`

	// Missing is true if the node has none of the grant's files.
	Missing  bool `json:"missing,omitempty"`
	Outdated bool `json:"outdated,omitempty"` // the files belong to an earlier version of the node's grants

	// Ends is when the certificate expires.
	Ends time.Time `json:"ends,omitzero"`

	// Renews is when the node will renew the certificate.
	Renews  time.Time `json:"renews,omitzero"`
	Serial  string    `json:"serial,omitempty"`
	Problem string    `json:"problem,omitempty"` // what is wrong with the grant on this node; empty if nothing

	// Cause classifies Problem. It is empty if no known cause applies.
	Cause string `json:"cause,omitempty"`

	// Value is the salted hash (grants.Commitment) of the secret or file that the node has.
	Value cluster.Digest `json:"value,omitzero"`

	// Presented is the serial number of the service's certificate. The node reads it by connecting to
	// the address in the grant's "check" setting. If that check fails, Unchecked has the reason. Both
	// fields are empty while the service is loading its files.
	Presented string `json:"presented,omitempty"`
	Unchecked string `json:"unchecked,omitempty"`

	// Unanswered is set together with Unchecked if the checked port sent nothing, or did not finish the
	// TLS handshake in time. The service may then still be using an old certificate. The field
	// distinguishes this case from a port that does not speak TLS.
	Unanswered bool `json:"unanswered,omitempty"`
}

// The values of GrantReport.Cause.
const (
	GrantCauseFiles = "files" // somebody changed the files, modes or owners; the node can rewrite them
	GrantCauseGroup = "group" // the Unix group for the grant's files does not exist on the node
)

// RootsReport lists the root certificates in the files of one grant. A certificate on disk may not have
// been loaded by the grant's service. Only the field Requested and ServiceReport.Confirmed prove that
// the service uses a certificate.
type RootsReport struct {
	Grant string `json:"grant"`

	// Trusted has the hashes of the DER form of the certificates in ca.pem.
	Trusted []cluster.Digest `json:"trusted"`

	// Issuer is the hash of the root certificate that signed cert.pem. It is zero if there is no
	// cert.pem, or if its issuer is not trusted.
	Issuer cluster.Digest `json:"issuer,omitzero"`

	// Requested holds the CA subjects (as in x509.Certificate.RawSubject) that the service listed when
	// it asked for a client certificate, in the TLS handshake made for GrantReport.Presented. They may
	// include removed root certificates and unrelated CAs. An empty list proves nothing.
	Requested [][]byte `json:"requested,omitempty"`

	// NoClientAuth is true if that handshake completed without a request for a client certificate.
	NoClientAuth bool `json:"no_client_auth,omitempty"`
}

// ServiceState is the run state of a systemd unit.
type ServiceState string

// The run states of a systemd unit.
const (
	ServiceActive   ServiceState = "active"
	ServiceStarting ServiceState = "starting" // the unit is starting, or is stopping as part of a restart
	ServiceStopped  ServiceState = "stopped"  // the unit is stopped or has failed
	ServiceAbsent   ServiceState = "absent"   // the machine has no such unit
	ServiceUnknown  ServiceState = "unknown"  // systemd does not run, or does not answer
)

// ServiceReport is the state of a systemd unit that uses the files of a grant.
type ServiceReport struct {
	Unit         string       `json:"unit"`
	State        ServiceState `json:"state"`
	CannotReload bool         `json:"cannot_reload,omitempty"` // the unit has no ExecReload
	Died         bool         `json:"died,omitempty"`          // the unit exited at its last reload or restart, and has not run since

	// StaleCRL lists the grants whose certificate revocation lists have changed since the unit started.
	// Such a change alone does not trigger a restart.
	StaleCRL []string `json:"stale_crl,omitempty"`

	Failed     bool `json:"failed,omitempty"`      // the unit is stopped because it has failed
	StartLimit bool `json:"start_limit,omitempty"` // the unit has hit systemd's start rate limit

	// Watched is true if the node watches whether the service opens its files, and reports that in Unopened.
	Watched bool `json:"watched,omitempty"`

	// Unopened lists the changed credentials for which the unit was reloaded, but with no evidence that
	// the service uses them.
	Unopened []UnopenedPart `json:"unopened,omitempty"`

	// Confirmed lists the parts of a grant (certificate, roots and so on) that the service is known to
	// have loaded. It is set only while the unit is active, has a main process and has not failed. The
	// keys are the names of the grants that have files on the node and that reload or restart the unit.
	//
	// A part is listed if its last change was before the start of the service's main process. Parts
	// that the grant does not have are listed, too. For any other part, the master can find proof only
	// in the TLS handshake with the grant's "check" address.
	Confirmed map[string][]grants.Part `json:"confirmed,omitempty"`

	// NoProcess is true if the unit is active but has no process. Such a unit may exist only to pass
	// its restarts on to other units. It is displayed as stopped but, unlike a stopped unit, does not
	// block restarts on other nodes.
	NoProcess bool `json:"no_process,omitempty"`

	// Failure is the reason why the unit is considered failed, although systemd may report it as active
	// or starting. If Failure is set, Failed is true and State is ServiceStopped, so the unit blocks
	// restarts on other nodes.
	Failure ServiceFailure `json:"failure,omitempty"`
}

// ServiceFailure is the reason why a systemd unit is considered failed even though it may have a
// running process.
type ServiceFailure string

// The values of ServiceFailure.
const (
	// FailureStarts means that the unit keeps failing to start. It is cleared once the unit has stayed
	// up for 30 seconds.
	FailureStarts ServiceFailure = "starts"

	// FailureTurn means that the unit did not become healthy within two minutes of a restart. Healthy
	// means that it has stayed up for 10 seconds and answers on the port in the grant's "check"
	// setting. The failure is cleared once that is the case.
	FailureTurn ServiceFailure = "turn"
)

// UnopenedPart describes a changed part of a grant, such as the certificate. The systemd unit was
// reloaded for the change but has not been restarted since, so the service may not have loaded the part.
type UnopenedPart struct {
	Grant string        `json:"grant"`
	Part  grants.Part   `json:"part"`
	State UnopenedState `json:"state"`

	// Since is the time of the earliest change after which the service has not opened the file.
	Since time.Time `json:"since"`
}

// UnopenedState classifies a changed file for which there is no proof that the service has loaded it.
type UnopenedState string

// The values of UnopenedState.
const (
	// UnopenedLoading means that the reload may still be in progress.
	UnopenedLoading UnopenedState = "loading"

	// UnopenedUnconfirmed means that the file was opened soon enough after the reload, or that the
	// service is not expected to open the file. A CA rotation does not wait for a file in this state.
	UnopenedUnconfirmed UnopenedState = "unconfirmed"

	// UnopenedStale means that the service read the file when it started, but not within 20 seconds of
	// the reload.
	UnopenedStale UnopenedState = "stale"
)

// RestartTurnRequest asks the master for a permit to restart a systemd unit on this node. The node keeps
// the permit until it reports the unit as active and stops listing it in GrantsReport.Units.
type RestartTurnRequest struct {
	Unit   string `json:"unit"`
	Urgent bool   `json:"urgent,omitempty"` // the certificate that the service has loaded is about to expire
}

// RestartTurnReply either permits the node to restart the unit, or gives the reason why the restart
// must wait.
type RestartTurnReply struct {
	Granted bool   `json:"granted"`
	Reason  string `json:"reason,omitempty"`

	// Blocked is true if the restart is refused because the unit is down or in an unknown state on
	// another node. It is false for other refusals, as when another node holds or urgently needs the
	// permission to restart, or this node has received that permission too often.
	Blocked bool `json:"blocked,omitempty"`
}

// UnitReport explains why a systemd unit has not loaded its changed credential files yet. The node
// starts reporting a unit just before it changes the first file. It stops when the unit has been
// reloaded, restarted or started after the last change.
type UnitReport struct {
	Unit    string    `json:"unit"`
	Since   time.Time `json:"since"`
	Problem string    `json:"problem"`
	Manual  bool      `json:"manual,omitempty"` // the node has no systemd, so the administrator must reload the service

	// Pending is true if nothing has failed: the reload or restart is due, in progress, or waiting for
	// the master's permission.
	Pending bool `json:"pending,omitempty"`
	Restart bool `json:"restart,omitempty"` // the unit needs a restart rather than a reload

	// Blocked is true if the master last refused the restart because the unit is down or in an unknown
	// state on another node (RestartTurnReply.Blocked). Problem has the reason.
	Blocked bool `json:"blocked,omitempty"`

	// FilesGone is true if one of the unit's grants was removed from the node, the reload or restart
	// after that has failed, and the unit is still running.
	FilesGone bool `json:"files_gone,omitempty"`
}
