package adopt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/textform"
	"rolekey/internal/task"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/status"
)

// Result is what an adoption has done.
type Result struct {
	Mode               cluster.GanetiMode `json:"mode"`
	Cluster            cluster.Name       `json:"cluster,omitempty"`
	UUID               cluster.UUID       `json:"uuid"`
	Steps              []string           `json:"steps"` // descriptions of the steps that were started
	SSHLeaseSeconds    uint32             `json:"ssh_lease_seconds"`
	PeopleLeaseSeconds uint32             `json:"people_lease_seconds"`
	Open               []string           `json:"open"` // problems left after copying the roles, and errors from "cluster verify"
	Warnings           []string           `json:"warnings"`
	// DemotionEndsSSH is true if no key was found with which a demoted node would keep its SSH access to
	// other nodes. All nodes must have been checked, none may still authorize a key of Ganeti, and no
	// key that root's ssh offers by default may give access to another node.
	DemotionEndsSSH bool                `json:"demotion_ends_ssh"`
	MachineKeys     []status.MachineKey `json:"machine_keys,omitempty"`
	Advice          []string            `json:"advice,omitempty"` // human-readable advice for the administrator
}

// verifyReport is the part of the output of "rolekey cluster verify --json" that the adoption uses.
type verifyReport struct {
	OK       bool                 `json:"ok"`
	Errors   []textform.VerifyRow `json:"errors"`
	Warnings []textform.VerifyRow `json:"warnings"`
}

func describeRow(f textform.VerifyRow) string {
	if f.Object == "cluster" {
		f.Name = "" // for cluster-wide findings, the name is Ganeti's placeholder "None"
	}
	return textform.FormatObstacle(strings.TrimSpace(f.Code+" "+f.Name)+": "+f.Text, f.Remedy)
}

// verifyCluster runs "rolekey cluster verify" and adds its findings to r.result. It first stores a
// report about the Ganeti nodes on the master, because verify fails without one.
func (r *run) verifyCluster(ctx context.Context) error {
	info := r.state.Info
	r.result.Cluster, r.result.UUID = info.Name, info.UUID
	r.result.SSHLeaseSeconds = info.Rolekey.SSHLeaseSeconds
	r.result.PeopleLeaseSeconds = info.Rolekey.PeopleLease
	r.result.Open = append(r.result.Open, r.openRoles...)

	if err := r.reportMachineKeys(ctx); err != nil {
		return err
	}
	if err := r.Master.StoreReport(ctx, r.cfg); err != nil {
		return fmt.Errorf("store the report for verify: %w", err)
	}

	report, err := r.fetchVerifyReport(ctx)
	for _, f := range report.Errors {
		r.result.Open = append(r.result.Open, describeRow(f))
	}
	for _, f := range report.Warnings {
		r.result.Warnings = append(r.result.Warnings, describeRow(f))
	}
	return err
}

func (s *snapshot) fetchVerifyReport(ctx context.Context) (report verifyReport, err error) {
	m, err := s.findMaster()
	if err != nil {
		return report, err
	}

	args := []string{"cluster", "verify", "--json"}
	result, err := m.RunRolekey(ctx, nil, args...)
	if err != nil {
		return report, err
	}

	if json.Unmarshal([]byte(result.Stdout), &report) != nil || (!report.OK && len(report.Errors) == 0) {
		return verifyReport{}, explainExit(result, args)
	}
	return report, nil
}

// reportMachineKeys inspects the nodes again after a full adoption, and adds to r.result the nodes' own
// SSH keys that still give access to other nodes. Demoting a node does not revoke such keys.
func (r *run) reportMachineKeys(ctx context.Context) error {
	if r.Mode != cluster.GanetiFull {
		return nil
	}

	errs := make([]error, len(r.nodes))
	task.ForEach(r.nodes, maxParallel, func(i int, n node) { r.nodes[i].facts, errs[i] = n.machine.Inspect(ctx) })
	if err := errors.Join(errs...); err != nil {
		return err
	}

	found := r.findMachineKeys(ctx)
	r.result.MachineKeys, r.result.Advice = found.Keys, found.ListAdvice(r.cfg, r.indexFacts(), r.planRecord().KeysBy)
	r.result.Advice = append(r.result.Advice, found.DescribeUnproved()...)
	r.result.DemotionEndsSSH = len(found.Keys)+len(found.Unknown)+len(found.Unproved) == 0 && !r.hasGanetiLines()
	return nil
}

// hasGanetiLines reports whether any node still authorizes one of Ganeti's keys. A program such as
// Puppet may have restored the lines that the adoption removed.
func (r *run) hasGanetiLines() bool {
	keys := ganeti.CollectKeys(r.cfg, r.indexFacts())
	return slices.ContainsFunc(r.nodes, func(n node) bool {
		lines, _ := keys.SplitLines(n.facts.Authorized)
		return len(lines) > 0
	})
}
