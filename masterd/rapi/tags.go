package rapi

import (
	"net/http"
	"slices"

	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
)

func (a *api) getNodeTags(r *http.Request) (any, error) {
	_, n, err := a.findNode(r)
	if err != nil {
		return nil, err
	}
	return append([]string{}, n.Tags...), nil
}

func (a *api) getClusterTags(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	return append([]string{}, s.Cluster.Tags...), nil
}

func (a *api) changeNodeTags(r *http.Request) (any, error) {
	node, err := a.resolveNodeName(r)
	if err != nil {
		return nil, err
	}
	return a.changeTags(r, wire.Tags{Kind: ops.TagsOfNode, Name: node})
}

func (a *api) changeClusterTags(r *http.Request) (any, error) {
	return a.changeTags(r, wire.Tags{Kind: ops.TagsOfCluster})
}

// changeTags queues a job that adds tags, or removes them if the method is DELETE. The tags come from
// "tag" query parameters, as in Ganeti, or from a JSON list in the body, which has room for more.
// Ganeti's client sends a node's tags in both.
func (a *api) changeTags(r *http.Request, t wire.Tags) (any, error) {
	if r.ContentLength != 0 {
		if err := decodeBody(r, &t.Tags); err != nil {
			return nil, err
		}
	}

	inQuery := paramTag.listValues(r.URL.Query())
	if t.Tags == nil {
		t.Tags = inQuery
	}
	if len(inQuery) > 0 && !slices.Equal(sortUnique(inQuery), sortUnique(t.Tags)) {
		return nil, refuseConflict(paramTag[0])
	}
	if len(t.Tags) == 0 {
		return nil, badRequest("Please name at least one tag, as in ?tag=NAME")
	}

	if r.Method == http.MethodDelete {
		return submitJob(a, r, ops.TagsDel, t)
	}
	return submitJob(a, r, ops.TagsSet, t)
}

func sortUnique(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
