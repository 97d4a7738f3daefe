package main

import (
	"context"
	"fmt"
	"strings"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// findDemotionInAudit checks that one command shows node4's demotion on the master, and the refusal of its
// stolen certificate on each of the other nodes.
func (t *teller) findDemotionInAudit(ctx context.Context, demoted lab.Node, others []lab.Node) (string, error) {
	var run kit.Run
	_, err := kit.Until(ctx, patience, func(ctx context.Context) (err error) {
		run, err = t.c.Must(ctx, 0, t.master, "gnt-cluster", "audit", "--event", "change_committed,rpc_refused", "--separator", "|")
		if err != nil {
			return err
		}

		_, later, found := strings.Cut(run.Stdout, "|demoted "+demoted.Name)
		if !found {
			return fmt.Errorf("no line says that %s was demoted", demoted.Name)
		}
		for _, n := range others {
			if !strings.Contains(later, "|"+n.Name+"|node "+demoted.Name+"|could not call") {
				return fmt.Errorf("no line says that %s refused %s", n.Name, demoted.Name)
			}
		}
		return nil
	})
	return fmt.Sprintf("from the logs of %d nodes in %s", len(others)+1, ms(run.Took)), err
}
