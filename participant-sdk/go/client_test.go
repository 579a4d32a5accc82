package vow

import (
	"crypto/tls"
	"testing"
)

func TestTokenInEnvironmentDoesNotReplaceCertificate(t *testing.T) {
	t.Setenv("VOW_TOKEN", "ambient")
	for want, certificates := range map[string][]tls.Certificate{"ambient": nil, "": {{}}} {
		config := Config{TLS: &tls.Config{Certificates: certificates}}
		if _, err := config.complete(); err != nil || config.Token != want {
			t.Errorf("with %d certificates: token %q, error %v; want %q", len(certificates), config.Token, err, want)
		}
	}
}
