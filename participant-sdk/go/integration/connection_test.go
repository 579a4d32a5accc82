package integration

import (
	"context"
	"database/sql"
	"net"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
	"vow.invalid/vow/vowsql"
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
			sockets <- s.socket(ctx)
			return nil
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
	config := vow.Must(pgxpool.ParseConfig(newPostgresAsSuperuser().String())) // for SET ROLE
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
	db := vowpgx.Wrap(client, uniqueName(), pool)
	for _, result := range []error{nil, errDeclined} {
		work := func(ctx context.Context) error {
			vow.Must(db.Exec(ctx, "SELECT 1"))
			return result
		}
		expectError(t, client.Run(background, "borrow", work), result)
		expectError(t, db.Local(background, work), result)
		expect(t, "the session", session(), before)
	}
}

// A connection that returned to its pool inside a transaction, or without autocommit, would never commit the write.
func TestWriteOutsideCommitsAfterATransactionHasReachedItsDeadline(t *testing.T) {
	test := func(t *testing.T, client *vow.Client, exec func(context.Context, string) error, sleep string) {
		options := vow.RunOptions{Timeout: time.Second, MaxAttempts: 1}
		err := client.RunWith(background, "slow", options, func(ctx context.Context) error { return exec(ctx, sleep) })
		expect(t, "the failure of the transaction", err != nil, true)
		expectError(t, exec(outside, withdraw), nil)
	}

	t.Run("vowpgx", func(t *testing.T) {
		client, address := newClient(t, vow.Config{}), newPostgres()
		db := wrap(client, uniqueName(), address+"?pool_max_conns=1")
		defer db.Close()

		test(t, client, func(ctx context.Context, statement string) error {
			_, err := db.Exec(ctx, statement)
			return err
		}, "SELECT pg_sleep(10)")
		expect(t, "the balance", committedBalance("pgx", address), 90)
	})

	forEachDriver(t, func(t *testing.T, client *vow.Client, db database) {
		sleep := "SELECT pg_sleep(10)"
		if db.driver == "mysql" {
			sleep = "SELECT sleep(10)"
		}

		test(t, client, func(ctx context.Context, statement string) error {
			_, err := db.ExecContext(ctx, statement)
			return err
		}, sleep)
		expect(t, "the balance", committedBalance(db.driver, db.dsn), 90)
	})
}

// committedBalance reads the account through a new connection.
func committedBalance(driver, dsn string) int {
	db := vow.Must(sql.Open(driver, dsn))
	defer db.Close()
	return database{DB: db}.scanInt(background, "SELECT balance FROM account WHERE id = 1")
}

func TestSQLDeadlineReleasesTheLocksOfARunningFunction(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db database) {
		t.Parallel()

		options := vow.RunOptions{Timeout: 2 * time.Second, MaxAttempts: 1}
		err := client.RunWith(background, "slow", options, func(ctx context.Context) error {
			if err := db.withdraw(ctx); err != nil {
				return err
			}
			waitUntil(t, "the row is unlocked", func() bool { return db.Local(background, db.withdraw) == nil })
			return db.withdraw(context.WithoutCancel(ctx))
		})
		expectCode(t, err, "VOW-5006")
	})
}

func TestDeadlineInterruptsAStatementWhoseContextNeverEnds(t *testing.T) {
	t.Parallel()
	s := startService(t, vow.Config{})

	options := vow.RunOptions{Timeout: time.Second, MaxAttempts: 1}
	err := s.RunWith(background, "slow", options, func(ctx context.Context) error {
		_, err := s.db.Exec(context.WithoutCancel(ctx), "SELECT pg_sleep(30)")
		expect(t, "the failure of the statement", err != nil, true)
		return err
	})
	expectCode(t, err, "VOW-5006")
}

func TestSQLAutocommitDoesNotOutliveItsCallback(t *testing.T) {
	client := newClient(t, vow.Config{})
	db := openSQL(t, client, "mysql", vow.DBOptions{})

	for _, statement := range []string{"SET autocommit = 1", withdraw} {
		expectError(t, db.Local(background, func(ctx context.Context) error {
			vow.Must(db.ExecContext(ctx, statement))
			return errDeclined
		}), errDeclined)
	}
	db.expectBalance(t, 100)
}

// A new primary may have another default than the server that the SDK has checked at startup.
func TestMySQLRejectsASessionThatWouldKeepItsPreparedBranch(t *testing.T) {
	client := newClient(t, vow.Config{})
	db := openSQL(t, client, "mysql", vow.DBOptions{})

	admin := vow.Must(sql.Open("mysql", os.Getenv("VOW_TEST_MYSQL")))
	defer admin.Close()
	vow.Must(admin.Exec("SET GLOBAL xa_detach_on_prepare = OFF"))
	defer admin.Exec("SET GLOBAL xa_detach_on_prepare = ON")

	expectCode(t, client.Run(background, "withdraw", db.withdraw), "VOW-5061")
	expectError(t, db.Local(background, db.withdraw), nil)
	db.expectBalance(t, 90)
}

// Other drivers than pgx hide PostgreSQL's handshake, so the SDK cannot exclude a pooler.
func TestOnlyCommitsThroughOtherDriversAreProbed(t *testing.T) {
	client := newClient(t, vow.Config{})
	for driver, want := range map[string]int{"pgx": 0, "postgres": 1} {
		db := openSQL(t, client, driver, vow.DBOptions{})
		expectError(t, client.Run(background, "withdraw", db.withdraw), nil)

		probed := db.scanInt(background, "SELECT count(*) FROM vow_xa WHERE nonce > 0 AND probes > 0")
		expect(t, "the number of probed markers with "+driver, probed, want)
	}
}

func TestOnlyPgxIsAcceptedWithSynchronousStandbys(t *testing.T) {
	client := newClient(t, vow.Config{})
	address := openSQL(t, client, "postgres", vow.DBOptions{}).dsn // creates Vow's tables
	setStandby(t, "absent")
	defer setStandby(t, "")

	ready := func(driver string) error {
		return vowsql.Connector(client, uniqueName(), vow.Must(vowsql.FromDSN(driver, address))).Ready(background)
	}
	expectCode(t, ready("postgres"), "VOW-5110")
	expectError(t, ready("pgx"), nil)
}

// The server must release the locks by itself if the process freezes, because the SDK's timer then stops too.
func TestServerEndsAnIdleBranchAfterItsDeadline(t *testing.T) {
	s := startService(t, vow.Config{})
	const query = "SELECT setting::int FROM pg_settings WHERE name = 'idle_in_transaction_session_timeout'"

	var timeoutMs int
	options := vow.RunOptions{Timeout: 30 * time.Second}
	expectError(t, s.RunWith(background, "idle", options, func(ctx context.Context) error {
		return s.db.QueryRow(ctx, query).Scan(&timeoutMs)
	}), nil)
	expect(t, "a timeout near the deadline", timeoutMs > 10_000 && timeoutMs <= 31_000, true)
}

func TestLockTimeoutIsConfigurable(t *testing.T) {
	client := newClient(t, vow.Config{})
	for driver, query := range map[string]string{
		"pgx":   "SELECT setting::int FROM pg_settings WHERE name = 'lock_timeout'",
		"mysql": "SELECT @@innodb_lock_wait_timeout * 1000",
	} {
		db := openSQL(t, client, driver, vow.DBOptions{LockTimeout: 7 * time.Second})
		check := func(ctx context.Context) error {
			expect(t, "the lock timeout with "+driver, db.scanInt(ctx, query), 7000)
			return nil
		}
		expectError(t, client.Run(background, "check", check), nil)
		expectError(t, db.Local(background, check), nil)
	}
}

func TestDatabaseThatIsMissingAtStartupJoinsLater(t *testing.T) {
	client := newClient(t, vow.Config{})
	address := vow.Must(url.Parse(newPostgres()))
	template := strings.TrimPrefix(address.Path, "/")
	address.Path = uniqueName()

	pool := vowpgx.Wrap(client, uniqueName(), vow.Must(pgxpool.New(background, address.String())))
	s := service{Client: client, db: pool}
	defer s.Close()
	expectCode(t, pool.Ready(background), "VOW-5230")
	expectCode(t, s.RunWith(background, "early", once, s.withdraw), "VOW-5230")

	admin := vow.Must(pgx.Connect(background, os.Getenv("VOW_TEST_POSTGRES")))
	defer admin.Close(background)
	vow.Must(admin.Exec(background, "CREATE DATABASE "+address.Path+" TEMPLATE "+template))
	waitUntil(t, "the database is ready", func() bool { return pool.Ready(background) == nil })
	expectError(t, s.RunWith(background, "late", once, s.withdraw), nil)
	s.expectBalance(t, 90)
}
