package access

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"rolekey/rpc"
)

func listFingerprints(numbers ...int) (list []string) {
	for _, n := range numbers {
		key, _ := makeKey(n)
		list = append(list, key.Fingerprint())
	}
	slices.Sort(list)
	return list
}

// TestSoughtKeysAmongThousands: no map of the node has listed key 3000, which is the account's last line.
// The searches share one cache.
func TestSoughtKeysAmongThousands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := server{files: [][]int{listNumbers(1, 3001)}}.makeQuery(t)
		last, many := listFingerprints(3000), listFingerprints(listNumbers(1, rpc.MaxAccountKeys+2)...)
		var accounts Accounts
		for _, c := range []struct {
			sought *rpc.SoughtKeys
			want   string
		}{
			{nil, "line 0, lacks valid false, unchecked 0"},
			{&rpc.SoughtKeys{Valid: last}, "line 3000, lacks valid false, unchecked 0"},
			{&rpc.SoughtKeys{Revoked: last, Valid: many}, "line 3000, lacks valid true, unchecked 0"},
			{&rpc.SoughtKeys{Revoked: many}, "line 0, lacks valid false, unchecked 1"},
		} {
			q.Sought = c.sought
			found := accounts.Search(t.Context(), q)

			line := 0
			if i := slices.IndexFunc(found.Keys, func(k rpc.AccountKey) bool { return k.Key == last[0] }); i >= 0 {
				line = found.Keys[i].Line
			}
			got := fmt.Sprintf("line %d, lacks valid %t, unchecked %d", line, found.LacksValid, len(found.Unchecked))
			if got != c.want || !found.Truncated {
				t.Errorf("got %s, truncated %t; want %s, truncated", got, found.Truncated, c.want)
			}
		}
	})
}

func TestTruncatedOnlyBeyondLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for count, want := range map[int]bool{rpc.MaxAccountKeys: false, rpc.MaxAccountKeys + 1: true} {
			q := server{files: [][]int{listNumbers(0, count)}}.makeQuery(t)
			if got := new(Accounts).Search(t.Context(), q).Truncated; got != want {
				t.Errorf("%d keys: truncated is %t, want %t", count, got, want)
			}
		}
	})
}
