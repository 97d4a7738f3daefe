package sshkeys

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"rolekey/cluster"
)

var (
	withPIN      = cluster.KeyOptions{VerifyRequired: true}
	withoutTouch = cluster.KeyOptions{NoTouchRequired: true}
	withBoth     = cluster.KeyOptions{VerifyRequired: true, NoTouchRequired: true}
)

func personWithOptions(k cluster.SSHKey, o cluster.KeyOptions) Person {
	p := person("alice", k)
	p.Options = p.Options.With(k, o)
	return p
}

// TestKeyOptionsRealSSHD signs with each combination of an authenticator's flags.
func TestKeyOptionsRealSSHD(t *testing.T) {
	n, signer := startNode(t), token(t)
	v, err := ProbeSSHD(t.Context(), n.sshd)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range []cluster.KeyOptions{{}, withPIN, withoutTouch, withBoth} {
		p := personWithOptions(KeyOf(signer.PublicKey()), o)
		p.Until = time.Now().Add(time.Hour)
		b, err := block(t).WithPeople([]Person{p}, OptionsFor(v))
		if err != nil {
			t.Fatal(err)
		}
		apply(t, n.authKey, b)
		for _, signer.flags = range []byte{0, flagTouched, flagVerified, flagTouched | flagVerified} {
			want := (o.NoTouchRequired || signer.flags&flagTouched != 0) && (!o.VerifyRequired || signer.flags&flagVerified != 0) && v.ExplainUnknown(o) == ""
			if err := tryKey(t, n, signer, "127.77.0.9"); (err == nil) != want {
				t.Errorf("options %q, flags %#x: %v", o, signer.flags, err)
			}
		}
	}
}

// TestLinesWithKeyOptionsAreOurs: a revocation finds such a line wherever it finds a plain one.
func TestLinesWithKeyOptionsAreOurs(t *testing.T) {
	key, empty := skECDSA(t), block(t)
	empty.Listed = key.Equal
	for _, o := range []cluster.KeyOptions{withPIN, withoutTouch, withBoth} {
		b := withPeople(t, block(t), personWithOptions(key, o))
		whole, line, owner := b.Bytes(), b.lines[0].text, empty.owner()
		if own := owner.ListOwnKeys(whole); len(own) != 1 || own[0].Options != o || len(owner.ListForeignKeys(whole, nil)) > 0 {
			t.Errorf("%s: own keys %+v", o, own)
		}
		if kept := KeptBlock(b.cluster, owner.ListPersonLines(whole, nil)); !strings.Contains(string(kept.Bytes()), line+"\n") {
			t.Errorf("%s: kept\n%s", o, kept.Bytes())
		}
		for what, text := range map[string]string{
			"in the block": string(whole), "without markers": line + "\n", "cut off": begin + line[:strings.Index(line, " rolekey:")],
			"partly disabled": begin + "# R" + line[3:] + "\n" + end,
		} {
			if got, _ := splice(t, foreignC+text, empty); got != foreignC {
				t.Errorf("%s, %s:\n%s", o, what, got)
			}
		}
	}
}

// TestFullDiskLeavesNoLineWithoutPIN: the line cannot grow, so it must not stay.
func TestFullDiskLeavesNoLineWithoutPIN(t *testing.T) {
	key, f := skECDSA(t), quickFile(t)
	startFile(t, f, string(withPeople(t, block(t), person("alice", key)).Bytes()))
	f.fs = &faultFS{before: fullDisk}
	b := withPeople(t, block(t), personWithOptions(key, withPIN))
	if _, err := f.Apply(b); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	if text := readFile(t, f.Path); len(b.owner().ListOwnKeys([]byte(text))) > 0 {
		t.Error(text)
	}
}

func TestVersionsThatKnowKeyOptions(t *testing.T) {
	for v, want := range map[Version][]bool{{8, 1}: {true, false, false}, {8, 3}: {true, true, false}, {8, 4}: {true, true, true}} {
		got := []bool{v.ExplainUnknown(cluster.KeyOptions{}) == "", v.ExplainUnknown(withoutTouch) == "", v.ExplainUnknown(withPIN) == ""}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v", v, got)
		}
	}
}

func TestLeastRSASizeOfPeople(t *testing.T) {
	for _, c := range []struct{ least, bits, lines int }{{0, 2048, 0}, {0, 3072, 1}, {2048, 2048, 1}, {1024, 1024, 0}, {4096, 3072, 0}} {
		b, err := block(t).WithPeople([]Person{person("alice", rsaKey(t, c.bits))}, Options{MinRSABits: c.least})
		if b.Len() != c.lines || (err == nil) != (c.lines == 1) {
			t.Errorf("%+v: %d lines, %v", c, b.Len(), err)
		}
	}
}
