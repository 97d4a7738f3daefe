package keylogins

import (
	"net/netip"
	"slices"

	"rolekey/rpc"
)

// limitLogins removes logins until list has at most rpc.MaxKeyLogins. It shortens the longest series of logins
// with the same key, and keeps the first and the last of that series. So a flood of logins cannot hide another
// key, and stays counted.
func limitLogins(list []entry) []entry {
	for len(list) > rpc.MaxKeyLogins {
		series := findLongestSeries(list)
		if len(series) < 3 {
			// No series can be shortened. Replace the two oldest logins by one without a key.
			list[1].Key = ""
			list = slices.Delete(list, 0, 1)
			continue
		}

		dropped, heir := chooseDropped(list, series)
		list[heir].Omitted += 1 + list[dropped].Omitted
		list = slices.Delete(list, dropped, dropped+1)
	}
	return list
}

// findLongestSeries returns the indexes of the logins with the most frequent key.
func findLongestSeries(list []entry) (longest []int) {
	series := map[string][]int{}
	for i, l := range list {
		series[l.Key] = append(series[l.Key], i)
		if len(series[l.Key]) > len(longest) {
			longest = series[l.Key]
		}
	}
	return longest
}

// chooseDropped returns the index of the login that the series loses, and that of the later login that counts it.
// A key can be revoked for some addresses only. So chooseDropped prefers a login between two others from the same
// address, and then a login whose address remains in the series.
func chooseDropped(list []entry, series []int) (dropped, heir int) {
	dropped, heir = series[1], series[2]
	isAddressKept := false

	earlier := map[netip.Addr][]int{}
	for n, i := range series {
		same := earlier[list[i].From]
		switch {
		case len(same) == 2:
			return same[1], i
		case len(same) == 1 && !isAddressKept && n+1 < len(series):
			dropped, heir = i, series[n+1]
			isAddressKept = true
		}
		earlier[list[i].From] = append(same, i)
	}
	return dropped, heir
}
