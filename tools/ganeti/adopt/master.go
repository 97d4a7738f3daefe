package adopt

import (
	"context"
	"errors"
	"net/http"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/host"
	"rolekey/tools/ganeti/rolesync"
	"rolekey/tools/ganeti/status"
)

// requestTimeout is the timeout for requests to Rolekey's master. It allows for an election or for the
// start of a new cluster.
const requestTimeout = time.Minute

// DialedMaster implements Master with a new connection for each call, because the master may move.
type DialedMaster struct{ SSH host.SSHOptions }

// ReadState implements Master.
func (m DialedMaster) ReadState(ctx context.Context, cfg ganeti.Config) (State, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	c := rolesync.Dial(cfg, m.SSH, rolesync.AsRoot)
	defer c.Close()

	var s State
	for _, part := range []struct {
		path string
		into any
	}{{"/2/info", &s.Info}, {"/2/nodes?bulk=1", &s.Nodes}, {"/2/administrators", &s.People}, {"/2/ganeti", &s.Record}, {"/2/grants", &s.Grants}} {
		if err := c.Get(ctx, part.path, part.into); err != nil {
			return State{}, err
		}
	}
	return s, nil
}

// StoreAdoption implements Master.
func (m DialedMaster) StoreAdoption(ctx context.Context, cfg ganeti.Config, mode cluster.GanetiMode) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	c := rolesync.Dial(cfg, m.SSH, rolesync.AsRoot)
	defer c.Close()
	return c.Call(ctx, http.MethodPut, "/2/ganeti", wire.GanetiAdoption{Mode: mode, UUID: cfg.UUID}, nil)
}

// CopyRoles implements Master.
func (m DialedMaster) CopyRoles(ctx context.Context, cfg ganeti.Config) (open []string, err error) {
	c := rolesync.Dial(cfg, m.SSH, rolesync.AsSync)
	defer c.Close()
	result, err := rolesync.Run(ctx, c, cfg, rolesync.Options{})
	if err == nil && result.Ignored != "" {
		err = errors.New(result.Ignored)
	}
	for _, issue := range result.Open {
		open = append(open, issue.Text)
	}
	return open, err
}

// StoreReport implements Master.
func (m DialedMaster) StoreReport(ctx context.Context, cfg ganeti.Config) error {
	c := rolesync.Dial(cfg, m.SSH, rolesync.AsSync)
	defer c.Close()
	_, err := status.Refresh(ctx, c, m.SSH)
	return err
}
