package dialect

import (
	"strings"
	"testing"

	"vow.invalid/vow/internal/errs"
)

func TestExhaustedPoolNamesTheLimitOfEachAdapter(t *testing.T) {
	remedy := errs.As[*errs.Error](Postgres.PoolExhausted(4, 0)).Remedy
	for _, limit := range []string{"pgxpool.Config.MaxConns", "DBOptions.MaxConns"} {
		if !strings.Contains(remedy, limit) {
			t.Errorf("the remedy %q does not name %s", remedy, limit)
		}
	}
}
