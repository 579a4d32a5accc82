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

// database/sql cannot close a connection that has open rows.
func TestSQLForgottenRowsDoNotBlock(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db *vow.DB, _ string) {
		start, want := time.Now(), 100
		options := vow.RunOptions{Timeout: 20 * time.Second, MaxAttempts: 1}
		err := client.RunWith(background, "forget", options, func(ctx context.Context) error {
			vow.Must(db.ExecContext(ctx, withdraw))
			vow.Must(db.QueryContext(ctx, "SELECT id FROM account"))
			return nil
		})
		if err == nil { // the driver may close the rows or the connection
			want = 90
		}
		expect(t, "the return before the deadline", time.Since(start) < 15*time.Second, true)
		expectSQLBalance(t, db, want)
	})
}
