package integration

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"sync"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"vow.invalid/vow"
)

func openMySQL(t *testing.T, client *vow.Client) *vow.DB {
	server, name := os.Getenv("VOW_TEST_MYSQL"), uniqueName()
	admin := vow.Must(sql.Open("mysql", server+"?multiStatements=true"))
	defer admin.Close()
	vow.Must(admin.Exec("CREATE DATABASE " + name + "; USE " + name + "; " + schema))
	source := vow.Source{Dialect: vow.MySQL, Driver: "mysql", DSN: server + name}
	return vow.Must(vow.Open(t.Context(), client, name, source))
}

// forEachDriver calls test with a database of database/sql, and the query for the ID of its connection.
func forEachDriver(t *testing.T, test func(t *testing.T, client *vow.Client, db *vow.DB, connectionID string)) {
	client := vow.Must(vow.NewClient(vow.Config{}))
	defer client.Close()
	t.Run("mysql", func(t *testing.T) { test(t, client, openMySQL(t, client), "SELECT CONNECTION_ID()") })
	t.Run("postgres", func(t *testing.T) {
		source := vow.Source{Dialect: vow.Postgres, Driver: "pgx", DSN: newPostgres()}
		test(t, client, vow.Must(vow.Open(background, client, uniqueName(), source)), "SELECT pg_backend_pid()")
	})
}

func scanInt(ctx context.Context, db *vow.DB, query string) (value int) {
	if err := db.QueryRowContext(ctx, query).Scan(&value); err != nil {
		panic(err)
	}
	return value
}

func expectSQLBalance(t *testing.T, db *vow.DB, want int) {
	t.Helper()
	expectError(t, db.Local(background, func(ctx context.Context) error {
		expect(t, "the balance", scanInt(ctx, db, "SELECT balance FROM account WHERE id = 1 FOR UPDATE"), want)
		return nil
	}), nil)
}

func TestSQLIsRejectedWithSynchronousStandbys(t *testing.T) {
	client := vow.Must(vow.NewClient(vow.Config{}))
	defer client.Close()
	source := vow.Source{Dialect: vow.Postgres, Driver: "pgx", DSN: newPostgres()}
	setStandby(t, "absent")
	defer setStandby(t, "")

	_, err := vow.Open(background, client, uniqueName(), source)
	expectCode(t, err, "VOW-5110")
}

func TestSQLTransactionKeepsOneConnection(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db *vow.DB, connectionID string) {
		declined := errors.New("declined")
		var group sync.WaitGroup
		for i := range 8 {
			result := []error{nil, declined}[i%2]
			group.Go(func() {
				err := client.Run(background, "withdraw", func(ctx context.Context) error {
					first := scanInt(ctx, db, connectionID)
					statement := vow.Must(db.PrepareContext(ctx, withdraw))
					defer statement.Close()
					if _, err := statement.ExecContext(ctx); err != nil {
						return err
					}
					if scanInt(ctx, db, connectionID) != first {
						return errors.New("the connection has changed")
					}
					return result
				})
				if err != result {
					t.Errorf("the error is %v, want %v", err, result)
				}
			})
		}
		group.Wait()
		expectSQLBalance(t, db, 60)
		expectCode(t, db.QueryRowContext(background, "SELECT 1").Scan(new(int)), "VOW-5004")
	})
}

func TestSQLStatementEndsWithItsTransaction(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db *vow.DB, _ string) {
		var statement *sql.Stmt
		prepare := func(ctx context.Context) (err error) {
			statement, err = db.PrepareContext(ctx, withdraw)
			return err
		}
		for _, run := range []func() error{
			func() error { return client.Run(background, "prepare", prepare) },
			func() error { return db.Local(background, prepare) },
		} {
			expectError(t, run(), nil)
			_, err := statement.Exec()
			expect(t, "the failure of the statement", err != nil, true)
		}
		expectSQLBalance(t, db, 100)
	})
}

// database/sql cannot close a connection that has open rows, and a cancellation does not close all rows.
func TestSQLForgottenRowsDoNotBlock(t *testing.T) {
	const query = "SELECT id FROM account"
	forEachDriver(t, func(t *testing.T, client *vow.Client, db *vow.DB, _ string) {
		want := 100
		for name, forget := range map[string]func(context.Context){
			"plain":         func(ctx context.Context) { vow.Must(db.QueryContext(ctx, query)) },
			"WithoutCancel": func(ctx context.Context) { vow.Must(db.QueryContext(context.WithoutCancel(ctx), query)) },
			"statement":     func(ctx context.Context) { vow.Must(vow.Must(db.PrepareContext(ctx, query)).Query()) },
			"RawBytes": func(ctx context.Context) {
				rows := vow.Must(db.QueryContext(ctx, query))
				rows.Next()
				_ = rows.Scan(new(sql.RawBytes))
			},
		} {
			result, once := make(chan error), vow.RunOptions{MaxAttempts: 1}
			go func() {
				result <- client.RunWith(background, name, once, func(ctx context.Context) error {
					vow.Must(db.ExecContext(ctx, withdraw))
					forget(ctx)
					return nil
				})
			}()
			select {
			case err := <-result:
				if err == nil { // the driver may close the rows or the connection
					want -= 10
				}
			case <-time.After(20 * time.Second):
				panic("Run is blocked in the case " + name) // Client.Close would block too
			}
			expectSQLBalance(t, db, want)
		}
	})
}
