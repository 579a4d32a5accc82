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
				return nil
			})
			expectError(t, err, nil)

			expectCode(t, db.QueryRowContext(leaked, selectBalance).Scan(new(int)), "VOW-5005")
			db.expectBalance(t, 90)
		})
	}
}

func TestReportWithGORMCannotLeaveItsSnapshot(t *testing.T) {
	client := newClient(t, vow.Config{})
	connector := vow.Must(vowsql.FromDSN("mysql", newDSN(t, "mysql")))
	reader := vowsql.ConnectorWith(client, uniqueName(), connector, vow.DBOptions{SnapshotsOnly: true})
	expectError(t, reader.Ready(background), nil)

	pool := sql.OpenDB(reader)
	defer pool.Close()
	db := vow.Must(gorm.Open(mysql.New(mysql.Config{Conn: pool}), &gorm.Config{Logger: logger.Discard}))

	var balance int
	err := inSnapshot(background, client, reader, func(ctx context.Context) error {
		expectCode(t, db.Raw(selectBalance).Scan(&balance).Error, "VOW-5004")
		expectCode(t, db.WithContext(ctx).Raw(selectBalance+" FOR SHARE").Scan(&balance).Error, "VOW-5004")
		return db.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
			return tx.Raw(selectBalance).Scan(&balance).Error
		})
	})
	expectError(t, err, nil)
	expect(t, "the balance", balance, 100)

	expectCode(t, reader.Local(background, func(context.Context) error { return nil }), "VOW-5004")
}

func TestSnapshotRejectsWorkThatWouldLeaveIt(t *testing.T) {
	s := startService(t, vow.Config{})
	other := wrap(s.Client, uniqueName(), s.db.Config().ConnString())
	defer other.Close()
	nothing := func(context.Context) error { return nil }

	inRequest(s.Client, func(request context.Context) {
		earlier := vow.Must(s.db.Begin(request))
		defer earlier.Rollback(background)

		err := inSnapshot(request, s.Client, s.db, func(ctx context.Context) error {
			expectCode(t, s.db.QueryRow(request, selectBalance).Scan(new(int)), "VOW-5004")
			expectCode(t, other.QueryRow(ctx, selectBalance).Scan(new(int)), "VOW-5004")
			expectCode(t, earlier.QueryRow(ctx, selectBalance).Scan(new(int)), "VOW-5068")
			expectCode(t, s.Run(ctx, "nested", nothing), "VOW-5004")
			expectCode(t, s.db.Local(ctx, nothing), "VOW-5004")
			expectCode(t, inSnapshot(ctx, s.Client, s.db, nothing), "VOW-5088")
			return s.withdraw(request) // as a handler would store its report
		})
		expectError(t, err, nil)

		expectError(t, s.Run(request, "outer", func(ctx context.Context) error {
			expectCode(t, inSnapshot(ctx, s.Client, s.db, nothing), "VOW-5088")
			expectCode(t, inSnapshot(request, s.Client, s.db, nothing), "VOW-5088")
			return nil
		}), nil)
	})
	s.expectBalance(t, 90)
}

func TestSnapshotEndsAfterAPanic(t *testing.T) {
	s := startService(t, vow.Config{})
	defer func() {
		expect(t, "the panic", recover(), any(errDeclined))
		expect(t, "the number of open transactions", s.query(`SELECT count(*) FROM pg_stat_activity
			WHERE datname = current_database() AND query = 'savepoint vow_snapshot'`), 0)
	}()
	_ = inSnapshot(background, s.Client, s.db, func(context.Context) error { panic(errDeclined) })
}

func TestCancelledSnapshotReleasesItsHold(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	defer cancel()

	var isReleased atomic.Bool
	client := newClient(t, vow.Config{Endpoints: lossyEndpoints(t, func(r *http.Request) bool {
		if r.Method == "DELETE" && strings.HasPrefix(r.URL.Path, "/v1/holds/") {
			isReleased.Store(true)
		}
		return false
	})})

	// Cancel when the SDK sends its statement during the hold.
	config := vow.Must(pgx.ParseConfig(newPostgres() + "?sslmode=disable"))
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		socket, err := new(net.Dialer).DialContext(ctx, network, address)
		return watchedSocket{socket, "pg_is_in_recovery", cancel}, err
	}
	reader := vowsql.ConnectorWith(client, uniqueName(), stdlib.GetConnector(*config), vow.DBOptions{SnapshotsOnly: true})

	err := inSnapshot(ctx, client, reader, func(context.Context) error { return errDeclined })
	expectError(t, err, context.Canceled)
	expect(t, "the release", isReleased.Load(), true)
}

// watchedSocket calls a function before it sends a text.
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
