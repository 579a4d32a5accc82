package integration

// This file tests the statements that Vow rejects or amends because a Tx has no transaction of its own.

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"vow.invalid/vow"
)

func TestSQLThatEndsTheTransactionIsNotSent(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db database) {
		for _, statement := range []string{"COMMIT", "SELECT 1; /* done */ rollback", "BEGIN; " + withdraw + "; COMMIT"} {
			fn := func(ctx context.Context) error {
				expectError(t, db.withdraw(ctx), nil)
				_, err := db.ExecContext(ctx, statement)
				expectText(t, expectCode(t, err, "VOW-5004").Remedy, "not with SQL")
				return nil
			}
			expectCode(t, client.Run(background, "commit", fn), "VOW-5004")
			expectCode(t, db.Local(background, fn), "VOW-5004")
			db.expectBalance(t, 100)
		}
	})
}

func TestLiteralsAndCommentsHideNoLockAndFakeNone(t *testing.T) {
	s := startService(t, vow.Config{})
	run := func(statement string) error {
		return s.Run(background, "scan", func(ctx context.Context) error {
			_, err := s.db.Exec(ctx, withdraw+";"+statement)
			return err
		})
	}

	expectCode(t, run(`SELECT 'C:\', pg_advisory_lock(7)`), "VOW-5004")
	expectError(t, run("SELECT $$pg_advisory_lock(7)$$ /* a /* b */ ; COMMIT */"), nil)
	s.expectBalance(t, 90)
}

// The rollback of a Tx returns to a savepoint, which releases the advisory locks that any session has taken since.
func TestAdvisoryLockOutlastsTheRollbackOfAnotherTx(t *testing.T) {
	const lock = "SELECT pg_advisory_xact_lock(7)"
	client := newClient(t, vow.Config{})
	db := openSQL(t, client, "pgx", vow.DBOptions{LockTimeout: 100 * time.Millisecond})
	isHeld := func() bool { return db.scanInt(outside, "SELECT pg_try_advisory_xact_lock(7)::int") == 0 }

	// A helper that begins after the lock may write, and roll back.
	expectError(t, client.Run(background, "before", func(ctx context.Context) error {
		handler := vow.Must(db.BeginTx(ctx, nil))
		vow.Must(handler.Exec(lock))
		expectError(t, db.begin(ctx).Rollback(), nil)
		expect(t, "the lock's presence", isHeld(), true)
		return handler.Commit()
	}), nil)

	// After the helper has written, the lock cannot precede its savepoint.
	err := client.Run(background, "beside", func(ctx context.Context) error {
		helper := db.begin(ctx)
		handler := vow.Must(db.BeginTx(ctx, nil))
		_, err := handler.Exec(lock)
		expectError(t, helper.Rollback(), nil)
		expect(t, "the lock's presence", isHeld(), err == nil)
		return handler.Commit()
	})
	expectCode(t, err, "VOW-5068")
}

func TestRollbackReportsACommitOnTheConnectionOfPgx(t *testing.T) {
	s := startService(t, vow.Config{})
	err := s.Run(background, "raw", func(ctx context.Context) error {
		conn := vow.Must(s.db.Acquire(ctx))
		defer conn.Release()

		tx := vow.Must(conn.Conn().Begin(ctx))
		vow.Must(tx.Exec(ctx, withdraw))
		expectError(t, tx.Commit(ctx), nil)
		return errDeclined
	})
	expectCode(t, err, "VOW-5217")
	s.expectBalance(t, 90)
}

func TestLocalSettingEndsWithItsTx(t *testing.T) {
	const settings = `SELECT concat_ws(' ', current_setting('app.tenant', true), current_setting('search_path'),
		current_setting('timezone'), current_user, nullif(current_setting('app.user', true), ''))`
	client := newClient(t, vow.Config{})

	for _, driver := range []string{"pgx", "postgres"} {
		db := openSQL(t, client, driver, vow.DBOptions{})
		read := func(row *sql.Row) (text string) {
			expectError(t, row.Scan(&text), nil)
			return text
		}

		expectError(t, client.Run(background, "settings", func(ctx context.Context) error {
			vow.Must(db.ExecContext(ctx, "SET LOCAL app.tenant = 'it''s; outer'"))
			before := read(db.QueryRowContext(ctx, settings))

			for statement, args := range map[string][]any{
				"SET LOCAL app.tenant = 'a'; SET LOCAL app.tenant TO 'b'":   nil,
				"set local search_path = tenant; set local time zone 5":     nil,
				"SET LOCAL ROLE " + grantRole():                             nil,
				"SELECT pg_catalog.set_config('app.user', lower($1), true)": {"Ann"},
				"SELECT set_config($1::text, $2, $3)":                       {"app.tenant", "c", true},
			} {
				tx := db.begin(ctx)
				vow.Must(tx.Exec(statement, args...))
				expect(t, "the effect of "+statement, read(tx.QueryRow(settings)) != before, true)
				expectError(t, tx.Commit(), nil)
				expect(t, "the settings after "+statement, read(db.QueryRowContext(ctx, settings)), before)
			}

			tx := db.begin(ctx)
			vow.Must(tx.Exec(`SET LOCAL app."user" = 'brief'; SET LOCAL app.tenant = 'brief'; SET app.tenant = 'east'`))
			vow.Must(tx.Exec("SELECT set_config('app.user', 'lasting', false)"))
			expectError(t, tx.Commit(), nil)
			expectText(t, read(db.QueryRowContext(ctx, settings)), "east")
			expectText(t, read(db.QueryRowContext(ctx, settings)), "lasting")
			return nil
		}), nil)
		db.expectBalance(t, 40)
	}
}

// grantRole returns a new role that the tests' user can assume.
func grantRole() string {
	admin := vow.Must(pgx.Connect(background, os.Getenv("VOW_TEST_POSTGRES")))
	defer admin.Close(background)

	role := uniqueName()
	vow.Must(admin.Exec(background, "CREATE ROLE "+role+" ROLE "+os.Getenv("VOW_TEST_POSTGRES_USER")))
	return role
}

func TestConcurrentTxsKeepTheirOwnLocalSettings(t *testing.T) {
	const amount = "nullif(current_setting('app.amount', true), '')::int"
	s := startService(t, vow.Config{})

	expectError(t, s.RunWith(background, "settings", once, func(ctx context.Context) error {
		errs := make([]error, 4)
		var group sync.WaitGroup
		for i := range errs {
			group.Go(func() {
				errs[i] = pgx.BeginFunc(ctx, s.db, func(tx pgx.Tx) error {
					vow.Must(tx.Exec(ctx, "SELECT set_config($1, $2, true)", "app.amount", fmt.Sprint(1<<i)))
					_, err := tx.Exec(ctx, "UPDATE account SET balance = balance - "+amount)
					return err
				})
			})
		}
		group.Wait()

		_, err := s.db.Exec(ctx, "UPDATE account SET balance = balance - coalesce("+amount+", 0)")
		return errors.Join(append(errs, err)...)
	}), nil)
	s.expectBalance(t, 85)
}

func TestReadOnlyTxCannotWrite(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db database) {
		run := func(statement string) error {
			return client.RunWith(background, "read-only", once, func(ctx context.Context) error {
				tx := vow.Must(db.BeginTx(ctx, &sql.TxOptions{ReadOnly: true}))
				_, _ = tx.Exec(statement)
				return errors.Join(tx.Commit(), db.withdraw(ctx))
			})
		}
		expectText(t, expectCode(t, run(withdraw), "VOW-5004").Message, "read-only")
		expectError(t, run("EXPLAIN SELECT balance FROM account"), nil)
		db.expectBalance(t, 90)
	})
}

func TestReadOnlyTxOfPgxCannotWrite(t *testing.T) {
	s := startService(t, vow.Config{})
	readOnly := pgx.TxOptions{AccessMode: pgx.ReadOnly}

	expectCode(t, s.db.Local(background, func(ctx context.Context) error {
		return pgx.BeginTxFunc(ctx, s.db, readOnly, func(tx pgx.Tx) error {
			vow.Must(tx.Exec(ctx, "SET LOCAL app.tenant = 'a'"))
			_, err := tx.CopyFrom(ctx, pgx.Identifier{"account"}, []string{"id", "balance"}, pgx.CopyFromRows([][]any{{3, 0}}))
			return err
		})
	}), "VOW-5004")
	expect(t, "the number of accounts", s.query("SELECT count(*) FROM account"), 2)

	// A rollback is the usual end of such a Tx, and says nothing about the callback.
	expectError(t, s.Run(background, "callback", func(ctx context.Context) error {
		defer vow.Must(s.db.BeginTx(ctx, readOnly)).Rollback(ctx)
		return vow.AfterCommit(ctx, s.withdraw)
	}), nil)
	s.expectBalance(t, 90)
}
