package access

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// makeKey returns the key with the given number, and its line for a key file.
func makeKey(number int) (cluster.SSHKey, string) {
	sum := sha256.Sum256(fmt.Append(nil, number))
	public, err := ssh.NewPublicKey(ed25519.PublicKey(sum[:]))
	if err != nil {
		panic(err)
	}
	return sshkeys.KeyOf(public), string(ssh.MarshalAuthorizedKey(public))
}

func listNumbers(from, to int) (numbers []int) {
	for n := from; n < to; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}

// server describes the accounts u0, u1 and so on. Keys are given by their numbers. The keys below revoked
// are revoked, and the others below ofPeople belong to people.
type server struct {
	files             [][]int
	admins            []string
	revoked, ofPeople int
}

func (s server) makeQuery(t *testing.T) AccountsQuery {
	var names []string
	files := map[string]string{"/etc/group": "sudo:x:27:" + strings.Join(s.admins, ",")}
	for i, numbers := range s.files {
		var text strings.Builder
		for _, n := range numbers {
			_, line := makeKey(n)
			text.WriteString(line)
		}
		names = append(names, fmt.Sprint("u", i))
		files["/home/"+names[i]] = text.String()
	}
	files["/etc/passwd"] = formatPasswd(names...)

	q := AccountsQuery{Paths: writeFiles(t, files)}
	var people []cluster.SSHKey
	for n := range s.ofPeople {
		key, _ := makeKey(n)
		people = append(people, key)
	}
	isOfPerson := indexKeys(people)
	q.Lost.People = people[:s.revoked]
	q.IsPersonKey = func(k cluster.SSHKey) bool { return isOfPerson[k.Fingerprint()] }
	q.ListFiles = func(_ context.Context, a sshkeys.Account, _ []string) ([]string, error) {
		return []string{q.Paths.In(a.Home)}, nil
	}
	return q
}

// selectAsRelease8 returns what release 0.8.0 reports about s: for each account all revoked keys, 16 keys
// of people and, if the account can become root, 16 unknown keys. Of more than 500 items it keeps the
// revoked keys first, then those in privileged accounts, and then the connections.
func (s server) selectAsRelease8(q AccountsQuery) (keys []rpc.AccountKey, isCut bool) {
	var ranks [8][]rpc.AccountKey
	for i, numbers := range s.files {
		name := fmt.Sprint("u", i)
		privilege, rank := "", 2
		if slices.Contains(s.admins, name) {
			privilege, rank = "group sudo", 0
		}

		var people, unknown []rpc.AccountKey
		for line, n := range numbers {
			key, _ := makeKey(n)
			k := rpc.AccountKey{Account: name, Key: key.Fingerprint(), File: q.Paths.In("/home/" + name), Line: line + 1, Privilege: privilege}
			switch {
			case slices.Index(numbers, n) < line:
			case n < s.revoked:
				ranks[rank] = append(ranks[rank], k)
			case n < s.ofPeople && len(people) < 16:
				people = append(people, k)
			case n >= s.ofPeople && privilege != "" && len(unknown) < 16:
				unknown = append(unknown, k)
			}
		}
		ranks[rank+5] = slices.Concat(ranks[rank+5], people, unknown)

		for _, c := range q.Connections {
			if c.Account == name {
				c.Privilege = privilege
				ranks[rank+4] = append(ranks[rank+4], c)
			}
		}
	}

	keys = slices.Concat(ranks[:]...)
	return keys[:min(len(keys), 500)], len(ranks[0])+len(ranks[2]) > 500
}

func makeRandomServer(random *rand.Rand) server {
	s := server{revoked: []int{0, 3, 400}[random.IntN(3)]}
	s.ofPeople = s.revoked + random.IntN(100)
	for i := range 1 + random.IntN(30) {
		var numbers []int
		for range random.IntN([]int{3, 20, 60, 700}[random.IntN(4)]) {
			numbers = append(numbers, random.IntN(2000))
		}
		s.files = append(s.files, numbers)
		if random.IntN(2) == 0 {
			s.admins = append(s.admins, fmt.Sprint("u", i))
		}
	}
	return s
}

// TestFurtherKeysOnlyFillTheReport: a report begins with what release 0.8.0 reports. The rest of it is
// filled as far as possible, evenly, and without a "not checked" of its own.
func TestFurtherKeysOnlyFillTheReport(t *testing.T) {
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			s := makeRandomServer(rand.New(rand.NewPCG(seed, 0)))
			q := s.makeQuery(t)
			q.Connections = []rpc.AccountKey{{Account: "u0", Key: "SHA256:unknown", PID: 7}}
			found := new(Accounts).Search(t.Context(), q)

			want, isCut := s.selectAsRelease8(q)
			if len(found.Keys) < len(want) || !slices.Equal(found.Keys[:len(want)], want) {
				t.Fatalf("seed %d: the %d keys do not begin with the %d keys of release 0.8.0", seed, len(found.Keys), len(want))
			}
			if (len(found.Unchecked) > 0) != isCut {
				t.Errorf("seed %d: not checked: %+v", seed, found.Unchecked)
			}

			// Count down, for each account, the keys that are not reported.
			omitted, shares := map[string]int{}, map[string]int{}
			all := len(q.Connections)
			for i, numbers := range s.files {
				distinct := len(slices.Compact(slices.Sorted(slices.Values(numbers))))
				omitted[fmt.Sprint("u", i)] = distinct
				all += distinct
			}
			largest := 0
			for i, k := range found.Keys {
				if slices.Index(found.Keys, k) < i || (k.Privilege != "") != slices.Contains(s.admins, k.Account) {
					t.Fatalf("seed %d: %+v is repeated, or has the wrong privilege", seed, k)
				}
				if k.File != "" {
					omitted[k.Account]--
				}
				if i >= len(want) {
					shares[k.Account]++
					largest = max(largest, shares[k.Account])
				}
			}

			if len(found.Keys) != min(all, rpc.MaxAccountKeys) {
				t.Errorf("seed %d: %d of %d keys are reported", seed, len(found.Keys), all)
			}
			for name, count := range omitted {
				if count > 0 && shares[name] < largest-1 {
					t.Errorf("seed %d: %s has %d further keys in the report and %d left out, but another account has %d", seed, name, shares[name], count, largest)
				}
			}
		})
	}
}

// TestUnknownKeyIsReportedBesideThousands: the node has never seen key 0 in a map. u0 has thousands of
// other keys, and u2 can become root. A failed read afterwards changes nothing in the list.
func TestUnknownKeyIsReportedBesideThousands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := server{files: [][]int{listNumbers(1, 3000), {0}, append(listNumbers(1, 100), 0)}, admins: []string{"u2"}}
		q := s.makeQuery(t)
		var accounts Accounts
		found := accounts.Search(t.Context(), q)

		key, _ := makeKey(0)
		var got []string
		for _, k := range found.Keys {
			if k.Key == key.Fingerprint() {
				got = append(got, fmt.Sprintf("%s:%d %s", k.Account, k.Line, k.Privilege))
			}
		}
		if want := []string{"u1:1 ", "u2:100 group sudo"}; !slices.Equal(got, want) || len(found.Unchecked) > 0 {
			t.Errorf("got %q and the checks %+v, want %q and no checks", got, found.Unchecked, want)
		}

		read := q.ListFiles
		q.Again = true
		q.ListFiles = func(ctx context.Context, a sshkeys.Account, groups []string) ([]string, error) {
			if a.Name == "u1" {
				return nil, os.ErrPermission
			}
			files, _ := read(ctx, a, groups)
			return files, os.ErrPermission
		}
		if again := accounts.Search(t.Context(), q); !slices.Equal(again.Keys, found.Keys) || len(again.Unchecked) != 3 {
			t.Errorf("after failed reads: %d keys instead of the same %d, and the checks %+v", len(again.Keys), len(found.Keys), again.Unchecked)
		}
	})
}
