package keys

import (
	"bytes"
	"testing"
	"time"

	"rolekey/tools/internal/cli/clitest"
)

func TestCertificateEncodings(t *testing.T) {
	cert, _ := clitest.MakeWebPEM(t, time.Now().Add(time.Hour))
	for form, text := range clitest.EncodeAsEditors("  " + string(cert)) {
		if got, _, err := readPEM(clitest.WriteFile(t, "cert", text)); err != nil || !bytes.Equal(got, cert) {
			t.Errorf("%s: certificate: %v", form, err)
		}
	}
}
