package wire

import (
	"time"

	"rolekey/internal/grants"
)

// Grants describes what nodes get for their services.
type Grants struct {
	Text        string           `json:"text"` // as root wrote it
	Authorities []GrantAuthority `json:"authorities"`
	Values      []GrantValue     `json:"values"`
}

// GrantAuthority is an authority that issues certificates for services.
type GrantAuthority struct {
	Name        string     `json:"name"`
	Fingerprint string     `json:"fingerprint"` // SHA-256 of the certificate that issues
	NotAfter    time.Time  `json:"not_after"`
	Revoked     int        `json:"revoked"`
	Former      *time.Time `json:"former"` // until when a former certificate is trusted; null: there is none
}

// GrantValue is a secret or a file, without its content.
type GrantValue struct {
	Kind    string    `json:"kind"` // secret, file
	Name    string    `json:"name"`
	Size    int       `json:"size"`
	Changed time.Time `json:"changed"`
	UsedBy  []string  `json:"used_by"` // grants
}

// GrantsPut replaces the description of the grants.
type GrantsPut struct {
	Text   string `json:"text"`
	DryRun bool   `json:"dry_run"`
	Was    string `json:"was"` // SHA-256 of the text that was edited; "": replace whatever there is
}

// GrantsPlan says what a change means for the nodes.
type GrantsPlan struct {
	// Changed is false if the cluster had it already. It can be true although nothing changes for any node.
	Changed  bool             `json:"changed"`
	Nodes    []GrantsNodePlan `json:"nodes"` // only those whose grants change
	Warnings []string         `json:"warnings"`
	Job      int64            `json:"job"` // brings the change to the nodes; 0: none, or a dry run
	// Losses are those of the warnings that name files which only a node has, and which it
	// overwrites or deletes.
	Losses []string `json:"losses,omitempty"`
	// Units are those that the change reloads or restarts where they run.
	Units []GrantsUnitPlan `json:"units,omitempty"`
	// CutOff names the grants whose services refuse others after the change, for a time or for good.
	CutOff []string `json:"cut_off,omitempty"`
	// Unconfirmed says, for people, which units cannot confirm that they use new files, and how to change that.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
	// UnconfirmedUnchanged are those of Unconfirmed that are only about grants that stay as they are.
	UnconfirmedUnchanged []string `json:"unconfirmed_unchanged,omitempty"`
}

// GrantsUnitPlan says where a change reloads or restarts a unit.
type GrantsUnitPlan struct {
	Unit    string   `json:"unit"`
	Restart bool     `json:"restart"`
	Nodes   []string `json:"nodes"`
}

// GrantRenew asks for new certificates on all nodes that have a grant.
type GrantRenew struct {
	Grant  string `json:"grant"`
	DryRun bool   `json:"dry_run,omitempty"`
}

// GrantsNodePlan names the grants of one node that a change adds, changes and removes.
type GrantsNodePlan struct {
	Node    string   `json:"node"`
	Added   []string `json:"added"`
	Changed []string `json:"changed"`
	Removed []string `json:"removed"`
	People  []string `json:"people,omitempty"` // scoped people who become root on the node
}

// GrantValuePut sets a secret or a file.
type GrantValuePut struct {
	Value []byte `json:"value"`
}

// GrantsConfirm names nodes whose grants root confirms; none: all.
type GrantsConfirm struct {
	Nodes  []string `json:"nodes"`
	DryRun bool     `json:"dry_run,omitempty"`
}

// GrantsStatus says what the services of the nodes have.
type GrantsStatus struct {
	Nodes []NodeGrants `json:"nodes"`
	// Authorities has all of them, also if nodes are named.
	Authorities []AuthorityStatus `json:"authorities,omitempty"`
	// People is for callers with the permission admin who name no node.
	People []PersonGrant `json:"people,omitempty"`
	// Warnings names the grants for nodes that do not exist.
	Warnings []string `json:"warnings,omitempty"`
	// WithheldScopes has a line for each node that enters a scope when root confirms it.
	WithheldScopes []string `json:"withheld_scopes,omitempty"`
}

// NodeGrants says what the services of one node have.
type NodeGrants struct {
	Node      string        `json:"node"`
	Error     string        `json:"error,omitempty"`     // why the node does not say
	Ends      *time.Time    `json:"ends"`                // when the last certificate ends that it got
	Withheld  []string      `json:"withheld"`            // grants that root must confirm first
	Held      bool          `json:"held"`                // after a recovery: the node keeps what it has until root confirms its grants
	Suspended bool          `json:"suspended,omitempty"` // it is held because a map that the recovery did not know gave it other grants
	Grants    []GrantState  `json:"grants"`
	Reloads   []GrantReload `json:"reloads"` // that failed, or are due
}

// Values of GrantState.Status.
const (
	GrantOK       = "ok"
	GrantMissing  = "missing"
	GrantOutdated = "outdated" // the files do not follow the latest change yet
	GrantProblem  = "problem"
)

// GrantState is one grant on one node.
type GrantState struct {
	Name    string     `json:"name"`
	Status  string     `json:"status"`
	Ends    *time.Time `json:"ends"` // of the certificate
	Renews  *time.Time `json:"renews"`
	Serial  string     `json:"serial,omitempty"`
	Problem string     `json:"problem,omitempty"`
	Unit    string     `json:"unit,omitempty"` // that is reloaded or restarted after a change
	// LoadedUnknown is set for a grant without a unit: Status says nothing of what the service has loaded.
	LoadedUnknown bool `json:"loaded_unknown,omitempty"`
	// Unconfirmed says, for people, why it is not known whether the service uses its newest files.
	Unconfirmed string `json:"unconfirmed,omitempty"`
	// Evidence says whether the unit uses the files: confirmed, unconfirmed, stopped or failed. Status is
	// ok for the first three. A grant without a unit has none, unless its check fails.
	Evidence grants.Evidence `json:"evidence,omitempty"`
}

// GrantReload is a unit that was not reloaded or restarted yet.
type GrantReload struct {
	Unit    string    `json:"unit"`
	Since   time.Time `json:"since"`
	Problem string    `json:"problem"`
	Manual  bool      `json:"manual,omitempty"`  // the node does not run systemd: root reloads the service
	Pending bool      `json:"pending,omitempty"` // nothing has failed: it is due, runs, or waits for its turn
	Restart bool      `json:"restart,omitempty"` // the unit is restarted, not reloaded
	Blocked bool      `json:"blocked,omitempty"` // the restart waits because the unit is down or unknown on another node
}

// GrantFile is the text of a file, with its templates.
type GrantFile struct {
	Value []byte `json:"value"`
}
