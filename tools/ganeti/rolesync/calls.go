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
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/report/textform"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/client"
)

// Observe implements Cluster. It returns an error if no majority of the voters confirms the state that
// it has read.
func (c *Conn) Observe(ctx context.Context) (View, error) {
	v, err := readView(func(path string, out any) error { return c.Get(ctx, path, out) })
	if c.AsGanetiSync && cluster.CodeOf(err) == cluster.CodeConflict && !isUnreached(err) {
		// The master refuses all requests from sync if no Ganeti is adopted. An empty View represents
		// that state.
		return View{}, nil
	}
	if err == nil && c.GetUnconfirmed() != nil {
		err = errNoMajority
	}

	if err == nil {
		err = client.Retry(ctx, func(bool) (err error) {
			v.ActiveJobs, err = listActiveJobs(ctx, c.Client)
			return err
		})
	}
	return v, err
}

var errNoMajority = cluster.Errorf(cluster.CodeNoQuorum, "Rolekey has no majority")

// ObserveHere reads Rolekey's state from this node's masterd, without retries and without ssh. This
// works on any candidate. If confirmed is false, the view may be out of date and its ActiveJobs is
// empty.
func ObserveHere(ctx context.Context, here *client.Client) (v View, confirmed bool, err error) {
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

// listActiveJobs returns the IDs of the unfinished jobs that "rolekey ganeti sync" has submitted.
func listActiveJobs(ctx context.Context, c *client.Client) (ids []int64, err error) {
	var answer wire.QueryAnswer
	err = c.CallOnce(ctx, &client.Request{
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
	// Retry explicitly, because c.Call does not repeat a request whose response was lost. Repeating
	// this request is safe, since it carries the serial number of Ganeti's configuration.
	request := client.Request{Method: http.MethodPut, Path: "/2/ganeti/roles", In: roles, Out: &stored, ID: rpc.NewRequestID()}
	err = client.Retry(ctx, func(bool) error { return c.CallOnce(ctx, &request) })
	return stored, err
}

// StoreReport stores the findings of a comparison with Ganeti on the master, so that the verify command
// can show them.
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
	// Drop the connection afterwards, or later reads would still go to the previous master.
	defer c.Disconnect()
	return c.Call(ctx, http.MethodPost, "/2/failover", wire.Failover{To: string(to)}, nil)
}

// AwaitJob implements Cluster.
func (c *Conn) AwaitJob(ctx context.Context, job int64) (JobEnd, error) {
	return c.pollUntilEnd(ctx, job, true)
}

// AwaitPastJob implements Cluster.
func (c *Conn) AwaitPastJob(ctx context.Context, job int64) (JobEnd, error) {
	return c.pollUntilEnd(ctx, job, false)
}

// pollUntilEnd waits for a job to finish. If mustExist is true, it retries after the answer "not found".
func (c *Conn) pollUntilEnd(ctx context.Context, job int64, mustExist bool) (JobEnd, error) {
	request := wire.WaitRequest{Fields: []string{"status", "error", "unreachable", "opresult"}}
	for {
		var reply *wire.WaitReply // stays nil if the job has not changed
		if err := c.PollJob(ctx, fmt.Sprintf("/2/jobs/%d/wait", job), request, &reply, mustExist); err != nil {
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

// explainHidden replaces the placeholder for text that the master has redacted with the command that
// shows the text to the administrator. Sync does not fetch the text with root's rights, because it may
// be running as a Ganeti hook, whose output all users of Ganeti's remote API can read.
func (end *JobEnd) explainHidden(job int64) {
	const hidden = "a message of the job may name a person; to see it, on Rolekey's master: rolekey job info %d"
	explain := strings.NewReplacer(textform.HiddenText, fmt.Sprintf(hidden, job))
	end.Failure = explain.Replace(end.Failure)
	for i, f := range end.Findings {
		end.Findings[i].Text = explain.Replace(f.Text)
	}
}

// readFindings returns the findings of a job. It fetches the whole job, because the API's wait endpoint
// cannot return findings.
func (c *Conn) readFindings(ctx context.Context, job int64) (finding.List, error) {
	// Use a new timeout, because the caller's may be as short as headStart and may already have
	// expired.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shortCallLimit)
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

// listIncomplete returns the nodes that a job's results mark as incomplete: they have received the new
// candidate map, but part of the job's work is not done there.
func listIncomplete(results []json.RawMessage) (nodes []cluster.Name) {
	for _, result := range results {
		var pairs [][2]string
		_ = json.Unmarshal(result, &pairs) // results of any other shape list no nodes, so ignore the error
		for _, pair := range pairs {
			if pair[0] == opcode.ResultIncomplete {
				nodes = append(nodes, cluster.Name(pair[1]))
			}
		}
	}
	return nodes
}
