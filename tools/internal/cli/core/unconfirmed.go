package core

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"rolekey/internal/safetext"
	"rolekey/tools/internal/apiclient"
)

// checkConfirmed returns an error if the command has shown unconfirmed data.
func (a *App) checkConfirmed() error {
	stale := a.GetUnconfirmed()
	if stale == nil {
		return nil
	}
	hint := "run the command on another candidate; if none knows a master, start any voter that is down, or see gnt-cluster recover --help"
	if names := strings.Join(stale.Locked, " "); names != "" {
		hint = "too many master candidates are locked; on your workstation: gnt-cluster unlock " + safetext.Line(names) + " --identity FILE"
	}
	return &ExitError{
		ExitNoQuorum,
		fmt.Sprintf("Not confirmed: this node last heard from the cluster %s ago, and shows what it knew then.\nhint: %s",
			stale.Age, hint),
	}
}

// markUnconfirmed adds the member unconfirmed_seconds to an object, or to each object of a list,
// if the data is unconfirmed.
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

// insertMember inserts a member at the beginning of an object.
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

// GetUnconfirmed returns nil unless the command has read data that no master has confirmed.
func (a *App) GetUnconfirmed() *apiclient.Unconfirmed {
	if a.Client == nil {
		return nil
	}
	return a.Client.GetUnconfirmed()
}
