package finding

import (
	"strings"

	"rolekey/internal/safetext"
)

// IfNotStolen is the condition of every advice to unlock a node. A thief can boot a stolen disk and
// wait for an administrator to send the key that decrypts it.
const IfNotStolen = "if you know that it is not stolen"

// AdviseUnlock returns the remedy that unlocks the master candidates with the given names. Without
// names, the command has a placeholder.
func AdviseUnlock[T ~string](nodes ...T) Remedy {
	var words []string
	for _, node := range nodes {
		words = append(words, safetext.QuoteWord(string(node)))
	}

	condition := IfNotStolen
	if len(nodes) != 1 {
		condition = "for each locked node, " + IfNotStolen
	}
	if len(nodes) == 0 {
		words = []string{"NODE"}
	}
	return RunOnWorkstation("gnt-cluster unlock " + strings.Join(words, " ") + " --identity FILE").WithCondition(condition)
}

// DescribeUnlock returns the remedy of AdviseUnlock as one phrase, for the hint of an error or the end
// of a message.
func DescribeUnlock[T ~string](nodes ...T) string {
	remedy := AdviseUnlock(nodes...)
	return remedy.DescribeUse() + ": " + remedy.Command
}
