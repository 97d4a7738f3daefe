package vcluster

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"testing"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// routeSeed is a call of a method. routeFuzzer.expand explains the words with a dollar sign.
type routeSeed struct {
	method           rpc.Method
	arg, body, inner string
}

// FuzzNodedRoutes makes the calls of strangers and members on a running noded.
func FuzzNodedRoutes(f *testing.F) {
	suite.Require(f, suite.Slow)
	envelope := func(payloadType string) string {
		return fmt.Sprintf(`{"payloadType":%q,"payload":"$INNER","signatures":$SIGNATURES}`, payloadType)
	}
	ours := func(env candmap.Envelope) string {
		return string(bytes.ReplaceAll(env.Payload, []byte(ct.Cluster.String()), []byte("$CLUSTER")))
	}
	m := ct.Map(1)
	m.Version, m.Previous = 1000, ct.Pin("map", 999)
	fuzzRoutes(f, cluster.DefaultPorts.Noded, rpc.NodedMethods(), []routeSeed{
		{method: rpc.MethodVersion},
		{method: rpc.MethodHealth},
		{method: rpc.MethodMapGet, arg: "1.1"},
		{method: rpc.MethodRosterGet, arg: "$ROSTER"},
		{method: rpc.MethodBeaconPut, body: "$BEACON"},
		{method: rpc.MethodBeaconPut, body: envelope(candmap.BeaconType), inner: ours(ct.Beacon(m, ct.Epoch0, 1))},
		{method: rpc.MethodMapPut, body: `{"maps":[$ENVELOPE],"docs":["$INNER",null]}`, inner: "{}"},
		{method: rpc.MethodMapPut, body: `{"maps":[` + envelope(candmap.MapType) + `,null]}`, inner: ours(ct.Seal(m, 1))},
		{method: rpc.MethodMapPut, body: `{"maps":[` + envelope(candmap.MapType) + `]}`, inner: ours(ct.Seal(m, 1))},
		{method: rpc.MethodMapPut, body: `{"delta":{"base":"$HASH","envelope":` + envelope(candmap.MapType) + `}}`, inner: "\x01\x00\x01x"},
	})
}

// FuzzMasterdRoutes makes the calls of strangers and members on a running master.
func FuzzMasterdRoutes(f *testing.F) {
	suite.Require(f, suite.Slow)
	const joinToken = `{"record":"$RECORD","name":"node3.vc.test","addresses":["10.77.0.3"],"ports":$PORTS,` +
		`"server":"$CSR","identity":"$OTHERCSR","host_keys":[$HOSTKEY],"software":"0.3.0","features":99}`
	const statement = `{"Cluster":"$CLUSTER","Node":"$NODE","Incarnation":1,"Issued":"$NOW","Port":2222,"Keys":[$HOSTKEY]}`
	csr, err := base64.StdEncoding.DecodeString(newCSR(f))
	if err != nil {
		f.Fatal(err)
	}
	fuzzRoutes(f, cluster.DefaultPorts.Masterd, rpc.MasterdMethods(), []routeSeed{
		{method: rpc.MethodVersion},
		{method: rpc.MethodAdmit, body: `{"pin":"$HASH","request":null}`},
		{method: rpc.MethodAdmit, body: `{"pin":"$HASH","request":$TEXT,"proof":"$PROOF"}`, inner: joinToken},
		{method: rpc.MethodCertificate, body: `{"kind":""}`},
		{method: rpc.MethodCertificate, body: `{"kind":"server","csr":"$CSR"}`},
		{method: rpc.MethodCertificate, body: `{"kind":"identity","csr":"$INNER"}`, inner: string(csr)},
		{method: rpc.MethodHostKeys, body: "$HOSTS", inner: statement},
		{method: rpc.MethodHostKeys, body: `{"statement":"$INNER","key":"$CSR","signature":null}`, inner: statement},
		{method: rpc.MethodGrants, body: `{"have":["$HASH"]}`},
		{method: rpc.MethodGrantCerts, body: `{"list":"$LIST","requests":[{"grant":"web","csr":"$CSR"},{"grant":"db","csr":"$INNER"}]}`, inner: string(csr)},
		{method: rpc.MethodGrantCerts, body: `{"list":"$LIST","requests":[{"grant":"token","csr":"$CSR"},null]}`},
		{method: rpc.MethodRestartTurn, body: `{"unit":"db.service","urgent":true}`},
	})
}
