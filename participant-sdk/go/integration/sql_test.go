package integration

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"
	_ "github.com/mattn/go-sqlite3"

	"vow.invalid/vow"
	"vow.invalid/vow/vowsql"
)

var (
	outside     = vow.WithoutTransaction(background)
	errDeclined = errors.New("declined")
)

// database is an enlisted database of database/sql, with two accounts.
type database struct {
	*sql.DB
	*vow.Resource
	driver, dsn string
}

func newClient(t *testing.T, config vow.Config) *vow.Client {
	client := vow.Must(vow.NewClient(config))
	t.Cleanup(func() { client.Close() })
	return client
}

// mysqlSetup creates a database, and a user of the same name with only the documented privileges. REFERENCES
// is for the foreign keys of the tests' own tables.
const mysqlSetup = `CREATE DATABASE %[1]s; USE %[1]s; CREATE USER %[1]s;
	GRANT CREATE, REFERENCES, SELECT, INSERT, UPDATE, DELETE ON %[1]s.* TO %[1]s;
	GRANT XA_RECOVER_ADMIN ON *.* TO %[1]s;`

// newDSN returns the address of a new database with two accounts.
func newDSN(t *testing.T, driver string) string {
	setup, admin, dsn := schema, "", ""
	switch driver {
	case "mysql":
		server, name := os.Getenv("VOW_TEST_MYSQL"), uniqueName()
		setup = fmt.Sprintf(mysqlSetup, name) + schema
		admin = server + "?multiStatements=true"
		dsn = strings.Replace(server, "root", name, 1) + name + "?parseTime=true"
	case "sqlite3":
		dsn = filepath.Join(t.TempDir(), "accounts.db")
		admin = dsn
	default:
		return newPostgres() + "?sslmode=disable"
	}

	db := vow.Must(sql.Open(driver, admin))
	defer db.Close()
	vow.Must(db.Exec(setup))
	return dsn
}

func openSQL(t *testing.T, client *vow.Client, driver string, options vow.DBOptions) database {
	dsn := newDSN(t, driver)
	connector := vowsql.ConnectorWith(client, uniqueName(), vow.Must(vowsql.FromDSN(driver, dsn)), options)
	expectError(t, connector.Ready(background), nil)

	db := sql.OpenDB(connector)
	t.Cleanup(func() { db.Close() })
	return database{db, connector.Resource, driver, dsn}
}

// forEachDriver runs a test on each driver that supports xa. "postgres" is lib/pq.
func forEachDriver(t *testing.T, test func(t *testing.T, client *vow.Client, db database)) {
	forEachDriverWith(t, vow.DBOptions{}, test)
}

func forEachDriverWith(t *testing.T, options vow.DBOptions, test func(t *testing.T, client *vow.Client, db database)) {
	for _, driver := range []string{"mysql", "pgx", "postgres"} {
		t.Run(driver, func(t *testing.T) {
			client := newClient(t, vow.Config{})
			test(t, client, openSQL(t, client, driver, options))
		})
	}
}

func (db database) withdraw(ctx context.Context) error {
	_, err := db.ExecContext(ctx, withdraw)
	return err
}

// begin returns a transaction that has withdrawn 10.
func (db database) begin(ctx context.Context) *sql.Tx {
	tx := vow.Must(db.BeginTx(ctx, nil))
	vow.Must(tx.Exec(withdraw)) // the statement needs no context of its own
	return tx
}

func (db database) scanInt(ctx context.Context, query string) (value int) {
	if err := db.QueryRowContext(ctx, query).Scan(&value); err != nil {
		panic(err)
	}
	return value
}

// expectBalance also checks that no transaction, prepared or not, still locks the account.
func (db database) expectBalance(t *testing.T, want int) {
	t.Helper()
	query := "SELECT balance FROM account WHERE id = 1"
	if db.driver != "sqlite3" {
		query += " FOR UPDATE"
	}

	ctx, cancel := context.WithTimeout(outside, 20*time.Second)
	defer cancel()
	expect(t, "the balance", db.scanInt(ctx, query), want)
}

// mixCommitsAndRollbacks withdraws 30 in total.
func (db database) mixCommitsAndRollbacks(ctx context.Context) error {
	return errors.Join(
		db.begin(ctx).Rollback(),
		db.begin(ctx).Commit(),
		db.begin(ctx).Rollback(),
		db.withdraw(ctx),
		db.begin(ctx).Rollback(),
		db.begin(ctx).Commit(),
	)
}

func TestSQLRollbackUndoesOnlyItsOwnWork(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db database) {
		expectError(t, client.Run(background, "declined", func(ctx context.Context) error {
			expectError(t, db.mixCommitsAndRollbacks(ctx), nil)
			expect(t, "the balance inside", db.scanInt(ctx, "SELECT balance FROM account WHERE id = 1"), 70)
			return errDeclined
		}), errDeclined)
		db.expectBalance(t, 100)

		expectError(t, client.Run(background, "accepted", db.mixCommitsAndRollbacks), nil)
		db.expectBalance(t, 70)
	})
}

// The first rollback must keep the barrier row, or the step and the callbacks would fail or repeat.
func TestSQLTransactionsInStepsAndTCC(t *testing.T) {
	for _, driver := range []string{"mysql", "pgx", "postgres", "sqlite3"} {
		t.Run(driver, func(t *testing.T) {
			client := newClient(t, vow.Config{})
			db := openSQL(t, client, driver, vow.DBOptions{})
			action := vow.Must(vow.RegisterTCC(background, db, "mix", vow.TCC[int]{
				Try:     func(ctx context.Context, _ *int) error { return db.mixCommitsAndRollbacks(ctx) },
				Confirm: func(ctx context.Context, _ int) error { return db.mixCommitsAndRollbacks(ctx) },
			}))
			try := func(ctx context.Context) error { return action.Try(ctx, new(int)) }
			expectError(t, client.Run(background, "try", try), nil)
			db.expectBalance(t, 40)
			committed := db.scanInt(background, "SELECT count(*) FROM vow_branch WHERE state = 'committed'")
			expect(t, "the number of confirmed rows", committed, 1)

			expectCode(t, db.Local(background, func(ctx context.Context) error {
				db.begin(ctx)
				return nil
			}), "VOW-5069")
			db.expectBalance(t, 40)
		})
	}
}

func TestSQLMistakesPreventTheCommitEvenIfIgnored(t *testing.T) {
	options := vow.DBOptions{LockTimeout: 100 * time.Millisecond}
	forEachDriverWith(t, options, func(t *testing.T, client *vow.Client, db database) {
		earlier := vow.Must(db.BeginTx(outside, nil))
		defer earlier.Rollback()

		for _, c := range []struct {
			name, code string
			mistake    func(context.Context)
		}{
			{"no commit", "VOW-5069", func(ctx context.Context) { db.begin(ctx) }},
			{"a write beside an open transaction", "VOW-5068", func(ctx context.Context) {
				tx := db.begin(ctx)
				_ = db.withdraw(ctx)
				_ = tx.Commit()
			}},
			{"two writing transactions", "VOW-5068", func(ctx context.Context) {
				first, second := db.begin(ctx), vow.Must(db.BeginTx(ctx, nil))
				_, _ = second.Exec(withdraw)
				_ = errors.Join(second.Commit(), first.Commit())
			}},
			{"an earlier transaction", "VOW-5068", func(ctx context.Context) {
				_, _ = earlier.ExecContext(ctx, withdraw)
			}},
			{"a stricter isolation level", "VOW-5068", func(ctx context.Context) {
				_, _ = db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelSerializable})
			}},
		} {
			t.Run(c.name, func(t *testing.T) {
				expectCode(t, client.Run(background, c.name, func(ctx context.Context) error {
					expectError(t, db.withdraw(ctx), nil)
					c.mistake(ctx)
					return nil
				}), c.code)
				db.expectBalance(t, 100)
			})
		}
	})
}

func TestSQLReaderDoesNotUndoAnotherWrite(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db database) {
		expectError(t, client.Run(background, "read", func(ctx context.Context) error {
			reader := vow.Must(db.BeginTx(ctx, nil))
			vow.Must(reader.Exec("SELECT 1"))
			return errors.Join(db.withdraw(ctx), db.begin(ctx).Commit(), reader.Rollback())
		}), nil)
		db.expectBalance(t, 80)
	})
}

func TestSQLFailedStatementOnPostgres(t *testing.T) {
	const duplicate = "INSERT INTO account (id, balance) VALUES (1, 0)"
	client := newClient(t, vow.Config{})
	db := openSQL(t, client, "pgx", vow.DBOptions{})

	// As without Vow, a commit after a failure rolls back, and the next transaction works.
	expectError(t, client.Run(background, "recover", func(ctx context.Context) error {
		tx := db.begin(ctx)
		_, _ = tx.Exec(duplicate)
		expect(t, "the failure of the commit", tx.Commit() != nil, true)
		return db.withdraw(ctx)
	}), nil)
	db.expectBalance(t, 90)

	// No rollback may hide a failure in autocommit mode, because it would also undo committed work.
	expectCode(t, client.Run(background, "ignore", func(ctx context.Context) error {
		expectError(t, db.begin(ctx).Commit(), nil)
		_, _ = db.ExecContext(ctx, duplicate)
		tx := vow.Must(db.BeginTx(ctx, nil))
		_, _ = tx.Exec(withdraw)
		return tx.Rollback()
	}), "VOW-5078")
	db.expectBalance(t, 90)
}

func TestSQLRollbackKeepsTheFence(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db database) {
		expectError(t, client.Run(background, "fence", func(ctx context.Context) error {
			tx := vow.Must(db.BeginTx(ctx, nil))
			vow.Must(tx.Exec("SELECT 1"))
			expectError(t, db.FenceToken(ctx, "lock", 7), nil)
			vow.Must(tx.Exec(withdraw))
			return tx.Rollback()
		}), nil)
		expect(t, "the token", db.scanInt(background, "SELECT token FROM vow_fence"), 7)
		db.expectBalance(t, 100)
	})
}

func TestSQLOutsideATransaction(t *testing.T) {
	for _, driver := range []string{"mysql", "pgx", "postgres", "sqlite3"} {
		t.Run(driver, func(t *testing.T) {
			client := newClient(t, vow.Config{Endpoints: []string{"127.0.0.1:1"}}) // there is no coordinator
			db := openSQL(t, client, driver, vow.DBOptions{})
			expectError(t, db.Ping(), nil)
			expectError(t, db.mixCommitsAndRollbacks(outside), nil)

			// Without a mark, only reads run, in whichever way a write is sent.
			expect(t, "the balance", db.scanInt(background, "SELECT balance FROM account WHERE id = 1"), 70)
			expectCode(t, db.withdraw(background), "VOW-5070")
			expectCode(t, db.QueryRow(withdraw).Scan(), "VOW-5070")
			_, err := vow.Must(db.PrepareContext(outside, withdraw)).Exec()
			expectCode(t, err, "VOW-5070")
			tx := vow.Must(db.Begin())
			_, err = tx.Exec(withdraw)
			expectCode(t, err, "VOW-5070")
			expectError(t, tx.Commit(), nil)
			db.expectBalance(t, 70)
		})
	}
}

func TestSQLLogsAnUnmarkedWriteOnce(t *testing.T) {
	var log logBuffer
	client := newClient(t, vow.Config{Logger: log.logger()})
	db := openSQL(t, client, "pgx", vow.DBOptions{LogUnmarked: true})

	for _, secret := range []string{"first secret", "second secret"} {
		vow.Must(db.Exec(withdraw + " AND '" + secret + "' <> ''"))
	}
	db.expectBalance(t, 80)

	expect(t, "the number of warnings", log.count("VOW-5070"), 1)
	expect(t, "the number of literals", log.count("secret"), 0)
}

func TestSQLWriteToAnotherDatabaseFailsALocalTransaction(t *testing.T) {
	client := newClient(t, vow.Config{})
	own, other := openSQL(t, client, "pgx", vow.DBOptions{}), openSQL(t, client, "mysql", vow.DBOptions{})

	expectCode(t, own.Local(background, func(ctx context.Context) error {
		expect(t, "the other count", other.scanInt(ctx, "SELECT count(*) FROM account"), 2)
		_ = other.withdraw(ctx)
		return own.withdraw(ctx)
	}), "VOW-5067")
	own.expectBalance(t, 100)
	other.expectBalance(t, 100)
}

func TestSQLPreparedStatementJoinsEachTransaction(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db database) {
		query := "UPDATE account SET balance = balance - $1 WHERE id = 1"
		if db.driver == "mysql" {
			query = strings.Replace(query, "$1", "?", 1)
		}
		statement := vow.Must(db.Prepare(query))
		amount := sql.NullInt16{Int16: 10, Valid: true} // needs a conversion

		var group sync.WaitGroup
		for i := range 8 {
			result := []error{nil, errDeclined}[i%2]
			group.Go(func() {
				err := client.Run(background, "withdraw", func(ctx context.Context) error {
					if _, err := statement.ExecContext(ctx, amount); err != nil {
						return err
					}
					return result
				})
				if err != result {
					t.Errorf("the error is %v, want %v", err, result)
				}
			})
		}
		group.Wait()

		vow.Must(statement.ExecContext(outside, amount))
		db.expectBalance(t, 50)
	})
}

// On a pool, each of these statements would have a connection of its own.
func TestSQLOpenRowsAndGoroutinesShareTheConnection(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db database) {
		var forgotten *sql.Rows
		expectError(t, client.RunWith(background, "share", vow.RunOptions{MaxAttempts: 1}, func(ctx context.Context) error {
			forgotten = vow.Must(db.QueryContext(context.WithoutCancel(ctx), "SELECT id FROM account"))

			errs := make([]error, 2)
			var group sync.WaitGroup
			rows := vow.Must(db.QueryContext(ctx, "SELECT id FROM account"))
			for i := 0; rows.Next(); i++ {
				group.Go(func() { errs[i] = db.withdraw(ctx) })
			}
			group.Wait()
			return errors.Join(append(errs, rows.Err())...)
		}), nil)

		db.expectBalance(t, 80)
		forgotten.Close()
	})
}

func TestSQLRowsAreTheSameInATransaction(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db database) {
		describe := func(ctx context.Context) (text string) {
			rows := vow.Must(db.QueryContext(ctx,
				"SELECT id, concat('n', id), CAST(balance AS decimal(7, 2)), NULL FROM account ORDER BY id"))
			for _, column := range vow.Must(rows.ColumnTypes()) {
				text += fmt.Sprintln(*column)
			}
			for values := make([]any, 4); rows.Next(); text += fmt.Sprintf("%#v\n", values) {
				expectError(t, rows.Scan(&values[0], &values[1], &values[2], &values[3]), nil)
			}
			return text
		}

		expectError(t, client.Run(background, "describe", func(ctx context.Context) error {
			expect(t, "the result", describe(ctx), describe(outside))
			return nil
		}), nil)
	})
}

func TestSQLHiddenLockTimeoutIsRetried(t *testing.T) {
	client := newClient(t, vow.Config{})
	db := openSQL(t, client, "pgx", vow.DBOptions{LockTimeout: 50 * time.Millisecond})
	blocker := db.begin(outside)

	expectError(t, client.RunWith(background, "hide", twice, func(ctx context.Context) error {
		if db.withdraw(ctx) != nil {
			_ = blocker.Rollback()
			return errors.New("internal error")
		}
		return nil
	}), nil)
	db.expectBalance(t, 90)
}
