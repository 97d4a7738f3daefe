package release

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/client"
	"rolekey/tools/ganeti/rolesync"
)

const (
	// readTimeout is the timeout for one read request. It is short because "rolekey ganeti release" can
	// continue without an answer from Rolekey's master.
	readTimeout   = 15 * time.Second
	changeTimeout = 5 * time.Minute
)

// Client implements Cluster with the remote API.
type Client struct {
	Master *rolesync.Conn // connection to Rolekey's master, with root's rights
	Here   *client.Client // client for this node's masterd
}

var errNoMajority = cluster.Errorf(cluster.CodeNoQuorum, "Rolekey has no majority")

// read gets the API resource at path from the master, and decodes it into out. If the request to
// the master fails, read tries this node's masterd instead, but still returns the first error. An
// answer that no majority has confirmed also yields an error. The boolean result reports whether
// any answer was decoded.
func (c Client) read(ctx context.Context, path string, out any) (known bool, err error) {
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	err = c.Master.Get(limited, path, out)
	switch {
	case err == nil && c.Master.GetUnconfirmed() != nil:
		return true, errNoMajority
	case err == nil:
		return true, nil
	case errors.Is(err, context.DeadlineExceeded):
		err = cluster.Errorf(cluster.CodeNoQuorum, "no master of Rolekey has answered within %s", readTimeout)
	}

	limited, cancel = context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return c.Here.Get(limited, path, out) == nil, err
}

// readLatest gets the API resource at path from this node's masterd or, failing that, from the master.
// Unlike read, it accepts an answer that no majority has confirmed, so it is meant for lists that are
// only shown to the user.
func (c Client) readLatest(ctx context.Context, path string, out any) error {
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if c.Here.Get(limited, path, out) == nil {
		return nil
	}
	if known, err := c.read(ctx, path, out); !known {
		return err
	}
	return nil
}

// ReadRecord implements Cluster.
func (c Client) ReadRecord(ctx context.Context) (record wire.Ganeti, err error) {
	_, err = c.read(ctx, "/2/ganeti", &record)
	return record, err
}

// ListMembers implements Cluster.
func (c Client) ListMembers(ctx context.Context) (nodes []wire.Node, err error) {
	err = c.readLatest(ctx, "/2/nodes?bulk=1", &nodes)
	return nodes, err
}

// ListAccess implements Cluster.
func (c Client) ListAccess(ctx context.Context) (people, granted []string, err error) {
	var list []wire.Person
	if err := c.readLatest(ctx, "/2/administrators", &list); err != nil {
		return nil, nil, err
	}
	for _, p := range list {
		people = append(people, p.Name)
	}
	granted, err = c.listGrants(ctx)
	return people, granted, err
}

func (c Client) listGrants(ctx context.Context) (names []string, err error) {
	var stored wire.Grants
	if err := c.readLatest(ctx, "/2/grants", &stored); err != nil || stored.Text == "" {
		return nil, err
	}
	config, err := grants.Parse("the cluster's grants", stored.Text)
	if err != nil {
		return nil, err
	}
	for _, g := range config.Grants {
		names = append(names, g.Name)
	}
	return names, nil
}

// StopSSH implements Cluster. The master refuses --ssh-reach=none while Ganeti depends on Rolekey's SSH
// keys (mode GanetiFull). So StopSSH first switches to the mode GanetiPeopleOnly.
func (c Client) StopSSH(ctx context.Context, record wire.Ganeti) ([]cluster.Name, error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()

	if record.Mode == cluster.GanetiFull {
		people := wire.GanetiAdoption{Mode: cluster.GanetiPeopleOnly, UUID: record.UUID}
		if err := c.Master.Call(ctx, http.MethodPut, "/2/ganeti", people, nil); err != nil {
			return nil, fmt.Errorf("change the mode of the adoption: %w", err)
		}
	}

	if _, err := c.runJob(ctx, "/2/modify", wire.ClusterModify{SSHReach: new(cluster.ReachNone)}); err != nil {
		return nil, fmt.Errorf("set --ssh-reach=none: %w", err)
	}

	// Redistribute the configuration to get a confirmation from every node. The job above contacts no
	// node if an earlier run has already stored the setting.
	return c.runJob(ctx, "/2/redistribute-config", nil)
}

// runJob submits a job and waits for it to finish. It returns the nodes that have not confirmed the
// job's change.
func (c Client) runJob(ctx context.Context, path string, request any) ([]cluster.Name, error) {
	var job int64
	if err := c.Master.Call(ctx, http.MethodPut, path, request, &job); err != nil {
		return nil, err
	}
	end, err := c.Master.AwaitJob(ctx, job)
	if err == nil && end.Failure != "" {
		err = errors.New(end.Failure)
	}
	return end.Late, err
}

// EndAdoption implements Cluster.
func (c Client) EndAdoption(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if err := c.Master.Call(ctx, http.MethodDelete, "/2/ganeti", nil, nil); err != nil {
		return fmt.Errorf("delete the record of the adoption: %w", err)
	}
	return nil
}
