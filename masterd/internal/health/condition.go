package health

import (
	"slices"

	"rolekey/internal/clocks"
	"rolekey/internal/finding"
	"rolekey/masterd/state"
)

// Condition names what is the matter with a node. Scripts and alerts use these names, and each
// is the code of a finding.
type Condition string

// The conditions.
const (
	Fork           Condition = "fork"
	NeedsTrust     Condition = "needs-trust"
	Evicted        Condition = "evicted"
	Unreachable    Condition = "unreachable"
	TooSlow        Condition = "slow"
	CannotWrite    Condition = "cannot-write"
	MasterdDown    Condition = "masterd-down"
	RefusesLog     Condition = "refuses-log"
	NotEnforcing   Condition = "not-enforcing"
	Behind         Condition = "behind"
	Stale          Condition = "stale"
	WrongClock     Condition = Condition(clocks.CodeWrong)
	GrantsHeld     Condition = "grants-held"
	Locked         Condition = "locked"
	CannotStore    Condition = "cannot-store"
	NoSSHKey       Condition = "no-ssh-key"
	SSHDRefuses    Condition = "sshd-refuses"
	Overruled      Condition = "overruled"
	Denying        Condition = "denying"
	GrantsWithheld Condition = "grants-withheld"
	NewHostKeys    Condition = "new-host-keys"
	WrongHostKeys  Condition = "wrong-host-keys"
	NotJoined      Condition = "not-joined"
	Offline        Condition = "offline"
	Unknown        Condition = "unknown"
	Joining        Condition = "joining"
	Unlocking      Condition = "unlocking"
	Updating       Condition = "updating"
	Healthy        Condition = "ok"
)

// Description explains a condition to people.
type Description struct {
	Condition Condition
	Level     finding.Severity
	Text      string // follows the name of a node
}

// descriptions lists the conditions, the worst first. Each has the level that verify gives it,
// except those about host keys, whose severity in verify depends on ssh_reach.
var descriptions = []Description{
	{Fork, finding.Error, "has seen two branches of the candidate map, so revoked access may be back"},
	{Evicted, finding.Error, "is evicted, but keeps the access of a master candidate"},
	{NeedsTrust, finding.Error, "refuses the newest map after a long absence"},
	{Unreachable, finding.Error, "does not answer"},
	{TooSlow, finding.Error, "is slow, and has not confirmed the map in time"},
	{CannotWrite, finding.Error, "cannot write its SSH keys"},
	{MasterdDown, finding.Error, "has no working masterd"},
	{RefusesLog, finding.Error, "refuses the master's log: the master was reverted to a snapshot, or one of the two lies"},
	{NotEnforcing, finding.Error, "does not enforce its map"},
	{Behind, finding.Error, "has an older map"},
	{Stale, finding.Error, "does not trust its map"},
	{NoSSHKey, finding.Error, "has no SSH key yet"},
	{SSHDRefuses, finding.Error, "has an sshd that refuses keys of the cluster"},
	{Overruled, finding.Error, "knew a newer map than the recovery"},
	{GrantsHeld, finding.Error, "renews no grants since a recovery"},
	{Locked, finding.Error, "is locked"},
	{CannotStore, finding.Error, "cannot store the cluster's data"},
	{WrongClock, finding.Error, "has a clock that differs from most others"},
	{Denying, finding.Warning, "denies people locally"},
	{GrantsWithheld, finding.Warning, "waits for root to confirm its grants"},
	{NewHostKeys, finding.Warning, "has new host keys or a new SSH port that you must accept or reject"},
	{WrongHostKeys, finding.Warning, "still has host keys or an SSH port that you rejected"},
	{NotJoined, finding.Warning, "has not joined"},
	{Offline, finding.Warning, "is set offline"},
	{Unknown, finding.Unknown, "is in an unknown state"},
	{Joining, finding.Busy, "is joining"},
	{Unlocking, finding.Busy, "was unlocked and gets its SSH key"},
	{Updating, finding.Busy, "gets the newest map"},
	{Healthy, finding.OK, "is up to date"},
}

// Descriptions returns all conditions, the worst first.
func Descriptions() []Description { return slices.Clone(descriptions) }

// IsCondition reports whether a code is that of a condition.
func IsCondition(code finding.Code) bool { return Condition(code).rank() >= 0 }

// makeFinding returns the finding that a node has the condition.
func (c Condition) makeFinding(n *state.Node, detail string) finding.Finding {
	d := c.Describe()
	return finding.Finding{
		Code:     finding.Code(c),
		Severity: d.Level,
		Subjects: finding.AboutNode(n.Name, detail),
		Text:     d.Text,
		Remedies: c.ListRemedies(n),
	}
}

// Describe returns the description of the condition.
func (c Condition) Describe() Description { return descriptions[c.rank()] }

func (c Condition) rank() int {
	return slices.IndexFunc(descriptions, func(d Description) bool { return d.Condition == c })
}
