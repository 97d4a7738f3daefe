package wire

import "rolekey/cluster"

// ClusterModify is the body of a request to change the cluster's parameters. It has the parameters of
// Ganeti's OpClusterSetParams that Rolekey supports, and Rolekey's own. A null parameter is left
// unchanged.
type ClusterModify struct {
	CandidatePoolSize              *int              `json:"candidate_pool_size,omitempty"`
	LeaseSeconds                   *uint32           `json:"lease_seconds,omitempty"`
	SSHLeaseSeconds                *uint32           `json:"ssh_lease_seconds,omitempty"`
	Policy                         *cluster.Policy   `json:"policy,omitempty"`
	SSHReach                       *cluster.SSHReach `json:"ssh_reach,omitempty"`
	RAPIMayPromote                 *bool             `json:"rapi_may_promote,omitempty"`
	MasterCapabilityRAPIModifiable *bool             `json:"master_capability_rapi_modifiable,omitempty"`

	SSHAuthorize       *cluster.SSHAuthorize `json:"ssh_authorize,omitempty"`
	PeopleLeaseSeconds *uint32               `json:"people_lease_seconds,omitempty"`
	FailoverBy         *cluster.FailoverBy   `json:"failover_by,omitempty"`
	MinRSABits         *int                  `json:"min_rsa_bits,omitempty"`

	MasterAddress   *cluster.MasterAddress `json:"master_address,omitempty"`
	NoMasterAddress bool                   `json:"no_master_address,omitempty"`

	// The following fields control how the root account's SSH keys are managed. Ganeti allows the first
	// three to be set only when the cluster is initialized.
	ModifySSHSetup *bool                  `json:"modify_ssh_setup,omitempty"`
	SSHKeyType     *string                `json:"ssh_key_type,omitempty"`
	SSHKeyBits     *int                   `json:"ssh_key_bits,omitempty"`
	SSHKeyMode     *cluster.SSHKeyMode    `json:"ssh_key_mode,omitempty"`
	SSHKeyStorage  *cluster.SSHKeyStorage `json:"ssh_key_storage,omitempty"`
}

// ClusterRename is the body of a request to rename the cluster.
type ClusterRename struct {
	Name cluster.Name `json:"name"`
}

// Queue reports whether the job queue is drained, which means that it refuses new jobs.
type Queue struct {
	Drained bool `json:"drained"`
}

// Info describes the cluster in Ganeti's format. The fields about instances, disks and operating
// systems are null.
type Info struct {
	SoftwareVersion string         `json:"software_version"`
	ProtocolVersion any            `json:"protocol_version"`
	ConfigVersion   any            `json:"config_version"`
	OSAPIVersion    any            `json:"os_api_version"`
	ExportVersion   any            `json:"export_version"`
	VCSVersion      string         `json:"vcs_version"`
	Architecture    []string       `json:"architecture"`
	Name            cluster.Name   `json:"name"`
	Master          cluster.Name   `json:"master"`
	DefaultHV       any            `json:"default_hypervisor"`
	EnabledHV       []string       `json:"enabled_hypervisors"`
	HVParams        any            `json:"hvparams"`
	OSHVP           any            `json:"os_hvp"`
	BEParams        any            `json:"beparams"`
	OSParams        any            `json:"osparams"`
	IPolicy         any            `json:"ipolicy"`
	NICParams       any            `json:"nicparams"`
	NDParams        map[string]any `json:"ndparams"`
	DiskParams      any            `json:"diskparams"`
	PoolSize        int            `json:"candidate_pool_size"`
	MaxRunningJobs  any            `json:"max_running_jobs"`
	MaxTrackedJobs  any            `json:"max_tracked_jobs"`
	MACPrefix       any            `json:"mac_prefix"`
	MasterNetdev    any            `json:"master_netdev"`
	MasterNetmask   any            `json:"master_netmask"`
	ExternalMIP     bool           `json:"use_external_mip_script"`
	VolumeGroup     any            `json:"volume_group_name"`
	DRBDHelper      any            `json:"drbd_usermode_helper"`
	FileDir         any            `json:"file_storage_dir"`
	SharedFileDir   any            `json:"shared_file_storage_dir"`
	GlusterDir      any            `json:"gluster_storage_dir"`
	NodeHealth      bool           `json:"maintain_node_health"`
	CTime           float64        `json:"ctime"`
	MTime           float64        `json:"mtime"`
	UUID            cluster.UUID   `json:"uuid"`
	Tags            []string       `json:"tags"`
	UIDPool         []int          `json:"uid_pool"`
	Iallocator      any            `json:"default_iallocator"`
	IallocatorArgs  any            `json:"default_iallocator_params"`
	ReservedLVs     []string       `json:"reserved_lvs"`
	IPVersion       int            `json:"primary_ip_version"`
	PreallocWipe    bool           `json:"prealloc_wipe_disks"`
	HiddenOS        []string       `json:"hidden_os"`
	BlacklistedOS   []string       `json:"blacklisted_os"`
	DiskTemplates   []string       `json:"enabled_disk_templates"`
	InstallImage    any            `json:"install_image"`
	InstanceNet     any            `json:"instance_communication_network"`
	ZeroingImage    any            `json:"zeroing_image"`
	Compression     []string       `json:"compression_tools"`
	UserShutdown    bool           `json:"enabled_user_shutdown"`
	Collectors      any            `json:"enabled_data_collectors"`
	CollectorEvery  any            `json:"data_collector_interval"`
	ModifySSHSetup  bool           `json:"modify_ssh_setup"`
	SSHKeyType      string         `json:"ssh_key_type"`
	SSHKeyBits      int            `json:"ssh_key_bits"`
	VGName          any            `json:"vg_name"`
	DRBD            any            `json:"drbd_helper"`

	Rolekey RolekeyInfo `json:"rolekey"`
}

// RolekeyInfo holds the Rolekey-specific part of Info, which has no counterpart in Ganeti.
type RolekeyInfo struct {
	Self            cluster.Name       `json:"self"`  // the node that answered the request
	Ready           bool               `json:"ready"` // true if the answering node is the active master
	MapEpoch        uint64             `json:"map_epoch"`
	MapVersion      uint64             `json:"map_version"`
	MapHash         cluster.Digest     `json:"map_hash"`
	LeaseSeconds    uint32             `json:"lease_seconds"`
	SSHLeaseSeconds uint32             `json:"ssh_lease_seconds"`
	PeopleLease     uint32             `json:"people_lease_seconds"`
	Policy          cluster.Policy     `json:"policy"`
	SSHReach        cluster.SSHReach   `json:"ssh_reach"`
	FailoverBy      cluster.FailoverBy `json:"failover_by"`  // who may move the master role
	MinRSABits      int                `json:"min_rsa_bits"` // minimum size of people's RSA keys for SSH
	SSHKeyMode      string             `json:"ssh_key_mode"`
	SSHAuthorize    string             `json:"ssh_authorize"`
	SSHKeyStorage   string             `json:"ssh_key_storage"`
	RAPIMayPromote  bool               `json:"rapi_may_promote"`
	RAPIMayCapable  bool               `json:"master_capability_rapi_modifiable"`
	FeatureLevel    int                `json:"feature_level"`
	LevelHeldBy     []cluster.Name     `json:"feature_level_held_by"` // nodes that block a higher level with the file hold-feature-level
	RecoveryKeys    int                `json:"recovery_keys"`
	Nodes           int                `json:"nodes"`
	Candidates      []cluster.Name     `json:"candidates"`
	Voters          []cluster.Name     `json:"voters"`
	QueueDrained    bool               `json:"queue_drained"`
	MasterIP        string             `json:"master_ip"` // cluster address with prefix length; "" if there is none
	Autolock        bool               `json:"autolock"`  // true if master candidates must be unlocked after a reboot
	Locked          []cluster.Name     `json:"locked"`    // candidates that wait to be unlocked, as far as the master knows

	// Ganeti indicates which functions Rolekey has taken over from a Ganeti cluster on the same
	// machines.
	Ganeti cluster.GanetiMode `json:"ganeti,omitempty"`
}
