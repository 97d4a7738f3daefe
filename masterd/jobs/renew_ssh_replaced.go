package jobs

import (
	"encoding/base64"
	"encoding/json"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// listReplacedSSHKeys returns the fingerprints of the candidates' SSH keys that the job's operation with
// index op has replaced: the keys that its checkpoint records and that no candidate has any more. The
// checkpoint is replicated, so the result is the same after a change of master.
func listReplacedSSHKeys(r *engine.Run, op int) (fingerprints []string) {
	s := r.State()
	var left struct {
		Op    int          `json:"op"`
		Steps []roles.Step `json:"steps"`
		rotationNote
	}
	job := s.Jobs[r.Job.ID]
	if job == nil || json.Unmarshal(job.Data, &left) != nil || left.Op != op {
		return nil
	}

	// Every renewal records the SSH keys, whether or not it replaces them. The autolock job replaces
	// them without a separate step.
	old := left.Replaces
	hasStep := slices.ContainsFunc(left.Steps, func(step roles.Step) bool { return step.Kind == stepSSHKeys })
	if left.Renew != nil && (hasStep || left.Renew.Rotation.Exposed) {
		old = left.Renew.SSH
	}

	current := listSSHDigests(s)
	for _, digest := range old {
		if !slices.Contains(current, digest) {
			fingerprints = append(fingerprints, "SHA256:"+base64.RawStdEncoding.EncodeToString(digest[:]))
		}
	}
	return fingerprints
}

// listSSHDigests returns the digests of the SSH keys that the candidates have in s.
func listSSHDigests(s *state.State) (list []cluster.Digest) {
	for _, k := range listSSHKeys(s) {
		list = append(list, digestBlob(k))
	}
	return list
}

// listSSHKeys returns the SSH keys that the candidates have in s. A shared key is listed once.
func listSSHKeys(s *state.State) (list []cluster.SSHKey) {
	for _, n := range s.Candidates() {
		list = append(list, roles.WithoutSSHKeys(n.Keys.SSH, list)...)
	}
	return list
}
