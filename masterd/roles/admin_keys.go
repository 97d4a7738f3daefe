package roles

import (
	"cmp"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// changeKeys applies the request's changes of SSH keys to the given person, and validates the resulting
// keys.
func (r AdminRequest) changeKeys(s *state.State, a *state.Admin) error {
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

	if err := r.changeOptions(a); err != nil {
		return err
	}
	return checkPersonKeys(a, s.Params.LeastRSABits())
}

// changeOptions applies r.Options to the SSH keys that the request sets or adds. The options of the
// person's other keys are unchanged.
func (r AdminRequest) changeOptions(a *state.Admin) error {
	given := r.AddSSH
	if r.SSH != nil {
		given = slices.Concat(*r.SSH, given)
	}

	for fingerprint, o := range r.Options {
		i := slices.IndexFunc(given, func(k cluster.SSHKey) bool { return k.Fingerprint() == fingerprint })
		switch {
		case i < 0:
			return refuse(WrongInput, "The request has options for the SSH key %.80q, but not that key", fingerprint)
		case o == cluster.KeyOptions{}:
		case !given[i].IsSecurityKey():
			return refuse(WrongInput, "%s is only for security keys, and the SSH key %s of %s is none", o, fingerprint, r.Name)
		}
	}

	for _, k := range given {
		a.Options = a.Options.With(k, r.Options.Find(k))
	}
	a.Options = a.Options.Select(a.SSH)
	return nil
}

// compareOptions adds a result to p for each SSH key whose options change, and a warning if a key loses
// verify-required or no-touch-required.
func (p *AdminPlan) compareOptions(next *state.Admin) {
	for _, k := range next.SSH {
		was, is := p.Old.Options.Find(k), next.Options.Find(k)
		if was == is {
			continue
		}
		p.Results = append(p.Results, [2]string{"ssh_key_options", k.Fingerprint() + " " + cmp.Or(is.String(), "none")})

		if was.VerifyRequired && !is.VerifyRequired {
			p.Messages = append(p.Messages, warnOfPerson("key-option-lost", next.Name,
				"the SSH key "+k.Fingerprint()+" loses verify-required, so it logs in without its PIN"))
		}
		if was.NoTouchRequired && !is.NoTouchRequired {
			p.Messages = append(p.Messages, warnOfPerson("key-option-lost", next.Name,
				"the SSH key "+k.Fingerprint()+" loses no-touch-required, so it logs in only with a touch"))
		}
	}
}

// findRemoved returns those of the given keys that r.RemoveSSH selects for removal.
func (r AdminRequest) findRemoved(keys []cluster.SSHKey) (removed []cluster.SSHKey, err error) {
	for _, ref := range r.RemoveSSH {
		if ref == "all" {
			if r.SSH != nil && len(*r.SSH) > 0 {
				return nil, refuse(WrongInput, "The new SSH keys of %s would be removed, too", r.Name).withHint("--ssh-key alone replaces all present keys")
			}
			removed = append(removed, keys...)
			continue
		}

		fingerprint, _ := pubkeys.ParseFingerprint(ref) // on error the fingerprint is empty and matches no key
		i := slices.IndexFunc(keys, func(k cluster.SSHKey) bool { return fingerprint.Matches(k.Blob) })
		if i < 0 {
			return nil, refuse(WrongInput, "%s has no SSH key %.80s", r.Name, ref).withHint("gnt-cluster admin show %s lists the keys", r.Name)
		}
		removed = append(removed, keys[i])
	}
	return removed, nil
}

func isShortRSA(k cluster.SSHKey, leastBits int) bool {
	bits := sshkeys.CountRSABits(k)
	return 0 < bits && bits < leastBits
}

func checkPersonKeys(a *state.Admin, leastRSABits int) error {
	if len(a.SSH) > candmap.MaxPersonKeys {
		return refuse(WrongInput, "%s would have %d SSH keys; a person can have %d", a.Name, len(a.SSH), candmap.MaxPersonKeys)
	}

	for _, k := range a.SSH {
		if bits := sshkeys.CountRSABits(k); bits >= cluster.LeastRSABits && bits < leastRSABits {
			return refuse(WrongInput,
				"An SSH key of %s cannot be used: it is an RSA key of %d bits, and the cluster has --min-rsa-bits=%d",
				a.Name, bits, leastRSABits).
				withFileMessage("This RSA key has %d bits, and the cluster requires %d", bits, leastRSABits).
				withHint("ssh-keygen -t ed25519 makes a good key. To accept this one: gnt-cluster modify --min-rsa-bits=%d", bits)
		}
		if err := sshkeys.CheckPersonKey(k, leastRSABits); err != nil {
			return refuse(WrongInput, "An SSH key of %s cannot be used: %v", a.Name, err)
		}
		if len(k.Blob) > candmap.MaxSSHBlob {
			return refuse(WrongInput, "An SSH key of %s has %d bytes; the limit is %d, which is enough for RSA with 16000 bits",
				a.Name, len(k.Blob), candmap.MaxSSHBlob)
		}
	}
	return nil
}

// mergeComments returns the comments of the person's SSH keys, by fingerprint. A comment in the request
// replaces the stored one.
func (r AdminRequest) mergeComments(a *state.Admin) map[string]string {
	comments := map[string]string{}
	for _, k := range a.SSH {
		fingerprint := sshkeys.Fingerprint(k)
		if text := cmp.Or(state.CleanKeyComment(r.Comments[fingerprint]), a.Comments[fingerprint]); text != "" {
			comments[fingerprint] = text
		}
	}
	if len(comments) == 0 {
		return nil
	}
	return comments
}

// checkRoom returns an error if storing the given person would exceed the limit on the number of
// administrators or on the total size of their SSH keys.
func checkRoom(s *state.State, next *state.Admin) error {
	people := 1
	size := sizeOfKeys(next.SSH)
	for _, a := range s.Admins {
		if a.Name != next.Name {
			people++
			size += sizeOfKeys(a.SSH)
		}
	}

	switch {
	case people > s.MaxAdmins():
		return refuse(WrongState, "There would be %d administrators, the limit is %d", people, s.MaxAdmins()).
			withHint("gnt-cluster admin list shows them; those whose access has expired count until you remove them")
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
