package roles

import (
	"cmp"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/pubkeys"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// keys changes the SSH keys of a person.
func (r AdminRequest) keys(a *state.Admin) error {
	if r.SSH != nil {
		a.SSH = *r.SSH
	}
	removed, err := r.findRemoved(a.SSH)
	if err != nil {
		return err
	}
	a.SSH = WithoutSSHKeys(a.SSH, removed)
	for _, k := range r.AddSSH {
		if HasSSHKey(removed, k) && !slices.Contains(r.RemoveSSH, "all") {
			return refuse(WrongInput, "The SSH key %s would be both removed and added", sshkeys.Fingerprint(k))
		}
		if !HasSSHKey(a.SSH, k) {
			a.SSH = append(a.SSH, k)
		}
	}
	if len(a.SSH) == 0 {
		a.SSH = nil
	}
	return checkPersonKeys(a)
}

// findRemoved returns those of a person's keys that the request removes.
func (r AdminRequest) findRemoved(keys []cluster.SSHKey) (removed []cluster.SSHKey, err error) {
	for _, ref := range r.RemoveSSH {
		if ref == "all" {
			if r.SSH != nil && len(*r.SSH) > 0 {
				return nil, refuse(WrongInput, "The new SSH keys of %s would be removed, too", r.Name).withHint("--ssh-key alone replaces all present keys")
			}
			removed = append(removed, keys...)
			continue
		}
		fingerprint, _ := pubkeys.ParseFingerprint(ref) // no key matches an empty one
		i := slices.IndexFunc(keys, func(k cluster.SSHKey) bool { return fingerprint.Matches(k.Blob) })
		if i < 0 {
			return nil, refuse(WrongInput, "%s has no SSH key %.80s", r.Name, ref).withHint("gnt-cluster admin show %s lists the keys", r.Name)
		}
		removed = append(removed, keys[i])
	}
	return removed, nil
}

func checkPersonKeys(a *state.Admin) error {
	if len(a.SSH) > candmap.MaxPersonKeys {
		return refuse(WrongInput, "%s would have %d SSH keys; a person can have %d", a.Name, len(a.SSH), candmap.MaxPersonKeys)
	}
	for _, k := range a.SSH {
		if _, err := sshkeys.ParsePersonKey(k); err != nil {
			return refuse(WrongInput, "An SSH key of %s cannot be used: %v", a.Name, err)
		}
		if len(k.Blob) > candmap.MaxSSHBlob {
			return refuse(WrongInput, "An SSH key of %s has %d bytes; the limit is %d, which is enough for RSA with 16000 bits", a.Name, len(k.Blob), candmap.MaxSSHBlob)
		}
	}
	return nil
}

// mergeComments returns the comments of a person's keys: the requested ones, or else the
// present ones. Below state.LevelVerbatim some nodes could not read them.
func (r AdminRequest) mergeComments(s *state.State, a *state.Admin) map[string]string {
	comments := map[string]string{}
	for _, k := range a.SSH {
		fingerprint := sshkeys.Fingerprint(k)
		if text := cmp.Or(state.CleanKeyComment(r.Comments[fingerprint]), a.Comments[fingerprint]); text != "" {
			comments[fingerprint] = text
		}
	}
	if len(comments) == 0 || s.FeatureLevel < state.LevelVerbatim {
		return nil
	}
	return comments
}

// checkRoom refuses a record for which the list of administrators has no room.
func checkRoom(s *state.State, next *state.Admin) error {
	people, size := 1, sizeOfKeys(next.SSH)
	for _, a := range s.Admins {
		if a.Name != next.Name {
			people, size = people+1, size+sizeOfKeys(a.SSH)
		}
	}
	switch {
	case people > candmap.MaxPeople:
		return refuse(WrongState, "There would be %d administrators, the limit is %d", people, candmap.MaxPeople).
			withHint("gnt-cluster admin list shows them; those whose access has ended count until you remove them")
	case size > state.MaxPeopleKeys:
		return refuse(WrongState, "The SSH keys of all administrators would have %d bytes, the limit is %d", size, state.MaxPeopleKeys).
			withHint("Use Ed25519 keys, or remove RSA keys: an Ed25519 key takes 51 bytes, an RSA key of 4096 bits takes 535")
	}
	return nil
}

func sizeOfKeys(keys []cluster.SSHKey) (size int) {
	for _, k := range keys {
		size += len(k.Blob)
	}
	return size
}
