package auditsearch

import (
	"slices"
	"strings"

	"rolekey/internal/report/audit"
)

// concernsNode reports whether l is about the node Query.About. That is so if l names the node, if it records what
// happened on the node itself, or if it records a call of the node that was refused.
func (q Query) concernsNode(l *audit.Line) bool {
	// The master and the other candidates log changes and requests that concern any node.
	isRequest := l.Act == audit.RAPICalled || slices.Contains(changeActs, l.Act)
	isAboutOthers := isRequest || l.Act == audit.NodeAccess || l.Act == audit.HostKeysChanged
	switch {
	case !isAboutOthers && q.isNode(l.Node):
		return true
	case l.Outcome != audit.OK && !q.AboutID.IsZero() && l.PeerNode == q.AboutID.String():
		return true
	case l.Act == audit.RAPICalled:
		rest, isNodePath := strings.CutPrefix(l.Target, "/2/nodes/")
		name, _, _ := strings.Cut(rest, "/")
		return isNodePath && (q.isNode(name) || abbreviates(name, q.About))
	}

	return q.namesNode(l.Target) || q.namesNode(l.Op) || q.namesNode(l.Actor) ||
		q.changesNode(l.Before, l.After) || q.changesNode(l.After, l.Before)
}

// changesNode reports whether one of the values names the node, and the value with the same name in other does not.
func (q Query) changesNode(values, other audit.Values) bool {
	for name, v := range values {
		if q.namesNode(v) && !q.namesNode(other[name]) {
			return true
		}
	}
	return false
}

// namesNode reports whether one of the words in text is the node's name or UUID.
func (q Query) namesNode(text string) bool {
	for word := range strings.FieldsFuncSeq(text, separatesHostNames) {
		if q.isNode(word) || (!q.AboutID.IsZero() && len(word) == 36 && word == q.AboutID.String()) {
			return true
		}
	}
	return false
}

func (q Query) isNode(name string) bool {
	return strings.EqualFold(name, q.About) || abbreviates(q.About, name)
}

// abbreviates reports whether short is the host name full without its last labels.
func abbreviates(short, full string) bool {
	return len(full) > len(short) && full[len(short)] == '.' && strings.EqualFold(full[:len(short)], short)
}
