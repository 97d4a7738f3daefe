package state

import (
	"rolekey/cluster"
	"rolekey/internal/settings"
)

// LevelSettings is the feature level from which the roster contains settings, and from
// which commands and members of that level are written. At that level every node can read
// them.
const LevelSettings = 2

// LevelSSH is the level from which SSH keys can be shared, stored elsewhere, have another
// type, and be changed for many nodes at once. Nodes can also change their own host keys.
const LevelSSH = 3

// LevelRenew is the level from which nodes follow the authorities and gossip keys in the
// roster.
const LevelRenew = 3

// LevelRAPI is the level from which the state contains users of the remote API.
const LevelRAPI = 3

// LevelRepair is the level from which nodes repair their own files when the master asks
// them to.
const LevelRepair = 3

// LevelAnswers is the level from which jobs store the answer of a node that does not
// follow a change, and from which an administrator can keep nodes out of the candidate
// pool.
const LevelAnswers = 4

// LevelPeople is the level from which the map lists the people who log in to the nodes,
// and from which candidates can lock their data.
const LevelPeople = 4

// LevelGrants is the level from which nodes get grants: certificates, secrets and files for
// their services.
const LevelGrants = 5

// LevelLeaders is the level from which the map says who may move the master role, and
// from which voters follow only a leader that a majority supports.
const LevelLeaders = 6

// LevelVerbatim is the level from which the state keeps the comments of people's SSH keys, a grant
// can deliver a file without replacing its templates, and daily revocation lists have numbers of
// their own. From this level on, the state also records revocations.
const LevelVerbatim = 7

// LevelServices is the level from which each authority for services is rotated by itself, the
// master gives turns for restarts, and grants can have subjects and be for people.
const LevelServices = 7

// LevelKeyLimits is the level from which the record of revocations compares limits key by key,
// whoever had the key.
const LevelKeyLimits = 8

// LevelFindings is the level from which jobs store findings.
const LevelFindings = 8

// LevelInventory stores who has made a join token, and when keys end on a removed machine.
const LevelInventory = 8

// LevelEvidence is the level from which grants can have check and also_trust, and be renewed on request.
// The state then also stores the secrets that others know, and the services that a rotation left behind.
const LevelEvidence = 8

// LevelReadiness is the level from which the state records who can open the recovery key.
const LevelReadiness = 9

// levelMachineReach is the level from which the record of a removed machine omits the keys of
// candidates under ssh_reach=none.
const levelMachineReach = 9

// LevelHookTags is the level from which hooks receive the tags.
const LevelHookTags = 4

// leveled is a body that older releases may not understand; level returns the feature
// level that it needs.
type leveled interface {
	level() int
}

// raiser is a body that raises the feature level. A replica that does not know the new
// level must stop.
type raiser interface {
	raises() int
}

// mayEmit refuses a command that some nodes could not read yet.
func (s *State) mayEmit(b body) error {
	l, ok := b.(leveled)
	if !ok || l.level() <= s.FeatureLevel {
		return nil
	}
	return cluster.Errorf(cluster.CodeConflict, "it needs feature level %d, and the cluster is at level %d", l.level(), s.FeatureLevel).
		WithHint("%s", s.LevelHint())
}

// MaxTags returns the current limit of tags for an object.
func (s *State) MaxTags() int {
	if s.FeatureLevel < LevelSettings {
		return MaxTagsLevel1
	}
	return MaxTags
}

func (c *SetMaster) level() int {
	if c.Anew {
		return LevelLeaders
	}
	return 1
}

func (c *ClusterChange) level() int { return LevelSettings }

func (c *AdmissionCreate) level() int {
	if c.Record.Person != "" {
		return LevelInventory
	}
	if len(c.Record.Tags) > 0 {
		return LevelScopes
	}
	if c.Record.Remote {
		return LevelGrants
	}
	if c.Record.Any() {
		return LevelSettings
	}
	return 1
}

func (c *ParamsChange) level() int { return settings.FindLogLevel(&c.Params) }

func (c *SSHKeysChange) level() int { return LevelSSH }

func (c *HostKeysClaim) level() int { return LevelSSH }

func (c *HostKeysDecision) level() int { return LevelSSH }

func (c *sharedWire) level() int { return LevelSSH }

func (c *caWire) level() int { return LevelRenew }

func (c *NodesCerts) level() int { return LevelRenew }

func (c *gossipKeysWire) level() int { return LevelRenew }

func (c *rapiUserWire) level() int { return LevelRAPI }

func (c *RAPIAdminChange) level() int { return LevelRAPI }

func (c *rapiCertWire) level() int { return LevelRAPI }

func (c *AdminChange) level() int {
	if c.Set != nil && (len(c.Set.Comments)+len(c.Set.Options) > 0 || c.Set.Scope != nil) {
		return LevelVerbatim
	}
	return LevelPeople
}

func (c *LockChange) level() int { return LevelPeople }

func (c *grantValueWire) level() int { return LevelGrants }

func (c *GrantIssue) level() int { return LevelGrants }

func (c *GrantsConfirm) level() int { return LevelGrants }

func (c *NodeChange) level() int {
	if c.Maintenance {
		return levelMaintenance
	}
	if c.Held != nil {
		return LevelGaneti
	}
	if c.Isolate || c.Unmark {
		return LevelScopes
	}
	if c.StaysOut != nil {
		return LevelAnswers
	}
	return 1
}

func (c *JobSubmit) level() int {
	if c.Person != "" {
		return LevelVerbatim
	}
	if c.Revokes {
		return LevelAnswers
	}
	return 1
}

func (c *FeatureLevel) raises() int { return c.Level }

func (g *genesisWire) raises() int { return g.FeatureLevel }
