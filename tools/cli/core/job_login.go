package core

import (
	"context"
	"strconv"
	"strings"

	"rolekey/masterd/rapi/wire"
)

// ChangeLogin sends a request that changes or removes a user or a certificate of the remote API. It
// prints the IDs of any waiting jobs that the master has canceled as a result, and the join tokens
// that it has revoked.
func ChangeLogin(ctx context.Context, a *App, verb, path string, body any) error {
	var canceled wire.CanceledJobs
	if err := a.Client.Call(ctx, verb, path, body, &canceled); err != nil {
		return err
	}

	for _, node := range canceled.Tokens {
		a.PrintWarning("Revoked the join token for %s, which was made with this login.", node)
	}
	if len(canceled.IDs) == 0 {
		return nil
	}

	ids := make([]string, len(canceled.IDs))
	for i, id := range canceled.IDs {
		ids[i] = strconv.FormatInt(id, 10)
	}
	a.PrintWarning("Canceled the waiting jobs that were submitted with this login: %s", strings.Join(ids, ", "))
	return nil
}
