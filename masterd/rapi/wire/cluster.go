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
