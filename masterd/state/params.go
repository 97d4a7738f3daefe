package state

import (
	"cmp"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/settings"
)

// Params are the replicated settings of the cluster. Package internal/settings declares them.
type Params struct {
	CandidatePoolSize int                `json:"candidate_pool_size"`
	LeaseSeconds      uint32             `json:"lease_seconds"`
	SSHLeaseSeconds   uint32             `json:"ssh_lease_seconds"`
	Policy            cluster.Policy     `json:"policy"`
	SSHReach          cluster.SSHReach   `json:"ssh_reach"`
	SSHKeyMode        cluster.SSHKeyMode `json:"ssh_key_mode"`
	SSHSetup          bool               `json:"ssh_setup"` // Ganeti's modify_ssh_setup

	// Empty fields mean the values in cluster.DefaultSSHSettings, so that replicas of an
	// earlier feature level can read them.
	SSHKeyType    string                `json:"ssh_key_type,omitempty"`
	SSHKeyBits    int                   `json:"ssh_key_bits,omitempty"`
	SSHKeyStorage cluster.SSHKeyStorage `json:"ssh_key_storage,omitempty"`
	SSHAuthorize  cluster.SSHAuthorize  `json:"ssh_authorize,omitempty"`

	PeopleLeaseSeconds uint32 `json:"people_lease_seconds,omitempty"` // 0: DefaultPeopleLease

	FailoverBy cluster.FailoverBy `json:"failover_by,omitempty"` // empty: FailoverByVoters

	MinRSABits int `json:"min_rsa_bits,omitempty"` // of people's SSH keys; 0: cluster.DefaultMinRSABits

	MasterAddress *cluster.MasterAddress `json:"master_address,omitempty"` // nil: the cluster has none

	// These two protect privileges from RAPI users, so they can only be changed on the
	// local socket.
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

// writeToMap gives a map the settings that nodes of a feature level can read.
func (p Params) writeToMap(m *candmap.Map, level int) {
	for _, s := range settings.ListIn(settings.InMap) {
		if s.Level <= max(level, 1) {
			settings.Write(s, m, settings.ReadOrDefault(s, &p))
		}
	}
}

// adoptParams takes the settings that a map has, and the feature level that they prove.
func (d *draft) adoptParams(m *candmap.Map) {
	d.Params.MinRSABits = 0 // a map without it means the default
	for _, s := range settings.ListIn(settings.InMap) {
		if v, ok := settings.Read(s, m); ok {
			settings.Write(s, &d.Params, v)
			d.FeatureLevel = max(d.FeatureLevel, s.FindValueLevel(v))
		}
	}
}

// DefaultPeopleLease is how long people can log in to a node that hears nothing of the
// cluster.
const DefaultPeopleLease = settings.DefaultPeopleLease

// PeopleLease returns how far ahead the expiry-time of people's SSH keys is set.
func (p Params) PeopleLease() time.Duration {
	return cmp.Or(time.Duration(p.PeopleLeaseSeconds)*time.Second, DefaultPeopleLease)
}

// LeastRSABits returns the least size of people's RSA keys.
func (p Params) LeastRSABits() int { return cmp.Or(p.MinRSABits, cluster.DefaultMinRSABits) }

// MovesMaster returns who may move the master role while the master works.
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

// ParamsPatch changes the fields that are set.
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
	NoMasterAddress bool                   `json:"no_master_address,omitempty"` // removes the address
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

// FlagPatch changes the flags that are set.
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

// PatchTo returns the patch that sets every flag.
func PatchTo(f cluster.Flags) *FlagPatch {
	return &FlagPatch{&f.MasterCandidate, &f.Drained, &f.Offline, &f.MasterCapable, &f.VMCapable}
}

func set[T any](to *T, from *T) {
	if from != nil {
		*to = *from
	}
}
