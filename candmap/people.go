package candmap

import (
	"fmt"
	"regexp"
	"slices"
	"sync"

	"rolekey/cluster"
)

// personTypes are the key types with which people may log in: those of nodes, and
// keys on a security token.
var personTypes = append(slices.Clone(sshTypes), "sk-ssh-ed25519@openssh.com", "sk-ecdsa-sha2-nistp256@openssh.com")

// personName keeps names free of what has a meaning in authorized_keys, a terminal
// or JSON.
var personName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@+-]*$`) })

// CheckPersonName returns why the map cannot list somebody by this name, or nil.
func CheckPersonName(name string) error {
	if len(name) > MaxPersonName || !personName().MatchString(name) {
		return fmt.Errorf("name %.80q: want 1 to %d letters, digits and . _ @ + -, beginning with a letter or digit", name, MaxPersonName)
	}
	return nil
}

// Person returns the entry of that name, or nil.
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

// Check returns why the map cannot list the person, or nil.
func (p *Person) Check() error { return p.validate(newSeen()) }

// validate refuses a key that somebody else has, or a node: its sessions could not
// be told apart, and taking it from one would leave it with the other.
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
