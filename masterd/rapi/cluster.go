package rapi

import (
	"net/http"

	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
)

func (a *api) modifyCluster(r *http.Request) (any, error) {
	var m wire.ClusterModify
	if err := decodeBody(r, &m); err != nil {
		return nil, err
	}
	return submitJob(a, r, ops.ClusterSetParams, m)
}

func (a *api) renameCluster(r *http.Request) (any, error) {
	var m wire.ClusterRename
	if err := decodeBody(r, &m); err != nil {
		return nil, err
	}
	return submitJob(a, r, ops.ClusterRename, m)
}

func (a *api) getQueue(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	return wire.Queue{Drained: s.QueueDrained}, nil
}

func (a *api) drainQueue(r *http.Request) (any, error) {
	var q wire.Queue
	if err := decodeBody(r, &q, "drained"); err != nil {
		return nil, err
	}
	return runCall(a, r, ops.QueueDrain, q, a.commitDrain)
}

// redistributeConfig queues the job that delivers the map and the roster to all nodes again. In Ganeti,
// the same endpoint redistributes the cluster configuration.
func (a *api) redistributeConfig(r *http.Request) (any, error) {
	return submitJob(a, r, ops.ClusterRedistConf, wire.Redistribute{EvenIfDrained: hasFlag(r, flagEvenIfDrained)})
}

func (a *api) verifyCluster(r *http.Request) (any, error) {
	v := wire.Verify{IgnoreErrors: []string{}}
	if r.ContentLength != 0 {
		if err := decodeBody(r, &v); err != nil {
			return nil, err
		}
	}
	return submitJob(a, r, ops.ClusterVerify, v)
}
