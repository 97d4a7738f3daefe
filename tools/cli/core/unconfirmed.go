package core

import (
	"bytes"
	"encoding/json"
	"fmt"

	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// checkConfirmed returns an error if the command has shown data that may be outdated, because the node
// could not confirm it with a majority of the voters.
func (a *App) checkConfirmed() error {
	stale := a.GetUnconfirmed()
	if stale == nil {
		return nil
	}

	hint := "run the command on another candidate; if none knows a master, start any voter that is down, or see gnt-cluster recover --help"
	if len(stale.Locked) > 0 {
		hint = "too many master candidates are locked; " + safetext.Line(finding.DescribeUnlock(stale.Locked...))
	}
	return &console.ExitError{
		Code: console.ExitNoQuorum,
		Text: fmt.Sprintf("Not confirmed: this node last heard from the cluster %s ago, and shows what it knew then.\nhint: %s",
			stale.Age, hint),
	}
}

// markUnconfirmed marks JSON output as possibly outdated if the answering node could not confirm the
// data with a majority of the voters. It then adds the field unconfirmed_seconds to v, or to each
// element if v is a list. Confirmed data is returned unchanged.
func (a *App) markUnconfirmed(v any) (any, error) {
	stale := a.GetUnconfirmed()
	if stale == nil {
		return v, nil
	}

	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}

	mark := fmt.Appendf(nil, `{"unconfirmed_seconds":%d`, int(stale.Age.Seconds()))
	var list []json.RawMessage
	if json.Unmarshal(text, &list) != nil {
		return insertMember(text, mark), nil
	}
	for i, element := range list {
		list[i] = insertMember(element, mark)
	}
	return list, nil
}

// insertMember inserts a field at the beginning of a JSON object. The parameter begin consists of
// the opening brace and that field. A value that is not an object is returned unchanged.
func insertMember(object json.RawMessage, begin []byte) json.RawMessage {
	rest, ok := bytes.CutPrefix(object, []byte("{"))
	switch {
	case !ok:
		return object
	case bytes.HasPrefix(rest, []byte("}")):
		return append(bytes.Clone(begin), rest...)
	}
	return append(append(bytes.Clone(begin), ','), rest...)
}

// GetUnconfirmed returns details if the command has read data that no majority of the voters has
// confirmed, and nil otherwise.
func (a *App) GetUnconfirmed() *client.Unconfirmed {
	if a.Client == nil {
		return nil
	}
	return a.Client.GetUnconfirmed()
}
