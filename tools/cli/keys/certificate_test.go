package keys

import (
	"bytes"
	"encoding/pem"
	"testing"
	"time"

	"rolekey/tools/cli/clitest"
)

func TestCertificateEncodings(t *testing.T) {
	cert, _ := clitest.MakeWebPEM(t, time.Now().Add(time.Hour))
	for form, text := range clitest.EncodeAsEditors("  " + string(cert)) {
		got, err := readOwnBlocks(&renewFlags{certFile: clitest.WriteFile(t, "cert", text)})
		if err != nil || len(got) != 1 || !bytes.Equal(pem.EncodeToMemory(&got[0].Block), cert) {
			t.Errorf("%s: certificate: %v", form, err)
		}
	}
}
