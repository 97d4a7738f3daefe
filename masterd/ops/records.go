package ops

import (
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/state"
)

// The audit log entries of the operations that run without a job. They are specified in
// docs/reference/audit-events.rst.
var (
	userRecord = record[state.RAPIUserChange]{
		kind: state.KindRAPIUser,
		describe: func(e *audit.Event, c Commit, b state.RAPIUserChange) {
			e.Target = b.Name
			e.Before = describeUser(c.Before, b.Name)
			e.After = describeUser(c.After, b.Name)
		},
	}

	adminCertRecord = record[state.RAPIAdminChange]{
		kind: state.KindRAPIAdmin,
		describe: func(e *audit.Event, _ Commit, b state.RAPIAdminChange) {
			e.Target = b.Name
			if !b.Digest.IsZero() {
				e.After = audit.Values{"permission": string(b.Permission), "digest": b.Digest.String()}
			}
		},
	}

	rapiCertRecord = record[state.RAPICertChange]{kind: state.KindRAPICert}

	suspendedRecord = record[state.ReturnedConfirm]{
		kind: state.KindReturnedConfirm,
		describe: func(e *audit.Event, _ Commit, b state.ReturnedConfirm) {
			e.Target = string(b.Holder) + " " + b.Name
		},
	}

	dismissalRecord = record[state.RemainingDismiss]{
		kind: state.KindRemainingDismiss,
		describe: func(e *audit.Event, _ Commit, b state.RemainingDismiss) {
			e.Target = strings.Join(b.IDs, ",")
			e.Before = audit.Values{}
			for i, text := range b.Entries[:min(len(b.Entries), len(b.IDs))] {
				e.Before[b.IDs[i]] = text
			}
		},
	}

	grantsRecord = record[state.GrantsChange]{
		kind: state.KindGrants,
		describe: func(e *audit.Event, c Commit, _ state.GrantsChange) {
			e.Before, e.After = DiffFields(indexGrants(c.Before), indexGrants(c.After))
		},
	}

	confirmationRecord = record[state.GrantsConfirm]{
		kind: state.KindGrantsConfirm,
		describe: func(e *audit.Event, c Commit, b state.GrantsConfirm) {
			e.Target = JoinNodeNames(c.Before, b.Nodes)
		},
	}

	renewalRecord = record[state.GrantRenewal]{
		kind:     state.KindGrantRenewal,
		describe: func(e *audit.Event, _ Commit, b state.GrantRenewal) { e.Target = b.Grant },
	}

	valueRecord = record[state.GrantValueChange]{
		kind: state.KindGrantValue,
		describe: func(e *audit.Event, c Commit, b state.GrantValueChange) {
			e.Target = b.Kind + " " + b.Name
			e.Before, e.After = describeValue(c.Before, b.Kind, b.Name), describeValue(c.After, b.Kind, b.Name)
		},
	}

	restartRecord = record[state.RestartOverrideChange]{
		kind: state.KindRestartOverride,
		describe: func(e *audit.Event, c Commit, b state.RestartOverrideChange) {
			var nodes []cluster.NodeID
			for _, due := range b.Override.Due {
				nodes = append(nodes, due.Node)
			}
			e.Target = b.Unit
			e.After = audit.Values{"nodes": JoinNodeNames(c.Before, nodes), "ignored": JoinNodeNames(c.Before, b.Override.Ignored)}
		},
	}

	personCertRecord = record[state.PersonIssue]{
		kind: state.KindPersonIssue,
		describe: func(e *audit.Event, _ Commit, b state.PersonIssue) {
			cert := b.Certificate
			e.Target = cert.Person
			e.After = audit.Values{
				"grant":     cert.Grant,
				"authority": cert.Authority,
				"serial":    cert.Serial.String(),
				"not_after": cert.Until.Format(time.RFC3339),
			}
		},
	}

	drainRecord = record[state.ClusterChange]{kind: state.KindClusterChange}

	archiveRecord = record[state.JobArchive]{kind: state.KindJobArchive}

	joinTokenRecord = record[state.JoinTokenCreate]{
		kind: state.KindJoinTokenCreate,
		act:  audit.JoinTokenCreated,
		describe: func(e *audit.Event, _ Commit, b state.JoinTokenCreate) {
			e.Target = string(b.Record.Name)
			e.After = audit.Values{"record": b.Record.ID.String()}
		},
	}

	revokedJoinTokenRecord = record[state.JoinTokenRevoke]{
		kind: state.KindJoinTokenRevoke,
		act:  audit.JoinTokenRevoked,
		describe: func(e *audit.Event, _ Commit, b state.JoinTokenRevoke) {
			e.Target = b.ID.String()
		},
	}
)
