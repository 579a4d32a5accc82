package integration

import (
	"context"
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
)

// setStandby makes all of PostgreSQL's commits wait for the named standby, or for none.
func setStandby(t *testing.T, name string) {
	admin := vow.Must(pgx.Connect(background, os.Getenv("VOW_TEST_POSTGRES")))
	defer admin.Close(background)

	vow.Must(admin.Exec(background, "ALTER SYSTEM SET synchronous_standby_names = '"+name+"'"))
	vow.Must(admin.Exec(background, "SELECT pg_reload_conf()"))
	waitUntil(t, "the server has reloaded", func() bool {
		var current string
		return admin.QueryRow(background, "SHOW synchronous_standby_names").Scan(&current) == nil && current == name
	})
	vow.Must(admin.Exec(background, "CHECKPOINT")) // the checkpointer publishes the setting
}

func TestStalledPreparesAreLimitedAndNeverCancelled(t *testing.T) {
	s := startService(t, vow.Config{})
	setStandby(t, "absent")
	defer setStandby(t, "")

	sockets, results := make(chan net.Conn, 4), make(chan error, 4)
	run := func(timeout time.Duration) {
		options := vow.RunOptions{Timeout: timeout, MaxAttempts: 1}
		results <- s.RunWith(background, "stall", options, func(ctx context.Context) error {
			return s.db.WithConn(ctx, func(c *pgx.Conn) error {
				sockets <- c.PgConn().Conn()
				return nil
			})
		})
	}
	waiting := func() int { return s.query("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") }

	// One prepare loses its connection, and another one times out.
	go run(time.Minute)
	waitUntil(t, "the prepare waits", func() bool { return waiting() == 1 })
	(<-sockets).Close()
	expectCode(t, <-results, "VOW-5219")
	run(3 * time.Second)
	expectCode(t, <-results, "VOW-5219")

	// Only one of the next two reaches the server.
	go run(time.Minute)
	go run(time.Minute)
	expectCode(t, <-results, "VOW-5023")
	waitUntil(t, "three sessions wait", func() bool { return waiting() == 3 })

	setStandby(t, "")
	expectError(t, <-results, nil)
}

func TestBorrowedConnectionKeepsItsSettings(t *testing.T) {
	config := vow.Must(pgxpool.ParseConfig(newPostgres()))
	config.MaxConns = 1
	pool := vow.Must(pgxpool.NewWithConfig(background, config))
	defer pool.Close()
	vow.Must(pool.Exec(background, "SET synchronous_commit = off; SET lock_timeout = 77; SET ROLE pg_database_owner"))

	session := func() (text string) {
		expectError(t, pool.QueryRow(background, `SELECT concat_ws(' ', pg_backend_pid(), current_user,
			string_agg(name || '=' || setting, ' ' ORDER BY name)) FROM pg_settings WHERE source = 'session'`,
		).Scan(&text), nil)
		return text
	}
	before := session()

	client := vow.Must(vow.NewClient(vow.Config{}))
	defer client.Close()
	db := vow.Must(vowpgx.New(background, client, uniqueName(), pool, vow.DBOptions{}))
	for _, result := range []error{nil, errors.New("declined")} {
		work := func(ctx context.Context) error {
			vow.Must(db.Exec(ctx, "SELECT 1"))
			return result
		}
		expectError(t, client.Run(background, "borrow", work), result)
		expectError(t, db.Local(background, work), result)
		expect(t, "the session", session(), before)
	}
}

func TestSQLDeadlineReleasesTheLocksOfARunningFunction(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db *vow.DB, _ string) {
		work := func(ctx context.Context) error {
			_, err := db.ExecContext(ctx, withdraw)
			return err
		}

		options := vow.RunOptions{Timeout: 2 * time.Second, MaxAttempts: 1}
		err := client.RunWith(background, "slow", options, func(ctx context.Context) error {
			if err := work(ctx); err != nil {
				return err
			}
			waitUntil(t, "the row is unlocked", func() bool { return db.Local(background, work) == nil })
			return work(context.WithoutCancel(ctx))
		})
		expectCode(t, err, "VOW-5006")
	})
}

func TestSQLAutocommitDoesNotOutliveItsCallback(t *testing.T) {
	client := vow.Must(vow.NewClient(vow.Config{}))
	defer client.Close()
	db := openMySQL(t, client)

	declined := errors.New("declined")
	for _, statement := range []string{"SET autocommit = 1", withdraw} {
		expectError(t, db.Local(background, func(ctx context.Context) error {
			vow.Must(db.ExecContext(ctx, statement))
			return declined
		}), declined)
	}
	expectSQLBalance(t, db, 100)
}

// database/sql hides PostgreSQL's handshake, so the SDK cannot exclude a pooler.
func TestSQLCommitOnPostgresIsProbed(t *testing.T) {
	s := startService(t, vow.Config{})
	source := vow.Source{Dialect: vow.Postgres, Driver: "pgx", DSN: s.db.Pool.Config().ConnString()}
	db := vow.Must(vow.Open(background, s.Client, uniqueName(), source))

	expectError(t, s.Run(background, "withdraw", func(ctx context.Context) error {
		_, err := db.ExecContext(ctx, withdraw)
		return err
	}), nil)
	expect(t, "the number of probed markers", s.query("SELECT count(*) FROM vow_xa WHERE nonce > 0 AND probes > 0"), 1)
}
