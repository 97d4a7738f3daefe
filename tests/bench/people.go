package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// crowdOfPeople is the number of people in the map when their cost is measured.
const crowdOfPeople = 10

// removal measures how soon a removed person is refused.
func (b *bench) removal(ctx context.Context) error {
	return withPeople(1, func(all []person) error { return b.removals(ctx, all[0]) })
}

// people measures what people in the map cost role changes and logins.
func (b *bench) people(ctx context.Context) error {
	return withPeople(crowdOfPeople, func(all []person) error { return b.costOfPeople(ctx, all) })
}

// withPeople makes the keys of some people, and deletes them after the measurement.
func withPeople(count int, measure func([]person) error) error {
	dir, err := os.MkdirTemp("", "rolekey-bench-")
	if err != nil {
		return fmt.Errorf("people: %w", err)
	}
	defer os.RemoveAll(dir)
	var all []person
	for i := range count {
		p, err := newPerson(dir, fmt.Sprint("person", i))
		if err != nil {
			return err
		}
		all = append(all, p)
	}
	return measure(all)
}

// person has an SSH key. blob is its text in authorized_keys.
type person struct {
	name, key, public string
	blob              []byte
}

func newPerson(dir, name string) (person, error) {
	p := person{name: name, key: filepath.Join(dir, name), public: filepath.Join(dir, name+".pub")}
	if err := kit.NewSSHKey(p.key); err != nil {
		return p, err
	}
	text, err := os.ReadFile(p.key)
	if err != nil {
		return p, err
	}
	signer, err := ssh.ParsePrivateKey(text)
	if err != nil {
		return p, fmt.Errorf("read the key of %s: %w", name, err)
	}
	p.blob = []byte(base64.StdEncoding.EncodeToString(signer.PublicKey().Marshal()))
	return p, os.WriteFile(p.public, ssh.MarshalAuthorizedKey(signer.PublicKey()), 0o600)
}

// removals removes a person by the request that the command sends. sshd reads authorized_keys
// at each login, so it refuses the key as soon as the file lacks it. Logins then prove that.
func (b *bench) removals(ctx context.Context, p person) error {
	nodes, err := b.c.Nodes(ctx)
	if err != nil {
		return err
	}
	var refused []float64
	for range b.rounds {
		if err := b.employ(ctx, p); err != nil {
			return err
		}
		if err := b.everyLogin(ctx, p, nodes, func(err error) error { return err }); err != nil {
			return fmt.Errorf("before the removal: %w", err)
		}
		took, err := b.dismiss(ctx, p, nodes)
		if err != nil {
			return err
		}
		refused = append(refused, ms(took))
		if err := b.everyLogin(ctx, p, nodes, kit.ShutOut); err != nil {
			return fmt.Errorf("after the removal: %w", err)
		}
	}
	show(fmt.Sprintf("last of %d sshd refuses a person, after the request", len(nodes)), "ms", refused)
	return nil
}

func (b *bench) employ(ctx context.Context, p person) error {
	_, err := b.command(ctx, "gnt-cluster", "admin", "add", p.name, "--ssh-key", p.public)
	return err
}

// dismiss removes a person, and returns how long it took until no node authorized the key.
func (b *bench) dismiss(ctx context.Context, p person, nodes []lab.Node) (time.Duration, error) {
	r := kit.NewRAPI(b.master)
	defer r.Close()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	start := time.Now()
	var job int64
	if err := r.Call(ctx, http.MethodDelete, "/2/administrators/"+p.name+"/access?force=1", nil, &job); err != nil {
		return 0, err
	}
	for {
		err := nowhere(nodes, p.blob)
		if took := time.Since(start); err == nil || ctx.Err() != nil {
			return took, errors.Join(err, r.Wait(ctx, job))
		}
		// why-sleep: this is the resolution of the figure, and the nodes need the processor.
		time.Sleep(time.Millisecond)
	}
}

// nowhere returns nil if no node authorizes a key.
func nowhere(nodes []lab.Node, key []byte) error {
	for _, n := range nodes {
		text, err := os.ReadFile(n.AuthorizedKeys())
		if err != nil {
			return err
		}
		if bytes.Contains(text, key) {
			return fmt.Errorf("%s still authorizes the key", n.Name)
		}
	}
	return nil
}

// everyLogin tries a person's key on each node, and judges the results. It does so from the
// last node, because ssh on a candidate also offers the candidate's key.
func (b *bench) everyLogin(ctx context.Context, p person, nodes []lab.Node, judge func(error) error) error {
	for _, n := range nodes {
		if err := judge(b.c.LoginWith(ctx, p.key, nodes[len(nodes)-1], n)); err != nil {
			return fmt.Errorf("%s on %s: %w", p.name, n.Name, err)
		}
	}
	return nil
}

// costOfPeople compares promotions and logins with people in the map and without, in pairs. The
// order changes with each pair.
func (b *bench) costOfPeople(ctx context.Context, all []person) error {
	nodes, err := b.c.Nodes(ctx)
	if err != nil {
		return err
	}
	var promote, login []float64
	for round := range b.rounds {
		var took, logins [2]time.Duration // without people, with people
		for i := range 2 {
			with := (round + i) % 2
			for _, p := range all[:with*len(all)] {
				if err := b.employ(ctx, p); err != nil {
					return err
				}
			}
			if took[with], logins[with], err = b.promoteAndLogIn(ctx, nodes); err != nil {
				return err
			}
			for _, p := range all[:with*len(all)] {
				if _, err := b.dismiss(ctx, p, nodes); err != nil {
					return err
				}
			}
		}
		promote = append(promote, took[1].Seconds()/took[0].Seconds())
		login = append(login, logins[1].Seconds()/logins[0].Seconds())
	}
	show(fmt.Sprintf("gnt-node modify -C yes, %d people against none", len(all)), "times", promote)
	show(fmt.Sprintf("ssh login of a candidate, %d people against none", len(all)), "times", login)
	return nil
}

// promoteAndLogIn promotes the last node, logs in from there to all others, and demotes it.
func (b *bench) promoteAndLogIn(ctx context.Context, nodes []lab.Node) (promote, logins time.Duration, err error) {
	last := nodes[len(nodes)-1]
	if promote, err = b.command(ctx, "gnt-node", "modify", "-C", "yes", last.Name); err != nil {
		return 0, 0, err
	}
	start := time.Now()
	for _, n := range nodes[:len(nodes)-1] {
		if err := b.c.Login(ctx, last, n); err != nil {
			return 0, 0, err
		}
	}
	logins = time.Since(start)
	_, err = b.command(ctx, "gnt-node", "modify", "-C", "no", last.Name)
	return promote, logins, err
}
