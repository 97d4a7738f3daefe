package rolesync

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/internal/apiclient"
)

// Observe implements Cluster. A state that no majority confirms is an error.
func (c *Conn) Observe(ctx context.Context) (View, error) {
	v, err := readView(func(path string, out any) error { return c.Get(ctx, path, out) })
	if c.AsGanetiSync && cluster.CodeOf(err) == cluster.CodeConflict && !isUnreached(err) {
		return View{}, nil // without a record, the master refuses all requests of sync
	}
	if err == nil && c.GetUnconfirmed() != nil {
		err = errNoMajority
	}
	if err == nil {
		err = apiclient.Retry(ctx, func(bool) (err error) {
			v.ActiveJobs, err = listActiveJobs(ctx, c.Client)
			return err
		})
	}
	return v, err
}

var errNoMajority = cluster.Errorf(cluster.CodeNoQuorum, "Rolekey has no majority")

// ObserveHere asks the masterd of this node once, which needs no ssh. Any candidate answers. If
// confirmed is false, the view may be old, and has no jobs.
func ObserveHere(ctx context.Context, here *apiclient.Client) (v View, confirmed bool, err error) {
	v, err = readView(func(path string, out any) error { return here.GetOnce(ctx, path, out) })
	if err != nil || here.GetUnconfirmed() != nil {
		return v, false, err
	}
	v.ActiveJobs, err = listActiveJobs(ctx, here)
	return v, err == nil, err
}

func readView(get func(path string, out any) error) (v View, err error) {
	var info wire.Info
	var nodes []wire.Node
	if err = get("/2/info", &info); err == nil {
		err = get("/2/ganeti", &v.Record)
	}
	if err == nil {
		err = get("/2/nodes?bulk=1", &nodes)
	}

	v.Master = info.Master
	v.MayPromote = info.Rolekey.RAPIMayPromote
	v.FeatureLevel = info.Rolekey.FeatureLevel
	for _, n := range nodes {
		v.Members = append(v.Members, Member{
			Name:          n.Name,
			Joined:        n.Joined,
			Candidate:     n.MasterCandidate,
			Voter:         n.Voter,
			MasterCapable: n.MasterCapable,
			Reachable:     n.Reachable,
			Locked:        n.Locked,
			Offline:       n.Offline,
			Drained:       n.Drained,
			MasterdDown:   n.Health == "masterd-down",
		})
	}

	return v, err
}

// listActiveJobs returns the jobs of sync that have not ended.
func listActiveJobs(ctx context.Context, c *apiclient.Client) (ids []int64, err error) {
	var answer wire.QueryAnswer
	err = c.CallOnce(ctx, &apiclient.Request{
		Method: http.MethodPut,
		Path:   "/2/query/job",
		Out:    &answer,
		ID:     rpc.NewRequestID(),
		In: wire.Query{
			Fields:  []string{"id", "actor"},
			QFilter: json.RawMessage(`["|", ["=", "status", "queued"], ["=", "status", "waiting"], ["=", "status", "running"]]`),
		},
	})
	for _, row := range answer.Data {
		if len(row) != 2 {
			return nil, errors.New("read the list of jobs: a row has not two cells")
		}
		id, _ := row[0][1].(float64)
		if actor, _ := row[1][1].(string); textform.IsGanetiSyncActor(actor) {
			ids = append(ids, int64(id))
		}
	}
	return ids, err
}

// StoreRoles implements Cluster.
func (c *Conn) StoreRoles(ctx context.Context, roles wire.GanetiRoles) (stored wire.GanetiRolesStored, err error) {
	// Call would not repeat a request whose answer is lost. The serial number makes that safe.
	request := apiclient.Request{Method: http.MethodPut, Path: "/2/ganeti/roles", In: roles, Out: &stored, ID: rpc.NewRequestID()}
	err = apiclient.Retry(ctx, func(bool) error { return c.CallOnce(ctx, &request) })
	return stored, err
}

// StoreReport stores findings for verify.
func (c *Conn) StoreReport(ctx context.Context, findings []wire.GanetiFinding) error {
	return callWithin(ctx, callLimit, func(ctx context.Context) error {
		return c.Call(ctx, http.MethodPut, "/2/ganeti/report", wire.GanetiReport{Findings: findings}, nil)
	})
}

// SubmitRole implements Cluster.
func (c *Conn) SubmitRole(ctx context.Context, node cluster.Name, candidate bool) (job int64, err error) {
	err = c.Call(ctx, http.MethodPost, "/2/nodes/"+url.PathEscape(string(node))+"/modify", wire.NodeModify{MasterCandidate: &candidate}, &job)
	return job, err
}

// ListRemaining implements Cluster.
func (c *Conn) ListRemaining(ctx context.Context) (remaining.List, error) {
	var answer wire.Remaining
	err := c.Get(ctx, "/2/remaining", &answer)
	return answer.Remaining, err
}

// CancelJob implements Cluster.
func (c *Conn) CancelJob(ctx context.Context, job int64) error {
	return c.Call(ctx, http.MethodDelete, fmt.Sprintf("/2/jobs/%d", job), nil, nil)
}

// MoveMaster implements Cluster.
func (c *Conn) MoveMaster(ctx context.Context, to cluster.Name) error {
	defer c.Disconnect() // the former master would go on answering reads
	return c.Call(ctx, http.MethodPost, "/2/failover", wire.Failover{To: string(to)}, nil)
}

// AwaitJob implements Cluster.
func (c *Conn) AwaitJob(ctx context.Context, job int64) (JobEnd, error) {
	request := wire.WaitRequest{Fields: []string{"status", "error", "unreachable", "opresult"}}
	for {
		var reply *wire.WaitReply // nil: nothing has changed
		if err := c.PollJob(ctx, fmt.Sprintf("/2/jobs/%d/wait", job), request, &reply, true); err != nil {
			return JobEnd{}, err
		}
		if reply == nil {
			continue
		}
		if end, ended, err := decodeJob(job, reply.JobInfo); err != nil {
			return end, err
		} else if ended {
			end.Findings, end.Unread = c.readFindings(ctx, job)
			end.explainHidden(job)
			return end, nil
		}
		request.PreviousJobInfo = reply.JobInfo
		for _, entry := range reply.LogEntries {
			request.PreviousLogSerial = &entry.Serial
		}
	}
}

// explainHidden says how root can read the texts that the master has hidden. Sync does not fetch them
// with root's rights, because all users of Ganeti's remote API can read the output of a hook.
func (end *JobEnd) explainHidden(job int64) {
	explain := strings.NewReplacer(textform.HiddenText, fmt.Sprintf("a message of the job may name a person; to see it: rolekey job info %d", job))
	end.Failure = explain.Replace(end.Failure)
	for i, f := range end.Findings {
		end.Findings[i].Text = explain.Replace(f.Text)
	}
}

// readFindings asks for the whole job, because a wait has no field for its findings.
func (c *Conn) readFindings(ctx context.Context, job int64) (finding.List, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lostLimit) // the head start of a promotion may be over
	defer cancel()
	var j wire.Job
	err := c.GetOnce(ctx, fmt.Sprintf("/2/jobs/%d", job), &j)
	return j.Findings, err
}

// decodeJob decodes the fields that AwaitJob asks for.
func decodeJob(job int64, fields []json.RawMessage) (end JobEnd, ended bool, err error) {
	var status, failure string
	var unreachable []wire.Unreachable
	var results []json.RawMessage
	if len(fields) != 4 {
		return end, false, fmt.Errorf("read job %d: %d fields, want 4", job, len(fields))
	}
	err = errors.Join(json.Unmarshal(fields[0], &status), json.Unmarshal(fields[1], &failure),
		json.Unmarshal(fields[2], &unreachable), json.Unmarshal(fields[3], &results))
	if err != nil {
		return end, false, fmt.Errorf("read job %d: %w", job, err)
	}
	if status == "error" || status == "canceled" {
		return JobEnd{Failure: cmp.Or(joinLines(failure), fmt.Sprintf("job %d has the status %s", job, status))}, true, nil
	}
	for _, u := range unreachable {
		end.Late = append(end.Late, cluster.Name(u.Node))
	}
	end.Late = append(end.Late, listIncomplete(results)...)
	return end, status == "success", nil
}

// listIncomplete returns the nodes that have the map, but on which a part of the job is not done.
func listIncomplete(results []json.RawMessage) (nodes []cluster.Name) {
	for _, result := range results {
		var pairs [][2]string
		_ = json.Unmarshal(result, &pairs) // other results name no nodes
		for _, pair := range pairs {
			if pair[0] == opcode.ResultIncomplete {
				nodes = append(nodes, cluster.Name(pair[1]))
			}
		}
	}
	return nodes
}
