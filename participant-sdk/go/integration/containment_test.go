package integration

import (
	"context"
	"database/sql"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
	"vow.invalid/vow/vowsql"
)

func TestOutageFailsNewRequestsButNotTheWaitForAnOutcome(t *testing.T) {
	t.Parallel()
	var isCut atomic.Bool
	s := startService(t, vow.Config{
		Endpoints:          lossyEndpoints(t, func(*http.Request) bool { return isCut.Load() }),
		CoordinatorTimeout: 2 * time.Second,
		LeaseTTL:           time.Minute,
	})
	lock := vow.Must(s.Lock(background, s.name, vow.LockOptions{}))

	isCut.Store(true)
	waitUntil(t, "the outage has begun", func() bool {
		return s.Run(background, "empty", func(context.Context) error { return nil }) != nil
	})

	// Each of these would otherwise wait for at least the call timeout.
	xid := strings.Repeat("0", 40)
	limited, stop := context.WithTimeout(background, 10*time.Second)
	defer stop()
	start := time.Now()
	_, err := s.Lock(limited, s.name+"-other", vow.LockOptions{})
	expectError(t, err, vow.ErrUnavailable)
	lock.Unlock()
	expect(t, "a prompt return", time.Since(start) < 2*time.Second, true)

	ctx, cancel := context.WithTimeout(background, 100*time.Millisecond)
	defer cancel()
	_, err = s.WaitForOutcome(ctx, xid)
	expectError(t, err, context.DeadlineExceeded)
}

// An orderly close would tell the leader that the process has left no branch behind.
func TestCloseDuringATransactionLetsTheSessionExpire(t *testing.T) {
	t.Parallel()
	hasSession := func(process string) bool {
		response := vow.Must(http.Get("http://" + os.Getenv("VOW_ENDPOINTS") + "/v1/sessions"))
		defer response.Body.Close()
		return strings.Contains(string(vow.Must(io.ReadAll(response.Body))), `"`+process+`"`)
	}

	process := uniqueName()
	s := startService(t, vow.Config{Process: process})
	expectError(t, s.Run(background, "withdraw", s.withdraw), nil)

	_ = s.Run(background, "withdraw", func(ctx context.Context) error {
		expectError(t, s.withdraw(ctx), nil)
		return s.Client.Close()
	})
	expect(t, "a session after the close", hasSession(process), true)
	waitUntil(t, "the session has expired", func() bool { return !hasSession(process) })
}

// Phase two and the monitor each keep a session.
const phaseTwoSessions = `SELECT count(*) FROM pg_stat_activity
	WHERE datname = current_database() AND application_name = 'phase_two'`

func TestPgxAppliesThePoolsHooksToThePhaseTwoDSN(t *testing.T) {
	address := newPostgres()
	config := vow.Must(pgxpool.ParseConfig(address))
	var hooked atomic.Int32
	config.AfterConnect = func(_ context.Context, conn *pgx.Conn) error {
		if conn.PgConn().ParameterStatus("application_name") == "phase_two" {
			hooked.Add(1)
		}
		return nil
	}

	client := newClient(t, vow.Config{})
	options := vow.DBOptions{PhaseTwoDSN: address + "?application_name=phase_two"}
	pool := vowpgx.WrapWith(client, uniqueName(), vow.Must(pgxpool.NewWithConfig(background, config)), options)
	s := service{Client: client, db: pool}
	defer s.Close()

	expectError(t, s.Run(background, "withdraw", s.withdraw), nil)
	s.expectBalance(t, 90)
	expect(t, "the use of the address", s.query(phaseTwoSessions) >= 2, true)
	expect(t, "the use of the hook", hooked.Load() >= 2, true)
}

func TestSQLOpensThePhaseTwoDSNWithItsDriver(t *testing.T) {
	client := newClient(t, vow.Config{})
	for _, driver := range []string{"pgx", "postgres"} {
		dsn := newDSN(t, driver)
		options := vow.DBOptions{PhaseTwoDSN: dsn + "&application_name=phase_two"}
		connector := vowsql.ConnectorWith(client, uniqueName(), vow.Must(vowsql.FromDSN(driver, dsn)), options)
		db := database{sql.OpenDB(connector), connector.Resource, driver, dsn}
		defer db.Close()

		expectError(t, client.Run(background, "withdraw", db.withdraw), nil)
		db.expectBalance(t, 90)
		expect(t, "the use of the address by "+driver, db.scanInt(background, phaseTwoSessions) >= 2, true)
	}
}

func TestInvalidPhaseTwoDSNNamesTheOption(t *testing.T) {
	client := newClient(t, vow.Config{})
	options := vow.DBOptions{PhaseTwoDSN: "invalid"}

	pool := vowpgx.WrapWith(client, uniqueName(), vow.Must(pgxpool.New(background, newPostgres())), options)
	defer pool.Close()
	connector := vowsql.ConnectorWith(client, uniqueName(), vow.Must(vowsql.FromDSN("mysql", newDSN(t, "mysql"))), options)

	for _, err := range []error{pool.Ready(background), connector.Ready(background)} {
		remedy := expectCode(t, err, "VOW-5004").Remedy
		expect(t, "the option in "+remedy, strings.Contains(remedy, "DBOptions.PhaseTwoDSN"), true)
	}
}

// lib/pq hides the process ID of the handshake, which then differs from the server's as it does behind a pooler.
func TestOtherDriversAreNotMistakenForAPooler(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	file := vow.Must(os.Create(path))
	defer file.Close()

	client := newClient(t, vow.Config{Logger: slog.New(slog.NewTextHandler(file, nil))})
	db := openSQL(t, client, "postgres", vow.DBOptions{})
	expectError(t, client.Run(background, "withdraw", db.withdraw), nil)

	logged := string(vow.Must(os.ReadFile(path)))
	expect(t, "a warning in "+logged, strings.Contains(logged, "pooler"), false)
}
