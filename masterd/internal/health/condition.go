package health

import "slices"

// Level says how urgent something is. The levels are ordered, and only OK is green.
type Level int

// The levels.
const (
	OK        Level = iota
	Busy            // a change is on its way
	Uncertain       // nobody here knows
	Warning
	Error
)

// String returns the level as one word.
func (l Level) String() string { return [...]string{"ok", "busy", "unknown", "warning", "error"}[l] }

// Levels returns all levels, in their order.
func Levels() []Level { return []Level{OK, Busy, Uncertain, Warning, Error} }

// Condition names what is the matter with a node. Scripts and alerts use these names.
type Condition string

// The conditions.
const (
	Unreachable    Condition = "unreachable"
	CannotWrite    Condition = "cannot-write"
	MasterdDown    Condition = "masterd-down"
	NotEnforcing   Condition = "not-enforcing"
	Behind         Condition = "behind"
	Stale          Condition = "stale"
	GrantsHeld     Condition = "grants-held"
	Locked         Condition = "locked"
	CannotStore    Condition = "cannot-store"
	NoSSHKey       Condition = "no-ssh-key"
	SSHDRefuses    Condition = "sshd-refuses"
	Overruled      Condition = "overruled"
	Denying        Condition = "denying"
	GrantsWithheld Condition = "grants-withheld"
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
	Level     Level
	Singular  string // follows the name of one node
	Plural    string // follows the names of several
	Remedy    string // NODE stands for the node; empty: nothing is to be done
}

// descriptions lists the conditions, the worst first. Each has the level that verify gives it.
var descriptions = []Description{
	{Unreachable, Error, "does not answer", "do not answer", "on NODE: systemctl restart rolekey-noded; if the machine is gone: gnt-node modify -O yes NODE"},
	{CannotWrite, Error, "cannot write its SSH keys", "cannot write their SSH keys", "on NODE: noded check"},
	{MasterdDown, Error, "has no working masterd", "have no working masterd", "on NODE: systemctl restart rolekey-masterd; its log says why it stopped"},
	{NotEnforcing, Error, "does not enforce its map", "do not enforce their map", "on NODE: noded check, and see noded's log"},
	{Behind, Error, "has an older map", "have an older map", "gnt-cluster redist-conf"},
	{Stale, Error, "does not trust its map", "do not trust their map", "on NODE: see noded's log; check the clock"},
	{NoSSHKey, Error, "has no SSH key yet", "have no SSH key yet", "the master orders one within a minute; to do it at once: gnt-cluster verify --repair"},
	{SSHDRefuses, Error, "has an sshd that refuses keys of the cluster", "have an sshd that refuses keys of the cluster", "on NODE: noded check"},
	{Overruled, Error, "knew a newer map than the recovery", "knew a newer map than the recovery", "gnt-cluster verify"},
	{GrantsHeld, Error, "renews no grants since a recovery", "renew no grants since a recovery", "if its grants are right: gnt-cluster grants confirm NODE"},
	{Locked, Error, "is locked", "are locked", "on your workstation: gnt-cluster unlock NODE --identity FILE"},
	{CannotStore, Error, "cannot store the cluster's data", "cannot store the cluster's data", "on NODE: free or repair the disk of /var/lib/rolekey"},
	{Denying, Warning, "denies people locally", "deny people locally", "if the person is to lose all access: gnt-cluster admin remove NAME; if the denial is over, on NODE: noded deny --undo NAME"},
	{GrantsWithheld, Warning, "waits for root to confirm its grants", "wait for root to confirm their grants", "if the change was right: gnt-cluster grants confirm NODE"},
	{NotJoined, Warning, "has not joined", "have not joined", "on NODE: noded join -; if it will not join: gnt-node remove NODE"},
	{Offline, Warning, "is set offline", "are set offline", "when it is back, and if you trust it: gnt-node modify -O no NODE; if it is gone: gnt-node remove NODE"},
	{Unknown, Uncertain, "is in an unknown state", "are in an unknown state", ""},
	{Joining, Busy, "is joining", "are joining", ""},
	{Unlocking, Busy, "was unlocked and gets its SSH key", "were unlocked and get their SSH keys", ""},
	{Updating, Busy, "gets the newest map", "get the newest map", ""},
	{Healthy, OK, "follows", "follow", ""},
}

// Descriptions returns all conditions, the worst first.
func Descriptions() []Description { return slices.Clone(descriptions) }

// Describe returns the description of the condition.
func (c Condition) Describe() Description { return descriptions[c.rank()] }

func (c Condition) rank() int {
	return slices.IndexFunc(descriptions, func(d Description) bool { return d.Condition == c })
}
