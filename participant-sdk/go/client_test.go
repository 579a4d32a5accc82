package vow

import (
	"crypto/tls"
	"strings"
	"testing"

	"vow.invalid/vow/internal/errs"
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

func TestExhaustedPoolNamesTheLimitOfEachAdapter(t *testing.T) {
	remedy := errs.As[*Error](Postgres.wrap(opWaitForPool, "4", nil)).Remedy
	for _, limit := range []string{"pgxpool.Config.MaxConns", "DBOptions.MaxConns"} {
		if !strings.Contains(remedy, limit) {
			t.Errorf("the remedy %q does not name %s", remedy, limit)
		}
	}
}
