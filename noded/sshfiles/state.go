package sshfiles

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// farFuture is a placeholder expiry time, for a block of keys that is only compared with a file and
// never written.
var farFuture = time.Date(9989, 1, 1, 0, 0, 0, 0, time.UTC)

// State fills in the given NodeState with the keys that authorized_keys actually contains, and with any
// problems of that file or of sshd's configuration.
func (f *Files) State(ctx context.Context, v *candmap.View, out *rpc.NodeState) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.recheckSSHD(ctx, v)
	if account, err := f.cfg.SSHD.Account(); err == nil && sshd.Managed(v) {
		out.SSHAccount = account.Name
		out.SSHOtherAccount = account.UID != os.Geteuid()
	}

	if f.keys.problem != nil {
		out.AddBlockFaults(fault.Fault{Code: fault.KeyFile, Text: f.keys.problem.Error()})
	}
	for _, path := range f.keys.report.Unsafe {
		out.AddBlockFaults(fault.Fault{
			Code: fault.KeyFile,
			Text: "sshd ignores the keys of the cluster because others can " +
				"write to this path (run chmod go-w and chown root): " + path,
		})
	}
	out.AddBlockFaults(slices.Concat(f.fromSSHD.refusals, fault.MakeList(fault.KeyFile, f.repairs.listContestedFiles(f.fromSSHD.client)...))...)

	set, err := f.cfg.SSHD.Settings(ctx)
	if err != nil || v.Map == nil {
		return
	}

	block, err := sshkeys.AuthorizedBlock(v.Map.Cluster, sshd.Authorized(v.Map.Map), farFuture, set.Options)
	if block.Cluster().IsZero() || err != nil {
		block = sshkeys.Block{}
	}
	block.Former = f.listForbiddenKeys(v)
	block.Listed = f.history().HasKey
	for _, c := range v.Map.Candidates {
		// Also look for the keys of the candidates that ssh_reach=master leaves out of the block.
		block.Former = append(block.Former, c.SSH...)
	}

	out.PeopleUntil = f.keys.lease
	out.StrictPenalties = set.HasStrictPenalties()
	out.SSHVerdicts = set.Verdicts(f.fromSSHD.asks)
	out.SSHNotes = set.ListNotes()
	if out.RefusedKeys, err = f.cfg.SSHD.JudgePeople(ctx, sshd.ListPeopleOn(v.Map.Map, f.cfg.Node, f.cfg.Now())); err != nil {
		out.AddBlockFaults(fault.Fault{Code: fault.SSHDSetup, Text: err.Error()})
	}

	for _, path := range f.listFiles(set) {
		if sshd.HasPath(set.Targets, path) {
			f.stateOfFile(path, block, out)
		} else {
			f.stateOfFile(path, block.Without(), out)
		}
	}

	// It is not a fault if a person's key also appears in a line that Rolekey did not write. RootKeys
	// reports such lines.
	out.Foreign = slices.DeleteFunc(out.Foreign, func(print string) bool {
		return slices.ContainsFunc(out.People, func(k cluster.SSHKey) bool { return sshkeys.Fingerprint(k) == print })
	})
}

// RecheckSSHD updates the result of Warnings, if sshd's configuration or the account has changed since
// the last call of Authorize.
func (f *Files) RecheckSSHD(ctx context.Context, v *candmap.View) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.recheckSSHD(ctx, v)
}

func (f *Files) recheckSSHD(ctx context.Context, v *candmap.View) {
	if hasAuthorized := f.fromSSHD.files != nil; !hasAuthorized || !sshd.Managed(v) {
		return
	}
	if set, err := f.cfg.SSHD.Current(ctx); err == nil { // Authorize reports an error
		f.recordSSHDState(set)
	}
}

// stateOfFile reads the key file at path, and adds the cluster's keys in that file to the given
// NodeState. It also reports any key of the given block that appears in a line that Rolekey did not
// write.
func (f *Files) stateOfFile(path string, block sshkeys.Block, out *rpc.NodeState) {
	text, err := readKeys(path)
	if err != nil {
		out.AddBlockFaults(fault.Fault{Code: fault.KeyFile, Text: err.Error()})
		return
	}

	for _, k := range f.owner().ListOwnKeys(text) {
		if k.Person != "" {
			out.People = append(out.People, k.Key)
			if k.Key.IsSecurityKey() {
				out.SecurityKeys = append(out.SecurityKeys, rpc.SecurityKeyLine{Fingerprint: k.Key.Fingerprint(), KeyOptions: k.Options})
			}
		} else {
			out.Authorized = append(out.Authorized, k.Key)
		}
	}

	for _, k := range f.listForeignKeys(path, f.owner(), text) {
		if k.InBlock {
			// Another program put this key into the cluster's block, and noded has not been able to
			// move it out.
			out.Authorized = append(out.Authorized, k.Key)
		}
	}

	if block.Cluster().IsZero() {
		return
	}
	_, report, err := sshkeys.Splice(text, block)
	if err != nil {
		return
	}

	for _, foreign := range report.Foreign {
		if print := sshkeys.Fingerprint(foreign.Key); !slices.Contains(out.Foreign, print) {
			out.Foreign = append(out.Foreign, print)
		}
	}
}

// Differences returns a message for each of the ssh client's files (known_hosts and the ssh_config
// drop-in) that does not match the roster.
func (f *Files) Differences(ctx context.Context, v *candmap.View) []string {
	f.mu.Lock()
	defer f.mu.Unlock()

	set, err := f.cfg.SSHD.Settings(ctx)
	if err != nil || v.Roster == nil || !sshd.Managed(v) {
		return nil
	}

	var out []string
	if sshd.ForbidsReach(v) {
		for _, path := range f.listClientFiles(set, v.Map.Cluster) {
			out = append(out, path+" still has entries of the cluster, although ssh_reach is none")
		}
		return out
	}

	from, err := f.clientFacts(set, v, true)
	if err != nil {
		return nil
	}

	if block, err := f.makeHostBlock(v.Map.Cluster, from.hosts); err == nil {
		if text, err := readKeys(set.KnownHosts.Path); err != nil {
			out = append(out, err.Error())
		} else if want, _, err := sshkeys.Splice(text, block); err != nil || !bytes.Equal(text, want) {
			out = append(out, fmt.Sprintf("The lines of the cluster in %s differ from the roster", set.KnownHosts.Path))
		}
	}

	// The drop-in follows a change of ssh_config in the next round. That is no difference from the roster.
	if written := f.client.from; written != nil {
		from.config.RosterHosts = written.config.RosterHosts
	}
	if want, err := from.dropIn(); err == nil && want != nil {
		if text, err := os.ReadFile(f.cfg.Paths.SSHDropIn()); err != nil || !bytes.Equal(text, want) {
			out = append(out, fmt.Sprintf("%s differs from the roster", f.cfg.Paths.SSHDropIn()))
		}
	}

	return out
}
