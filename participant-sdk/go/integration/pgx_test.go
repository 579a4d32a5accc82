package integration

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"vow.invalid/vow"
)

// DBTX and Queries have the shape that sqlc generates for pgx.
type DBTX interface {
	Exec(context.Context, string, ...interface{}) (pgconn.CommandTag, error)
	Query(context.Context, string, ...interface{}) (pgx.Rows, error)
	QueryRow(context.Context, string, ...interface{}) pgx.Row
	CopyFrom(ctx context.Context, tableName pgx.Identifier, columnNames []string, rowSrc pgx.CopyFromSource) (int64, error)
	SendBatch(context.Context, *pgx.Batch) pgx.BatchResults
}

type Queries struct{ db DBTX }

func (q *Queries) WithTx(tx pgx.Tx) *Queries { return &Queries{db: tx} }

func (q *Queries) GetBalance(ctx context.Context, id int32) (balance int32, err error) {
	err = q.db.QueryRow(ctx, "-- name: GetBalance :one\nSELECT balance FROM account WHERE id = $1\n", id).Scan(&balance)
	return balance, err
}

func (q *Queries) Withdraw(ctx context.Context, id int32) (balance int32, err error) {
	const query = "-- name: Withdraw :one\nUPDATE account SET balance = balance - 10 WHERE id = $1 RETURNING balance\n"
	err = q.db.QueryRow(ctx, query, id).Scan(&balance)
	return balance, err
}

func (q *Queries) OpenAccounts(ctx context.Context, rows [][]any) (int64, error) {
	return q.db.CopyFrom(ctx, []string{"account"}, []string{"id", "balance"}, pgx.CopyFromRows(rows))
}

func (q *Queries) WithdrawFromEach(ctx context.Context, ids []int32) pgx.BatchResults {
	batch := &pgx.Batch{}
	for _, id := range ids {
		batch.Queue("UPDATE account SET balance = balance - 10 WHERE id = $1 RETURNING balance", id)
	}
	return q.db.SendBatch(ctx, batch)
}

// useQueries is ordinary code around sqlc. It adds an account with 5, and withdraws 40 in total.
func (s service) useQueries(t *testing.T, ctx context.Context) {
	queries := &Queries{s.db}
	expect(t, "the number of new accounts", vow.Must(queries.OpenAccounts(ctx, [][]any{{3, 5}})), 1)

	var balance int32
	results := queries.WithdrawFromEach(ctx, []int32{1, 2})
	expectError(t, errors.Join(results.QueryRow().Scan(&balance), results.Close()), nil)
	expect(t, "the first result of the batch", balance, 90)

	expectError(t, pgx.BeginFunc(ctx, s.db, func(tx pgx.Tx) error {
		vow.Must(queries.WithTx(tx).Withdraw(ctx, 1))
		return errDeclined
	}), errDeclined)

	conn := vow.Must(s.db.Acquire(ctx))
	defer conn.Release()
	tx := vow.Must(conn.Begin(ctx))
	expect(t, "the balance after the rollback", vow.Must(queries.WithTx(tx).Withdraw(ctx, 1)), 80)
	for _, rows := range [][][]any{{{1, 0}}, nil} { // the first is a duplicate
		err := pgx.BeginFunc(ctx, tx, func(nested pgx.Tx) error {
			vow.Must(queries.WithTx(nested).Withdraw(ctx, 1))
			_, err := queries.WithTx(nested).OpenAccounts(ctx, rows)
			return err
		})
		expect(t, "the failure of the nested transaction", err != nil, rows != nil)
	}
	expectError(t, tx.Commit(ctx), nil)
	expectError(t, tx.Rollback(ctx), pgx.ErrTxClosed)

	_, err := queries.WithTx(tx).Withdraw(ctx, 1)
	expectError(t, err, pgx.ErrTxClosed)
	_, err = queries.GetBalance(ctx, 9)
	expectError(t, err, pgx.ErrNoRows)
}

func TestSQLCCommitsAndRollsBackWithTheTransaction(t *testing.T) {
	s := startService(t, vow.Config{})
	for _, c := range []struct {
		result error
		sum    int
	}{{errDeclined, 200}, {nil, 165}} {
		expectError(t, s.Run(background, "sqlc", func(ctx context.Context) error {
			s.useQueries(t, ctx)
			return c.result
		}), c.result)
		expect(t, "the sum", s.query("SELECT sum(balance) FROM account"), c.sum)
	}
}

func TestSQLCOutsideATransaction(t *testing.T) {
	s := startService(t, vow.Config{Endpoints: []string{"127.0.0.1:1"}}) // there is no coordinator
	s.useQueries(t, outside)

	// Without a mark, only reads run, in whichever way a write is sent.
	conn := vow.Must(s.db.Acquire(background))
	defer conn.Release()
	tx := vow.Must(s.db.Begin(background))
	for _, db := range []DBTX{s.db, conn, tx, vow.Must(tx.Begin(background))} {
		queries := &Queries{db}
		expect(t, "the balance", vow.Must(queries.GetBalance(background, 1)), 70)
		_, err := queries.Withdraw(background, 1)
		expectCode(t, err, "VOW-5070")
		_, err = queries.OpenAccounts(background, [][]any{{4, 5}})
		expectCode(t, err, "VOW-5070")
		expectCode(t, queries.WithdrawFromEach(background, []int32{1}).Close(), "VOW-5070")
	}
	expectError(t, tx.Commit(background), nil)
	expect(t, "the sum", s.query("SELECT sum(balance) FROM account"), 165)
}

func TestPgxResultsAreTheSameInATransaction(t *testing.T) {
	type account struct {
		ID   int
		Name *string
	}
	const query = "SELECT id, nullif('n' || id, 'n2') AS name FROM account ORDER BY id"
	s := startService(t, vow.Config{})

	describe := func(ctx context.Context) string {
		accounts := vow.Must(pgx.CollectRows(vow.Must(s.db.Query(ctx, query)), pgx.RowToStructByName[account]))
		maps := vow.Must(pgx.CollectRows(vow.Must(s.db.Query(ctx, query)), pgx.RowToMap))
		text := fmt.Sprintln(*accounts[0].Name, accounts[1], maps, s.db.QueryRow(ctx, query).Scan(new(int)))

		// The callbacks run up to the statement that fails.
		var batch pgx.Batch
		for _, divisor := range []int{1, 2, 0, 4} {
			batch.Queue("SELECT 8 / (id * $1) FROM account WHERE id = 1", divisor).QueryRow(func(row pgx.Row) error {
				var quotient int
				err := row.Scan(&quotient)
				text += fmt.Sprintln(quotient, err)
				return err
			})
		}
		err := s.db.SendBatch(ctx, &batch).Close()
		return text + fmt.Sprint(err)
	}

	expectError(t, s.Run(background, "describe", func(ctx context.Context) error {
		expect(t, "the results", describe(ctx), describe(outside))
		return errDeclined
	}), errDeclined)
}

func TestPgxRollbackUndoesAFunctionThatWritesInAQuery(t *testing.T) {
	s := startService(t, vow.Config{})
	vow.Must(s.db.Exec(outside, "CREATE FUNCTION withdraw() RETURNS void LANGUAGE sql AS $$"+withdraw+"$$"))

	expectError(t, s.Run(background, "function", func(ctx context.Context) error {
		vow.Must(s.db.Exec(ctx, "SELECT withdraw()"))
		tx := vow.Must(s.db.Begin(ctx))
		vow.Must(tx.Exec(ctx, "SELECT withdraw()"))
		return tx.Rollback(ctx)
	}), nil)
	s.expectBalance(t, 90)
}
