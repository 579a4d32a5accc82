package integration

import (
	"context"
	"database/sql"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"vow.invalid/vow"
)

func isCheck(r *http.Request) bool { return r.URL.Path == "/v1/check-database" }

func TestOnlyTheFirstTransactionNeedsACheck(t *testing.T) {
	var checks atomic.Int64
	s := startService(t, vow.Config{Endpoints: lossyEndpoints(t, func(r *http.Request) bool {
		if isCheck(r) {
			checks.Add(1)
		}
		return false
	})})
	expectError(t, s.Run(background, "first", s.withdraw), nil)

	// The first scan may still add its own check.
	before := checks.Load()
	for range 5 {
		expectError(t, s.Run(background, "later", s.withdraw), nil)
	}
	expect(t, "the absence of further checks", checks.Load() <= before+2, true)
}

func TestNewConnectionWorksDuringAndAfterATableLock(t *testing.T) {
	for _, driver := range []string{"mysql", "pgx", "postgres"} {
		t.Run(driver, func(t *testing.T) {
			var requests atomic.Int64
			endpoints := lossyEndpoints(t, func(r *http.Request) bool {
				if isCheck(r) {
					requests.Add(1)
				}
				return false
			})
			client := newClient(t, vow.Config{Endpoints: endpoints, RecoveryInterval: 100 * time.Millisecond})
			db := openSQL(t, client, driver, vow.DBOptions{})

			// A step gives the table its ID, and the next complete check then leaves a baseline.
			step := vow.Step[int, int]{Execute: func(context.Context, int) (int, error) { return 0, nil }}
			expectError(t, vow.RegisterStep(background, db.Resource, "nothing", step), nil)
			before := requests.Load()
			waitUntil(t, "the baseline exists", func() bool { return requests.Load() > before+4 })

			unlock := lockBranchTable(db)
			err := client.Run(background, "during", db.withdraw)
			unlock()
			expectError(t, err, nil)

			expectError(t, client.Run(background, "after", db.withdraw), nil)
			db.expectBalance(t, 80)
		})
	}
}

func lockBranchTable(db database) (unlock func()) {
	dsn, statement := db.dsn, "BEGIN; LOCK TABLE vow_branch"
	if db.driver == "mysql" {
		_, name, _ := strings.Cut(db.dsn, "/")
		dsn, statement = os.Getenv("VOW_TEST_MYSQL")+name, "LOCK TABLES vow_branch WRITE"
	}

	admin := vow.Must(sql.Open(db.driver, dsn))
	vow.Must(admin.Exec(statement))
	return func() { admin.Close() }
}

func TestBranchIsNotPreparedWithoutAVerdict(t *testing.T) {
	s := startService(t, vow.Config{Endpoints: lossyEndpoints(t, isCheck)})

	expectCode(t, s.Run(background, "withdraw", s.withdraw), "VOW-5001")
	expect(t, "the number of prepared branches", s.prepared(), 0)
	s.expectBalance(t, 100)
}

func TestCallbackSeesThatTheCommitIsVisible(t *testing.T) {
	s := startService(t, vow.Config{DeferLateWork: true})

	var inner context.Context
	var inCallback bool
	err := s.Run(background, "withdraw", func(ctx context.Context) error {
		inner = ctx
		expectError(t, s.withdraw(ctx), nil)
		expect(t, "Visible before the commit", vow.Visible(ctx), false)
		return vow.AfterCommit(ctx, func(ctx context.Context) error {
			inCallback = vow.Visible(ctx)
			return nil
		})
	})

	expectError(t, err, nil)
	expect(t, "Visible in the callback", inCallback, true)
	expect(t, "Visible after the commit", vow.Visible(inner), true)
}
