package candmap

import (
	"fmt"
	"regexp"
	"slices"
	"sync"

	"rolekey/cluster"
)

// personTypes are the SSH key types with which people may log in: the types allowed for nodes, plus the
// types of hardware security keys.
var personTypes = append(slices.Clone(sshTypes), "sk-ssh-ed25519@openssh.com", "sk-ecdsa-sha2-nistp256@openssh.com")

// personName matches a valid name of a person. It excludes characters that have a special meaning in
// authorized_keys, in a terminal or in JSON.
var personName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@+-]*$`) })

// CheckPersonName returns an error if name is not a valid name for a person in the map.
func CheckPersonName(name string) error {
	if len(name) > MaxPersonName || !personName().MatchString(name) {
		return fmt.Errorf("name %.80q: want 1 to %d letters, digits and . _ @ + -, beginning with a letter or digit", name, MaxPersonName)
	}
	return nil
}

// Person returns the entry of m.People with the given name, or nil if there is none.
func (m *Map) Person(name string) *Person {
	i := slices.IndexFunc(m.People, func(p Person) bool { return p.Name == name })
	if i < 0 {
		return nil
	}
	return &m.People[i]
}

func (m *Map) validatePeople() error {
	if m.People == nil {
		if m.PeopleLeaseSeconds != 0 {
			return newFormatError("a lease of people in format 1")
		}
		return nil
	}

	if d := m.PeopleLease(); d < MinPeopleLease || d > MaxPeopleLease {
		return newFormatError("people lease of %s, want %s to %s", d, MinPeopleLease, MaxPeopleLease)
	}
	all := m.ListAllPeople()
	if len(all) > MaxAllPeople {
		return newFormatError("%d people, the limit is %d", len(all), MaxAllPeople)
	}

	keys := newSeen()
	for i := range m.Candidates {
		for _, k := range m.Candidates[i].SSH {
			keys.add("ssh", string(k.Blob))
		}
	}

	for i, p := range all {
		if (i > 0 && i != len(m.People) && all[i-1].Name >= p.Name) || !keys.add("person", p.Name) {
			return newFormatError("people are not sorted by name, each once")
		}
		if err := p.validate(keys); err != nil {
			return wrapCode("person "+p.Name, err)
		}
	}
	return nil
}

// Check returns an error if p is not a valid entry for the map.
func (p *Person) Check() error { return p.validate(newSeen()) }

// validate checks the person's entry, and adds the person's SSH keys to the given set of keys seen so
// far. It rejects a key that another person or a node also has. The two owners' sessions could not be
// told apart, and the key would keep working after being revoked for one owner.
func (p *Person) validate(keys seen) error {
	if err := CheckPersonName(p.Name); err != nil {
		return newFormatError("%v", err)
	}
	if !p.Until.IsZero() {
		if err := checkTime("until", p.Until); err != nil {
			return err
		}
	}

	if len(p.SSH) < 1 || len(p.SSH) > MaxPersonKeys {
		return newFormatError("%d SSH keys, want 1 to %d", len(p.SSH), MaxPersonKeys)
	}
	for _, k := range p.SSH {
		if err := validSSHKey(k, personTypes); err != nil {
			return err
		}
		if !keys.add("ssh", string(k.Blob)) {
			return newFormatError("an SSH key is listed twice")
		}
		if !k.IsSecurityKey() && p.Options.Find(k) != (cluster.KeyOptions{}) {
			return newFormatError("a key of type %s has the options of a security key", k.Type)
		}
	}

	if len(p.Options.Select(p.SSH)) != len(p.Options) {
		return newFormatError("options that are empty, or of a key that is not listed")
	}
	return validFrom(p.From)
}
