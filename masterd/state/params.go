package state

import (
	"cmp"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/cluster/settings"
)

// Params are the replicated settings of the cluster. Package cluster/settings declares them.
type Params struct {
	CandidatePoolSize int                `json:"candidate_pool_size"`
	LeaseSeconds      uint32             `json:"lease_seconds"`
	SSHLeaseSeconds   uint32             `json:"ssh_lease_seconds"`
	Policy            cluster.Policy     `json:"policy"`
	SSHReach          cluster.SSHReach   `json:"ssh_reach"`
	SSHKeyMode        cluster.SSHKeyMode `json:"ssh_key_mode"`
	SSHSetup          bool               `json:"ssh_setup"` // whether the cluster manages SSH keys, like Ganeti's modify_ssh_setup

	// The following SSH fields default to cluster.DefaultSSHSettings. They are omitted when empty, so
	// that replicas of an earlier feature level can decode the parameters.
	SSHKeyType    string                `json:"ssh_key_type,omitempty"`
	SSHKeyBits    int                   `json:"ssh_key_bits,omitempty"`
	SSHKeyStorage cluster.SSHKeyStorage `json:"ssh_key_storage,omitempty"`
	SSHAuthorize  cluster.SSHAuthorize  `json:"ssh_authorize,omitempty"`

	PeopleLeaseSeconds uint32 `json:"people_lease_seconds,omitempty"` // 0 means DefaultPeopleLease

	FailoverBy cluster.FailoverBy `json:"failover_by,omitempty"` // empty means FailoverByVoters

	MinRSABits int `json:"min_rsa_bits,omitempty"` // minimum size of people's RSA keys; 0 means cluster.DefaultMinRSABits

	MasterAddress *cluster.MasterAddress `json:"master_address,omitempty"` // nil if the cluster has no such address

	// The next two settings limit what users of the remote API may do, so they can only be changed
	// through the master's local socket.
	RAPIMayPromote                 bool `json:"rapi_may_promote"`
	MasterCapabilityRAPIModifiable bool `json:"master_capability_rapi_modifiable"`
}

// DefaultParams are the settings of a new cluster.
var DefaultParams = makeDefaultParams()

func makeDefaultParams() (p Params) {
	for _, s := range settings.ListIn(settings.InParams) {
		settings.WriteSparse(s, &p, s.Default)
	}
	return p
}

func (p Params) check() error {
	for _, s := range settings.ListIn(settings.InParams) {
		if err := s.CheckStored(settings.ReadOrDefault(s, &p)); err != nil {
			return err
		}
	}
	if err := p.SSH().Check(); err != nil || p.MasterAddress == nil {
		return err
	}
	return p.MasterAddress.Check()
}

// writeToMap copies to m the settings that belong in the candidate map, except those that need a higher
// feature level than level.
func (p Params) writeToMap(m *candmap.Map, level int) {
	for _, s := range settings.ListIn(settings.InMap) {
		if s.Level <= max(level, 1) {
			settings.Write(s, m, settings.ReadOrDefault(s, &p))
		}
	}
}

// adoptParams takes over the settings in m during a recovery. It raises the feature level to what these
// settings need, since the cluster must have reached that level.
func (d *draft) adoptParams(m *candmap.Map) {
	d.Params.MinRSABits = 0 // use the default unless the map has this setting
	for _, s := range settings.ListIn(settings.InMap) {
		if v, ok := settings.Read(s, m); ok {
			settings.Write(s, &d.Params, v)
			d.FeatureLevel = max(d.FeatureLevel, s.FindValueLevel(v))
		}
	}
}

// DefaultPeopleLease is the default for how long people can still log in to a node that has lost
// contact with the cluster.
const DefaultPeopleLease = settings.DefaultPeopleLease

// PeopleLease returns how far ahead the expiry-time of people's SSH keys is set.
func (p Params) PeopleLease() time.Duration {
	return cmp.Or(time.Duration(p.PeopleLeaseSeconds)*time.Second, DefaultPeopleLease)
}

// LeastRSABits returns the minimum size of people's RSA keys.
func (p Params) LeastRSABits() int { return cmp.Or(p.MinRSABits, cluster.DefaultMinRSABits) }

// MovesMaster returns the setting FailoverBy or its default. It determines who may move the master role
// away from a working master.
func (p Params) MovesMaster() cluster.FailoverBy {
	return cmp.Or(p.FailoverBy, cluster.FailoverBy(settings.FailoverBy.Default.Word))
}

// SSH returns the settings for SSH keys.
func (p Params) SSH() cluster.SSHSettings {
	s := cluster.SSHSettings{KeyMode: p.SSHKeyMode, KeyType: p.SSHKeyType, KeyBits: p.SSHKeyBits, Storage: p.SSHKeyStorage, Authorize: p.SSHAuthorize}
	d := cluster.DefaultSSHSettings
	s.KeyType = cmp.Or(s.KeyType, d.KeyType)
	s.Storage = cmp.Or(s.Storage, d.Storage)
	s.Authorize = cmp.Or(s.Authorize, d.Authorize)
	return s
}

// ParamsPatch is a partial update of Params. Nil fields change nothing.
type ParamsPatch struct {
	CandidatePoolSize  *int              `json:"candidate_pool_size,omitempty"`
	LeaseSeconds       *uint32           `json:"lease_seconds,omitempty"`
	SSHLeaseSeconds    *uint32           `json:"ssh_lease_seconds,omitempty"`
	PeopleLeaseSeconds *uint32           `json:"people_lease_seconds,omitempty"`
	Policy             *cluster.Policy   `json:"policy,omitempty"`
	SSHReach           *cluster.SSHReach `json:"ssh_reach,omitempty"`
	SSHSetup           *bool             `json:"ssh_setup,omitempty"`

	FailoverBy *cluster.FailoverBy `json:"failover_by,omitempty"`
	MinRSABits *int                `json:"min_rsa_bits,omitempty"`

	SSHKeyMode    *cluster.SSHKeyMode    `json:"ssh_key_mode,omitempty"`
	SSHKey        *cluster.SSHKeySpec    `json:"ssh_key,omitempty"` // type and bits change together
	SSHKeyStorage *cluster.SSHKeyStorage `json:"ssh_key_storage,omitempty"`
	SSHAuthorize  *cluster.SSHAuthorize  `json:"ssh_authorize,omitempty"`

	RAPIMayPromote                 *bool `json:"rapi_may_promote,omitempty"`
	MasterCapabilityRAPIModifiable *bool `json:"master_capability_rapi_modifiable,omitempty"`

	MasterAddress   *cluster.MasterAddress `json:"master_address,omitempty"`
	NoMasterAddress bool                   `json:"no_master_address,omitempty"` // if true, the master address is removed
}

// Patch returns the parameters with the patch applied.
func (p Params) Patch(c ParamsPatch) Params {
	set(&p.CandidatePoolSize, c.CandidatePoolSize)
	set(&p.LeaseSeconds, c.LeaseSeconds)
	set(&p.SSHLeaseSeconds, c.SSHLeaseSeconds)
	set(&p.PeopleLeaseSeconds, c.PeopleLeaseSeconds)
	set(&p.Policy, c.Policy)
	set(&p.SSHReach, c.SSHReach)
	set(&p.SSHSetup, c.SSHSetup)
	set(&p.FailoverBy, c.FailoverBy)
	set(&p.MinRSABits, c.MinRSABits)

	set(&p.SSHKeyMode, c.SSHKeyMode)
	if c.SSHKey != nil {
		p.SSHKeyType, p.SSHKeyBits = c.SSHKey.Type, c.SSHKey.Bits
	}
	set(&p.SSHKeyStorage, c.SSHKeyStorage)
	set(&p.SSHAuthorize, c.SSHAuthorize)

	set(&p.RAPIMayPromote, c.RAPIMayPromote)
	set(&p.MasterCapabilityRAPIModifiable, c.MasterCapabilityRAPIModifiable)
	if c.MasterAddress != nil || c.NoMasterAddress {
		p.MasterAddress = c.MasterAddress
	}
	return p
}

// FlagPatch is a partial update of a node's flags. Nil fields change nothing.
type FlagPatch struct {
	MasterCandidate *bool `json:"master_candidate,omitempty"`
	Drained         *bool `json:"drained,omitempty"`
	Offline         *bool `json:"offline,omitempty"`
	MasterCapable   *bool `json:"master_capable,omitempty"`
	VMCapable       *bool `json:"vm_capable,omitempty"`
}

// Apply returns the flags with the patch applied.
func (c FlagPatch) Apply(f cluster.Flags) cluster.Flags {
	set(&f.MasterCandidate, c.MasterCandidate)
	set(&f.Drained, c.Drained)
	set(&f.Offline, c.Offline)
	set(&f.MasterCapable, c.MasterCapable)
	set(&f.VMCapable, c.VMCapable)
	return f
}

// PatchTo returns a patch that sets every flag to its value in f.
func PatchTo(f cluster.Flags) *FlagPatch {
	return &FlagPatch{&f.MasterCandidate, &f.Drained, &f.Offline, &f.MasterCapable, &f.VMCapable}
}

func set[T any](to *T, from *T) {
	if from != nil {
		*to = *from
	}
}
