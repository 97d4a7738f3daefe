package access

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

type change func(*world)

func setting(name, value string) change {
	return func(w *world) {
		salt := make([]byte, grants.SaltSize)
		_, _ = rand.Read(salt) // never fails
		w.Do(state.KindGrantValue, state.GrantValueChange{Kind: state.ValueSecret, Name: name, Content: cluster.NewSecret(append(salt, value...))})
	}
}

func flagging(node int, patch state.FlagPatch) change {
	return func(w *world) { w.setFlags(node, patch) }
}

func demoting(node int) change { return flagging(node, state.FlagPatch{MasterCandidate: new(false)}) }

func promoting(node int) change { return func(w *world) { w.Promote(node) } }

func removing(node int) change {
	return func(w *world) { w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(node)}) }
}

func tagging(add, del []string) change {
	return func(w *world) {
		w.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), AddTags: add, DelTags: del})
	}
}

func granting(list ...grants.Grant) change {
	return func(w *world) {
		w.Do(state.KindGrants, state.GrantsChange{Was: cluster.DigestOf(nil), Config: grants.Config{Grants: list}})
	}
}

// installing installs a new certificate for the key with the given number.
func installing(key byte) change {
	return func(w *world) {
		private := ed25519.NewKeyFromSeed(slices.Repeat([]byte{key}, ed25519.SeedSize))
		template := &x509.Certificate{SerialNumber: big.NewInt(w.Now.Unix())}
		der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
		if err != nil {
			w.TB.Fatalf("%v", err)
		}
		w.Do(state.KindRAPICert, state.RAPICertChange{Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), Key: cluster.NewSecret(private)})
	}
}

func addAPIUser(w *world) {
	w.Do(state.KindRAPIUser, state.RAPIUserChange{Name: "wall", Permission: cluster.PermissionRead, Hash: cluster.NewSecret(make([]byte, 60))})
}

func prepareCA(w *world) {
	w.Do(state.KindCAChange, state.CAChange{Step: state.CAPrepare, Next: &state.NextCA{Cert: []byte("next CA"), Key: cluster.NewSecret([]byte("key"))}})
}

func switchCA(w *world) { w.Do(state.KindCAChange, state.CAChange{Step: state.CASwitch}) }

func raiseLevel(w *world) {
	w.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelKnownKeys})
}

// describeKnown returns the severity and the detail of each entry about a known key, in sorted order.
func (w *world) describeKnown() string {
	var lines []string
	for _, e := range w.list() {
		switch {
		case e.IsNotice:
			lines = append(lines, strings.ReplaceAll(e.Detail, ".lab.test", ""))
		case e.Reason == remaining.KnownSecret:
			lines = append(lines, fmt.Sprint(e.Severity, " ", e.Holder.Name))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "; ")
}

// TestKnownKeys begins each case with the secret db, whose value is A, and which only node 4 is granted.
func TestKnownKeys(t *testing.T) {
	const (
		node4   = "node4 knows the secret db"
		listed  = "listed db"
		withCA  = "listed db; node2 knows the key of the cluster's CA"
		withKey = "listed db; node2 knows the key of your own certificate for the remote API"
	)
	db := grants.Grant{Name: "db", To: []string{"tag:db"}, Secret: "db"}
	tag, untag := tagging([]string{"db"}, nil), tagging(nil, []string{"db"})
	offline, online := flagging(4, state.FlagPatch{Offline: new(true)}), flagging(4, state.FlagPatch{Offline: new(false)})
	setA, setB := setting("db", "A"), setting("db", "B")
	drop := func(w *world) { w.setSecret("db", "") }
	readd := func(w *world) { w.readd(4, 4) }
	dismiss := (*world).dismissAll

	for name, c := range map[string]struct {
		isOld   bool // the case begins below state.LevelKnownKeys
		changes []change
		want    string
	}{
		"nothing lost":          {changes: []change{addAPIUser, installing(1), setB, setA, installing(2), installing(1), prepareCA, switchCA}},
		"drained":               {changes: []change{flagging(4, state.FlagPatch{Drained: new(true)})}},
		"offline":               {changes: []change{offline}, want: node4},
		"online again":          {changes: []change{offline, online}},
		"tag removed":           {changes: []change{untag}, want: node4},
		"tag added again":       {changes: []change{untag, tag}},
		"promoted instead":      {changes: []change{untag, promoting(4)}},
		"grant dropped":         {changes: []change{granting()}, want: node4},
		"grant renamed":         {changes: []change{granting(grants.Grant{Name: "other", To: db.To, Secret: "db"})}},
		"removed":               {changes: []change{removing(4)}, want: "the removed node " + node4},
		"added again":           {changes: []change{readd}, want: "an earlier installation of " + node4},
		"replaced":              {changes: []change{untag, setB}},
		"deleted":               {changes: []change{granting(), drop}},
		"dismissed":             {changes: []change{offline, dismiss}},
		"lost after dismissal":  {changes: []change{offline, dismiss, online, untag}, want: node4},
		"two nodes":             {changes: []change{untag, demoting(2)}, want: listed + "; " + node4},
		"candidate with grant":  {changes: []change{promoting(4), demoting(4)}, want: listed},
		"grant lost after role": {changes: []change{promoting(4), demoting(4), dismiss, untag}, want: node4},
		"candidate dismissed":   {changes: []change{demoting(2), dismiss, untag}, want: node4},
		"candidate is back":     {changes: []change{untag, demoting(2), promoting(2)}, want: node4},
		"removed candidate too": {changes: []change{promoting(4), demoting(4), removing(3), untag}, want: listed + "; " + node4},

		"value returns":             {changes: []change{untag, setB, setA}, want: node4},
		"returns to a candidate":    {changes: []change{demoting(2), setB, setA}, want: listed},
		"returns after deletion":    {changes: []change{removing(2), drop, setA}, want: listed},
		"returns under other name":  {changes: []change{demoting(2), setB, tag, setting("new", "A")}, want: "listed new; node4 knows the secret new"},
		"copied to another name":    {changes: []change{demoting(2), setting("new", "A")}, want: listed + "; listed new"},
		"equal before the loss":     {changes: []change{setting("new", "A"), untag}, want: node4 + "; node4 knows the secret new"},
		"replaced before the loss":  {changes: []change{setB, untag, setA}, want: node4},
		"replaced before demotion":  {changes: []change{setB, demoting(2), setA}, want: listed},
		"never had that value":      {changes: []change{setB, promoting(4), demoting(4), setA}},
		"promoted before return":    {changes: []change{demoting(2), setB, promoting(2), setA}},
		"promoted after return":     {changes: []change{demoting(2), setB, setA, promoting(2)}},
		"dismissed before return":   {changes: []change{demoting(2), dismiss, setB, setA}},
		"CA without clients":        {changes: []change{demoting(2)}, want: listed},
		"CA with clients":           {changes: []change{addAPIUser, demoting(2)}, want: withCA},
		"CA with later clients":     {changes: []change{demoting(2), addAPIUser}, want: withCA},
		"CA after promotion":        {changes: []change{addAPIUser, demoting(2), promoting(2)}},
		"CA replaced":               {changes: []change{addAPIUser, demoting(2), prepareCA, switchCA}, want: listed},
		"CA prepared before":        {changes: []change{addAPIUser, prepareCA, demoting(2), switchCA}, want: withCA},
		"CA still being replaced":   {changes: []change{addAPIUser, prepareCA, demoting(2)}, want: withCA},
		"own key":                   {changes: []change{installing(1), demoting(2)}, want: withKey},
		"own key installed later":   {changes: []change{demoting(2), installing(1)}, want: listed},
		"own key replaced":          {changes: []change{installing(1), demoting(2), installing(2)}, want: listed},
		"own key certified again":   {changes: []change{installing(1), demoting(2), installing(1)}, want: withKey},
		"own key installed again":   {changes: []change{installing(1), installing(2), demoting(2), installing(1)}, want: withKey},
		"old: offline":              {true, []change{offline}, node4},
		"old: CA":                   {true, []change{addAPIUser, demoting(2)}, withCA},
		"old: promoted":             {true, []change{addAPIUser, demoting(2), promoting(2)}, ""},
		"old: own key":              {true, []change{installing(1), demoting(2)}, withKey},
		"old: own key later":        {true, []change{demoting(2), installing(1)}, listed},
		"raised: offline":           {true, []change{offline, raiseLevel, removing(4)}, "the removed node " + node4},
		"raised: dismissed":         {true, []change{addAPIUser, demoting(2), offline, dismiss, raiseLevel}, ""},
		"raised: own key":           {true, []change{installing(1), demoting(2), raiseLevel, installing(2), installing(1)}, withKey},
		"raised: value returns":     {true, []change{removing(2), raiseLevel, setB, setA}, listed},
		"raised: nothing was known": {true, []change{addAPIUser, raiseLevel, setB, setA}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, state.LevelKnownKeys-1)
			if !c.isOld {
				raiseLevel(w)
			}

			for _, apply := range append([]change{setA, granting(db), tag}, c.changes...) {
				w.Now = w.Now.Add(2 * time.Second)
				apply(w)
				w.changeMaster()
			}

			if got := w.describeKnown(); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if w.S.FeatureLevel < state.LevelKnownKeys && w.S.KnownKeys != nil {
				t.Errorf("level %d stores %+v", w.S.FeatureLevel, w.S.KnownKeys)
			}
		})
	}
}
