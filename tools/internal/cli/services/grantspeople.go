package services

import (
	"context"
	"fmt"
	"strings"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
	"rolekey/tools/internal/output"
)

// heldCount sums up the certificates of a person for one grant.
type heldCount struct {
	valid, revoked int
	assumed        bool // a recovered state may lack some
	ends           *time.Time
}

func countHeld(p wire.PersonGrant) (n heldCount) {
	for _, c := range p.Certificates {
		switch {
		case c.Serial == "":
			n.assumed = true
		case c.Revoked:
			n.revoked++
		default:
			n.valid++
		}
		if n.ends == nil || c.NotAfter.After(*n.ends) {
			n.ends = &c.NotAfter
		}
	}
	return n
}

// listDoubts says what is special about the grant of a person.
func (n heldCount) listDoubts(p wire.PersonGrant) (texts []string) {
	if p.Problem != "" {
		texts = append(texts, p.Problem)
	}
	if n.revoked > 0 {
		texts = append(texts, fmt.Sprintf("%d revoked certificate(s) have not expired", n.revoked))
	}
	if n.assumed {
		texts = append(texts, "certificates from shortly before the recovery are not known")
	}
	return texts
}

// listPersonRows returns the lines of gnt-cluster grants status that are about people.
func listPersonRows(people []wire.PersonGrant) (rows []grantRow) {
	for _, p := range people {
		n, status := countHeld(p), "allowed"
		if p.Problem != "" {
			status = "refused"
		} else if n.valid > 0 {
			status = "fetched"
		}
		rows = append(rows, grantRow{node: grants.ToAdmin + p.Person, grant: p.Grant, status: status, ends: n.ends, problem: strings.Join(n.listDoubts(p), "; ")})
	}
	return rows
}

// ListGrantItems returns the part of gnt-cluster admin show that is about grants.
func ListGrantItems(held []wire.PersonGrant) []output.Item {
	var lines []output.Item
	for _, p := range held {
		n := countHeld(p)
		texts := append([]string{fmt.Sprintf("%d valid certificate(s)", n.valid)}, n.listDoubts(p)...)
		if n.ends != nil {
			texts = append(texts, "the last one expires at "+output.FormatTime(*n.ends))
		}
		lines = append(lines, output.Item{Key: p.Grant, Value: strings.Join(texts, "; ")})
	}
	if len(lines) == 0 {
		return nil
	}
	return []output.Item{{Key: "Grants", Value: lines}}
}

// AwaitRevoked waits until the nodes have the revocation lists that follow from a change of an
// administrator's certificate. r is nil if that has revoked nothing.
func AwaitRevoked(ctx context.Context, a *core.App, r *wire.PeopleRevoked) error {
	if r == nil {
		return nil
	}
	for _, w := range r.Warnings {
		a.PrintWarning("WARNING: %s", w)
	}
	if r.Job == 0 { // a warning says why
		return &core.ExitError{Code: core.ExitPending, Text: ""}
	}
	state, err := jobrun.AwaitJob(ctx, a, r.Job, jobrun.NewOwnFollower(a, r.Job))
	if err == nil {
		err = state.DecodeError(r.Job)
	}
	if err != nil {
		return err
	}
	return reportLateGrants(a, state.Unreachable)
}
