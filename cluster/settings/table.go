package settings

import (
	"time"

	"rolekey/cluster"
)

const day = 24 * time.Hour

// The maximum of PoolSize and the default of PeopleLease. They are constants so that other packages can
// re-export them as constants.
const (
	MaxPool            = 64
	DefaultPeopleLease = 30 * day
)

var addressMembers = []string{"master_address", "no_master_address"}

// The cluster settings, in the order in which "gnt-cluster info" shows them. The generated reference
// prints the comment of each setting after its Help text.
var (
	// A shorter lease makes a revocation take effect sooner on unreachable nodes. However, the nodes' maps
	// also become stale sooner when the master is down. See docs/concepts.rst#leases.
	MapLease = declare(Setting{
		Flag:      "map-lease",
		Member:    "lease_seconds",
		Label:     "lease",
		In:        InParams | InInit | InMap,
		Help:      "how long nodes trust a candidate map without hearing from the cluster",
		Kind:      Duration,
		Default:   FromDuration(2 * time.Minute),
		Min:       FromDuration(2 * time.Second),
		MinStored: FromDuration(time.Second),
		Max:       FromDuration(day),
		Level:     1,
		RAPI:      MayLower,
	})
	// With best_effort, there is no limit on how long a revoked node keeps its access to a node that is cut
	// off from the cluster.
	MapPolicy = declare(Setting{
		Flag:    "map-policy",
		Member:  "policy",
		Label:   "policy when stale",
		In:      InParams | InInit | InMap,
		Help:    "what a node does when its map lease has expired: refuse all other nodes (strict), or keep using its map (best_effort)",
		Kind:    Word,
		Default: FromWord(cluster.PolicyStrict),
		Words:   listWords(cluster.PolicyStrict, cluster.PolicyBestEffort),
		Level:   1,
		Lax:     "best_effort",
		Warnings: map[string]string{
			"best_effort": "Nodes without contact will continue with an old map, so there is no time limit for revoking a node that is cut off",
		},
	})
	// If you raise the number, the master promotes nodes at once. If you lower it, no node is demoted. See
	// docs/nodes.rst#how-many-candidates.
	PoolSize = declare(Setting{
		Flag:      "candidate-pool-size",
		Shorthand: "C",
		Member:    "candidate_pool_size",
		In:        InParams | InInit,
		Help:      "number of master candidates that the cluster maintains",
		Kind:      Number,
		Default:   Value{Number: 5},
		Min:       Value{Number: 1},
		Max:       Value{Number: MaxPool},
		Level:     1,
		RAPI:      MayChange,
	})
	// Set it together with --master-ip.
	MasterNetdev = declare(Setting{
		Flag:   "master-netdev",
		Member: "master_netdev",
		Groups: addressMembers,
		In:     InParams | InInit | InRoster,
		Help:   "network device for the cluster address",
		Kind:   Text,
		Level:  2,
	})
	// Without a prefix length, it is a single host address. "gnt-cluster modify --no-master-ip" removes the
	// cluster address. See docs/reference.rst#the-cluster-address.
	MasterIP = declare(Setting{
		Flag:   "master-ip",
		Member: "master_ip",
		Groups: addressMembers,
		In:     InParams | InInit | InRoster,
		Help:   "cluster address: an extra IP address that the master holds, such as 192.0.2.9/24",
		Kind:   Text,
		Level:  2,
	})
	// With "no", the nodes remove the cluster's lines from root's SSH files, and the master candidates destroy
	// their SSH keys. For "gnt-cluster init", the option is --no-ssh-setup.
	SSHSetup = declare(Setting{
		Flag:     "ssh-setup",
		Member:   "modify_ssh_setup",
		Alias:    "ssh_setup",
		Label:    "modify ssh setup",
		In:       InParams | InInit,
		Help:     "whether the cluster manages root's SSH keys and files",
		Kind:     Switch,
		Default:  FromBool(true),
		Level:    3,
		LogLevel: 1,
		Warnings: map[string]string{
			No: "The nodes will remove the cluster's keys and entries from root's SSH files. " +
				"Make sure that your own entries there are enough to reach the nodes by SSH",
		},
	})
	// When you change the type, the candidates get new keys while logins keep working. The same happens when
	// you change --ssh-key-bits, --ssh-key-mode or --ssh-key-storage. An unreachable candidate gets its key
	// later, and a node whose noded is stopped accepts only the old keys until noded runs again.
	//
	// A new type or size is refused if the configuration of an online node's sshd rejects it. If an online
	// node cannot tell, the change is made, and the command names the node and exits with 3. The same holds
	// for a node that rejects it if the command also revokes a permission.
	SSHKeyType = declare(Setting{
		Flag:       "ssh-key-type",
		Member:     "ssh_key_type",
		Alias:      "key_type",
		Groups:     []string{"ssh_key"},
		Label:      "ssh_key_type",
		In:         InParams | InInit | InRoster,
		Help:       "type of the candidates' SSH keys",
		Kind:       Word,
		Default:    FromWord(cluster.DefaultSSHSettings.KeyType),
		Words:      []string{"ed25519", "ecdsa", "rsa"},
		MayBeEmpty: true,
		Level:      3,
	})
	// The default is the smallest size of the key type.
	SSHKeyBits = declare(Setting{ // no Min or Max: cluster.ParseSSHKeySpec checks the size for each key type
		Flag:   "ssh-key-bits",
		Member: "ssh_key_bits",
		Alias:  "key_bits",
		Groups: []string{"ssh_key"},
		Label:  "ssh_key_bits",
		In:     InParams | InInit | InRoster,
		Help:   "size in bits of the candidates' SSH keys: 256, 384 or 521 for ecdsa, 3072 to 8192 for rsa",
		Kind:   Number,
		Level:  3,
	})
	// A candidate's own key never leaves its machine. A shared key is replaced whenever a candidate loses its
	// role. See docs/ssh.rst#ssh-between-nodes.
	SSHKeyMode = declare(Setting{
		Flag:       "ssh-key-mode",
		Member:     "ssh_key_mode",
		Alias:      "key_mode",
		In:         InParams | InInit | InRoster,
		Help:       "SSH keys of the candidates: each has its own (per-candidate), or all use the same key (shared)",
		Kind:       Word,
		Default:    FromWord(cluster.DefaultSSHSettings.KeyMode),
		Words:      listWords(cluster.KeyPerCandidate, cluster.KeyShared),
		MayBeEmpty: true,
		Level:      3,
		Lax:        "shared",
	})
	// With "agent", a candidate gets a new key whenever its noded restarts.
	SSHKeyStorage = declare(Setting{
		Flag:       "ssh-key-storage",
		Member:     "ssh_key_storage",
		Alias:      "key_storage",
		In:         InParams | InInit | InRoster,
		Help:       "where a candidate keeps its private SSH key: in a file, or only in noded's memory (agent)",
		Kind:       Word,
		Default:    FromWord(cluster.DefaultSSHSettings.Storage),
		Words:      listWords(cluster.StorageFile, cluster.StorageAgent),
		MayBeEmpty: true,
		Level:      3,
		Lax:        "file",
	})
	// A master that has failed is replaced automatically with either value. If the value is "master" and the
	// master hangs, run "gnt-cluster evict" on the other voters to make them elect a new one.
	FailoverBy = declare(Setting{
		Flag:     "failover-by",
		Member:   "failover_by",
		In:       InParams | InInit | InMap,
		Help:     "who may move the master role: any voter, by taking over (voters), or only the master, by handing over (master)",
		Kind:     Word,
		Default:  FromWord(cluster.FailoverByVoters),
		Words:    listWords(cluster.FailoverByVoters, cluster.FailoverByMaster),
		Level:    6,
		Lax:      "voters",
		Warnings: map[string]string{"voters": "Root on any voter will be able to take the master role"},
	})
	// With "none", only administrators can log in, and Rolekey leaves root's known_hosts and ssh configuration
	// alone. When you switch to "none", Rolekey closes the SSH sessions between nodes and lists any remaining
	// access. See docs/ssh.rst#no-ssh-between-nodes.
	SSHReach = declare(Setting{
		Flag:       "ssh-reach",
		Member:     "ssh_reach",
		In:         InParams | InInit | InMap,
		Help:       "which nodes may log in as root on the other nodes: all candidates, only the master, or none",
		Kind:       Word,
		Default:    FromWord(cluster.ReachCandidates),
		Words:      listWords(cluster.ReachCandidates, cluster.ReachMaster, cluster.ReachNone),
		Level:      1,
		WordLevels: map[string]int{"none": 7},
		Lax:        "candidates",
		Strict:     "none",
		Warnings:   map[string]string{"candidates": "Every candidate's SSH key will open every node: root on a candidate is root on all"},
		Notes: map[string]string{
			"none": "No node's SSH key will open another node, and sessions with these keys end. " +
				"gnt-cluster ssh will be refused; command and copyfile will need keys that Rolekey does not manage",
		},
	})
	// With "command", authorized_keys contains no keys of candidates, so only administrators can log in to a
	// node whose noded is stopped or whose map lease has expired. A node whose sshd already has another
	// AuthorizedKeysCommand keeps using the file, and "gnt-cluster verify" reports that node.
	SSHAuthorize = declare(Setting{
		Flag:    "ssh-authorize",
		Member:  "ssh_authorize",
		Alias:   "authorize",
		In:      InParams | InInit | InRoster,
		Help:    "how sshd learns the cluster's keys: file (from authorized_keys), or command (from noded at each login)",
		Kind:    Word,
		Default: FromWord(cluster.DefaultSSHSettings.Authorize),
		Words:   listWords(cluster.AuthorizeFile, cluster.AuthorizeCommand),
		Level:   3,
		Lax:     "file",
		Warnings: map[string]string{
			"command": "A node that is cut off from the cluster for longer than the map lease will " +
				"refuse the cluster's SSH keys: only the administrator's own keys will open it",
		},
	})
	// sshd enforces this expiry even if noded is not running. See docs/concepts.rst#leases.
	SSHLease = declare(Setting{
		Flag:    "ssh-lease",
		Member:  "ssh_lease_seconds",
		In:      InParams | InInit | InMap,
		Help:    "how long sshd accepts the candidates' keys without hearing from the cluster",
		Kind:    Duration,
		Default: FromDuration(day),
		Min:     FromDuration(time.Minute),
		Max:     FromDuration(30 * day),
		Level:   1,
		RAPI:    MayLower,
	})
	// The default is long because people must be able to log in to repair a cluster that has no master. See
	// docs/administrators.rst#access-during-an-outage.
	PeopleLease = declare(Setting{
		Flag:    "people-lease",
		Member:  "people_lease_seconds",
		In:      InParams | InInit | InMap,
		Help:    "how long sshd accepts the keys of administrators without hearing from the cluster",
		Kind:    Days,
		Default: FromDuration(DefaultPeopleLease),
		Min:     FromDuration(day),
		Max:     FromDuration(366 * day),
		Level:   4,
	})
	// With "no", the remote API cannot raise the number of candidates. A candidate that is removed
	// through the API is not replaced. Nodes that join with a token created through the API cannot
	// become candidates. Join tokens that were created earlier stay valid; "gnt-node tokens list" shows
	// them.
	RAPIMayPromote = declare(Setting{
		Flag:     "rapi-may-promote",
		Member:   "rapi_may_promote",
		In:       InParams | InMarks,
		Help:     "whether remote API users with write access can make nodes candidates",
		Kind:     Switch,
		Default:  FromBool(true),
		Level:    1,
		Lax:      Yes,
		Warnings: map[string]string{Yes: "A RAPI user with write access can make any master capable node a candidate, which has root's keys"},
		Notes: map[string]string{
			No: "Nodes that join with older join tokens from RAPI can still become candidates: " +
				"gnt-node tokens list shows these tokens, gnt-node tokens revoke ID revokes one",
		},
	})
	// Only a node with this flag can become a master candidate.
	RAPIMaySetCapable = declare(Setting{
		Flag:     "master-capability-rapi-modifiable",
		Member:   "master_capability_rapi_modifiable",
		In:       InParams | InMarks,
		Help:     "whether remote API users can change a node's master-capable flag",
		Kind:     Switch,
		Default:  FromBool(false),
		Level:    1,
		Lax:      Yes,
		Warnings: map[string]string{Yes: "A RAPI user with write access can make any node master capable"},
	})
	// You cannot raise the minimum while an administrator has a smaller key.
	MinRSABits = declare(Setting{
		Flag:      "min-rsa-bits",
		Member:    "min_rsa_bits",
		In:        InParams | InInit | InMap,
		Help:      "minimum size in bits of the administrators' RSA keys for SSH",
		Kind:      Number,
		Default:   Value{Number: cluster.DefaultMinRSABits},
		Min:       Value{Number: cluster.LeastRSABits},
		Max:       Value{Number: cluster.MostRSABits},
		Level:     7,
		IsMinimum: true,
	})
	// After a reboot, a candidate then waits for "gnt-cluster unlock"; a restart of the daemons needs no
	// unlocking. See docs/unlock.rst#turn-on-autolock.
	Autolock = declare(Setting{ // changed by its own job, which renews keys once the user proves able to unlock
		Flag:    "autolock",
		Member:  "autolock",
		In:      InRoster,
		Help:    "whether master candidates encrypt the key that protects their data, so that a stolen disk reveals no key",
		Kind:    Switch,
		Default: FromBool(false),
		Level:   4,
		Lax:     No,
	})
)

func listWords[T ~string](words ...T) []string {
	out := make([]string, len(words))
	for i, w := range words {
		out[i] = string(w)
	}
	return out
}
