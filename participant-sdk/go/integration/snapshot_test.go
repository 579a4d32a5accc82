package integration

import (
	"context"
	"database/sql"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"gorm.io/driver/mysql"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"vow.invalid/vow"
	"vow.invalid/vow/vowsql"
)

const selectBalance = "SELECT balance FROM account WHERE id = 1"

// patient lets a hold succeed on a loaded machine, and before the leader has learned of a new database.
var patient = vow.SnapshotOptions{PauseLimit: 1500 * time.Millisecond, AllowUnknown: true, Timeout: time.Minute}

func inSnapshot(ctx context.Context, client *vow.Client, db vow.Database, fn func(context.Context) error) error {
	return client.SnapshotWith(ctx, []vow.Database{db}, patient, fn)
}

func TestSnapshotOfTheREADME(t *testing.T) {
	s := startService(t, vow.Config{})
	west := wrap(s.Client, uniqueName(), newPostgres())
	defer west.Close()

	// After a commit, the leader knows both names.
	expectError(t, s.Run(background, "withdraw", func(ctx context.Context) error {
		vow.Must(west.Exec(ctx, withdraw))
		return s.withdraw(ctx)
	}), nil)

	total, err := totalBalance(background, s.Client, s.db, west)
	expectError(t, err, nil)
	expect(t, "the total", total, 380)
}

func TestIdiomsOfDatabaseSQLStayInTheSnapshot(t *testing.T) {
	for _, driver := range []string{"mysql", "pgx", "postgres", "sqlite3"} {
		t.Run(driver, func(t *testing.T) {
			client := newClient(t, vow.Config{})
			db := openSQL(t, client, driver, vow.DBOptions{})
			prepared := vow.Must(db.Prepare(selectBalance))
			defer prepared.Close()

			var leaked context.Context
			err := inSnapshot(background, client, db.Resource, func(ctx context.Context) error {
				leaked = context.WithoutCancel(ctx)
				expectError(t, db.Local(outside, db.withdraw), nil)
				expectError(t, db.PingContext(ctx), nil)

				var balance int
				expectError(t, prepared.QueryRowContext(ctx).Scan(&balance), nil)
				expect(t, "the balance from a prepared statement", balance, 100)
				expectCode(t, prepared.QueryRow().Scan(&balance), "VOW-5004")

				for _, end := range []func(*sql.Tx) error{(*sql.Tx).Commit, (*sql.Tx).Rollback} {
					tx := vow.Must(db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true}))
					expectError(t, tx.QueryRow(selectBalance).Scan(&balance), nil)
					expect(t, "the balance in a Tx", balance, 100)
					expectError(t, end(tx), nil)
				}

				var sum atomic.Int64
				var group sync.WaitGroup
				for range 4 {
					group.Go(func() { sum.Add(int64(db.scanInt(ctx, selectBalance))) })
				}
				group.Wait()
				expect(t, "the sum from goroutines", sum.Load(), 400)

				// Other work of the process needs no context for its reads.
				group.Go(func() { balance = db.scanInt(background, selectBalance) })
				group.Wait()
				expect(t, "the current balance", balance, 90)
				return nil
			})
			expectError(t, err, nil)

			expectCode(t, db.QueryRowContext(leaked, selectBalance).Scan(new(int)), "VOW-5005")
			db.expectBalance(t, 90)
		})
	}
}

func TestIdiomsOfPgxStayInTheSnapshot(t *testing.T) {
	s := startService(t, vow.Config{})
	err := inSnapshot(background, s.Client, s.db, func(ctx context.Context) error {
		expectError(t, s.withdraw(vow.WithoutTransaction(ctx)), nil)

		var balance int
		var batch pgx.Batch
		batch.Queue(selectBalance).QueryRow(func(row pgx.Row) error { return row.Scan(&balance) })
		expectError(t, s.db.SendBatch(ctx, &batch).Close(), nil)
		expect(t, "the balance from a batch", balance, 100)

		var exported strings.Builder
		conn := vow.Must(s.db.Acquire(ctx))
		defer conn.Release()
		vow.Must(conn.Conn().PgConn().CopyTo(ctx, &exported, "COPY ("+selectBalance+") TO STDOUT"))
		expect(t, "the export", exported.String(), "100\n")

		// This is how pg_dump joins a snapshot.
		return s.db.QueryRow(ctx, "SELECT pg_export_snapshot()").Scan(new(string))
	})
	expectError(t, err, nil)
}

func TestPreloadsOfGORMStayInTheSnapshot(t *testing.T) {
	forEachShop(t, func(t *testing.T, s shop) {
		expectError(t, s.WithContext(outside).Create(newOrder("first")).Error, nil)
		expectItems := func(db *gorm.DB, want int) error {
			var order Order
			err := db.Preload("Items").First(&order).Error
			expect(t, "the number of items", len(order.Items), want)
			return err
		}

		err := inSnapshot(background, s.client, s.database, func(ctx context.Context) error {
			// This also fills GORM's cache with statements from outside the snapshot.
			expectError(t, s.WithContext(outside).Delete(&Item{ID: 1}).Error, nil)
			expectError(t, expectItems(s.WithContext(outside), 1), nil)

			expectError(t, expectItems(s.WithContext(ctx), 2), nil)
			return s.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
				return tx.Transaction(func(nested *gorm.DB) error { return expectItems(nested, 2) })
			})
		})
		expectError(t, err, nil)
	})
}

func TestDatabaseWithSnapshotsOnlyRejectsOtherWork(t *testing.T) {
	client := newClient(t, vow.Config{})
	connector := vow.Must(vowsql.FromDSN("mysql", newDSN(t, "mysql")))
	reader := vowsql.ConnectorWith(client, uniqueName(), connector, vow.DBOptions{SnapshotsOnly: true})
	expectError(t, reader.Ready(background), nil)

	pool := sql.OpenDB(reader)
	defer pool.Close()
	db := vow.Must(gorm.Open(mysql.New(mysql.Config{Conn: pool}), &gorm.Config{Logger: logger.Discard}))

	var balance int
	err := inSnapshot(background, client, reader, func(ctx context.Context) error {
		forgotten := make(chan error)
		go func() { forgotten <- db.Raw(selectBalance).Scan(&balance).Error }()
		expectCode(t, <-forgotten, "VOW-5004")

		return db.WithContext(ctx).Raw(selectBalance).Scan(&balance).Error
	})
	expectError(t, err, nil)
	expect(t, "the balance", balance, 100)

	expectCode(t, reader.Local(background, func(context.Context) error { return nil }), "VOW-5004")
}

func TestIgnoredErrorFailsTheSnapshot(t *testing.T) {
	client := newClient(t, vow.Config{})
	postgres, mysql := openSQL(t, client, "pgx", vow.DBOptions{}), openSQL(t, client, "mysql", vow.DBOptions{})
	unlisted := openSQL(t, client, "sqlite3", vow.DBOptions{})
	databases := []vow.Database{postgres.Resource, mysql.Resource}

	inRequest(client, func(request context.Context) {
		expectFailure := func(name, code string, mistake func(context.Context) (sql.Result, error)) {
			t.Run(name, func(t *testing.T) {
				expectCode(t, client.SnapshotWith(request, databases, patient, func(ctx context.Context) error {
					_, _ = mistake(ctx)
					return nil
				}), code)
			})
		}
		exec := func(db database, statement string) func(context.Context) (sql.Result, error) {
			return func(ctx context.Context) (sql.Result, error) { return db.ExecContext(ctx, statement) }
		}

		expectFailure("failed statement", "VOW-5089", exec(postgres, "SELECT 1 / 0"))
		expectFailure("unlisted database", "VOW-5004", exec(unlisted, selectBalance))
		expectFailure("shared lock", "VOW-5004", exec(mysql, selectBalance+` AND 'it\'s' <> '' FOR SHARE`))
		expectFailure("subquery of SET", "VOW-5004", exec(mysql, "SET @balance = ("+selectBalance+")"))
		expectFailure("context of the request", "VOW-5004", func(context.Context) (sql.Result, error) {
			return postgres.ExecContext(request, "TABLE account")
		})

		earlier := vow.Must(postgres.BeginTx(request, nil))
		defer earlier.Rollback()
		expectFailure("earlier Tx", "VOW-5068", func(ctx context.Context) (sql.Result, error) {
			return earlier.ExecContext(ctx, selectBalance)
		})
	})
}

func TestSnapshotsAndTransactionsDoNotNest(t *testing.T) {
	s := startService(t, vow.Config{})
	nothing := func(context.Context) error { return nil }

	inRequest(s.Client, func(request context.Context) {
		expectError(t, inSnapshot(request, s.Client, s.db, func(ctx context.Context) error {
			expectCode(t, s.Run(ctx, "nested", nothing), "VOW-5004")
			expectCode(t, s.db.Local(ctx, nothing), "VOW-5004")
			expectCode(t, inSnapshot(ctx, s.Client, s.db, nothing), "VOW-5088")
			return nil
		}), nil)

		expectError(t, s.Run(request, "outer", func(ctx context.Context) error {
			expectCode(t, inSnapshot(ctx, s.Client, s.db, nothing), "VOW-5088")
			expectCode(t, inSnapshot(request, s.Client, s.db, nothing), "VOW-5088")
			return nil
		}), nil)
	})
}

func TestSnapshotEndsAfterAPanic(t *testing.T) {
	s := startService(t, vow.Config{})
	defer func() {
		expect(t, "the panic", recover(), any(errDeclined))
		expect(t, "the number of open transactions", s.query(`SELECT count(*) FROM pg_stat_activity
			WHERE datname = current_database() AND state = 'idle in transaction'`), 0)
	}()
	_ = inSnapshot(background, s.Client, s.db, func(context.Context) error { panic(errDeclined) })
}

func TestCancelledSnapshotReleasesItsHold(t *testing.T) {
	for _, moment := range []string{"before the grant arrives", "during the hold"} {
		t.Run(moment, func(t *testing.T) {
			ctx, cancel := context.WithCancel(background)
			defer cancel()

			var isReleased atomic.Bool
			hasReturned := make(chan struct{})
			client := newClient(t, vow.Config{Endpoints: lossyEndpoints(t, func(r *http.Request) bool {
				if r.URL.Path == "/v1/holds" && moment == "before the grant arrives" {
					cancel()
					<-hasReturned
				}
				if strings.HasPrefix(r.URL.Path, "/v1/holds/") {
					isReleased.Store(true)
				}
				return false
			})})

			reader := newWatchedReader(client, "pg_is_in_recovery", cancel)
			err := inSnapshot(ctx, client, reader, func(context.Context) error { return errDeclined })
			close(hasReturned)
			expectError(t, err, context.Canceled)
			waitUntil(t, "the hold is released", isReleased.Load)
		})
	}
}

// newWatchedReader returns a database that calls a function before it sends a text.
func newWatchedReader(client *vow.Client, text string, action func()) vow.Database {
	config := vow.Must(pgx.ParseConfig(newPostgres() + "?sslmode=disable"))
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		socket, err := new(net.Dialer).DialContext(ctx, network, address)
		return watchedSocket{socket, text, action}, err
	}
	return vowsql.ConnectorWith(client, uniqueName(), stdlib.GetConnector(*config), vow.DBOptions{SnapshotsOnly: true})
}

type watchedSocket struct {
	net.Conn
	text   string
	action func()
}

func (s watchedSocket) Write(data []byte) (int, error) {
	if strings.Contains(string(data), s.text) {
		s.action()
	}
	return s.Conn.Write(data)
}
