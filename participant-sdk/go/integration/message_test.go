package integration

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"gorm.io/gorm"

	"vow.invalid/vow"
	"vow.invalid/vow/vowsql"
	"vow.invalid/vow/vowtest"
)

// messenger is a database, or the result of its method In.
type messenger interface {
	Publish(ctx context.Context, topic, key string, payload []byte, headers map[string]string) (string, error)
	Once(ctx context.Context, consumer, id string) (bool, error)
}

// relayOnce publishes a message with the key, unless an earlier call with that key has taken effect.
func relayOnce(ctx context.Context, m messenger, key string) error {
	if first, err := m.Once(ctx, "relay", key); !first {
		return err
	}
	_, err := m.Publish(ctx, "relayed", key, nil, nil)
	return err
}

// expectRelayed compares the keys in the outbox, and the IDs in the inbox, with a sorted list.
func expectRelayed(t *testing.T, db *sql.DB, want string) {
	t.Helper()
	var keys, ids []string
	for _, message := range vowtest.Messages(t, db) {
		keys = append(keys, message.Key)
	}

	rows := vow.Must(db.Query("SELECT id FROM vow_inbox ORDER BY id"))
	for rows.Next() {
		var id string
		expectError(t, rows.Scan(&id), nil)
		ids = append(ids, id)
	}
	expect(t, "the outbox", strings.Join(keys, " "), want)
	expect(t, "the inbox", strings.Join(ids, " "), want)
}

func TestMessagesFollowGORMsTransactions(t *testing.T) {
	forEachShop(t, func(t *testing.T, s shop) {
		// The message comes first, so the Tx has no other write that ties it to the savepoint.
		place := func(ctx context.Context, number string, result error) func(*gorm.DB) error {
			return func(tx *gorm.DB) error {
				expectError(t, relayOnce(ctx, s.database.In(tx.Statement.ConnPool), number), nil)
				expectError(t, tx.Create(newOrder(number)).Error, nil)
				return result
			}
		}

		expectError(t, s.client.Run(background, "place", func(ctx context.Context) error {
			db := s.WithContext(ctx)
			expectError(t, db.Transaction(place(ctx, "a", errDeclined)), errDeclined)
			expectError(t, db.Transaction(func(tx *gorm.DB) error {
				expectError(t, place(ctx, "b", nil)(tx), nil)
				expectError(t, tx.Transaction(place(ctx, "c", errDeclined)), errDeclined)
				return tx.Transaction(place(background, "d", nil)) // a Tx needs no context
			}), nil)
			return relayOnce(ctx, s.database, "e")
		}), nil)

		s.expectOrders(t, "b", "d")
		expectRelayed(t, vow.Must(s.DB.DB()), "b d e")
	})
}

func TestMessagesFollowTransactionsOfPgx(t *testing.T) {
	s := startService(t, vow.Config{})
	relay := func(ctx context.Context, key string, result error) func(pgx.Tx) error {
		return func(tx pgx.Tx) error { return errors.Join(relayOnce(ctx, s.db.In(tx), key), result) }
	}

	expectError(t, s.db.Local(background, func(ctx context.Context) error {
		expectError(t, pgx.BeginFunc(ctx, s.db, relay(ctx, "a", errDeclined)), errDeclined)
		return pgx.BeginFunc(ctx, s.db, func(tx pgx.Tx) error {
			expectError(t, pgx.BeginFunc(ctx, tx, relay(ctx, "b", errDeclined)), errDeclined)
			return pgx.BeginFunc(ctx, tx, relay(ctx, "c", nil))
		})
	}), nil)

	db := stdlib.OpenDBFromPool(s.db.Unwrap())
	defer db.Close()
	expectRelayed(t, db, "c")
}

func TestRollbackInAnotherGoroutineKeepsTheMessage(t *testing.T) {
	const count = 20
	forEachDriverWith(t, vow.DBOptions{LockTimeout: time.Minute}, func(t *testing.T, client *vow.Client, db database) {
		expectError(t, client.Run(background, "concurrent", func(ctx context.Context) error {
			var group sync.WaitGroup
			for i := range count {
				group.Go(func() { db.begin(ctx).Rollback() })
				group.Go(func() { vow.Must(db.Publish(ctx, "counted", fmt.Sprint(i), nil, nil)) })
			}
			group.Wait()
			return nil
		}), nil)

		db.expectBalance(t, 100)
		expect(t, "the number of messages", len(vowtest.Messages(t, db.DB)), count)
	})
}

func TestMisplacedMessagePreventsTheCommit(t *testing.T) {
	client := newClient(t, vow.Config{})
	options := vow.DBOptions{LockTimeout: 200 * time.Millisecond}
	orders := vowsql.ConnectorWith(client, uniqueName(), vow.Must(vowsql.FromDSN("pgx", newPostgres())), options)
	db := database{DB: sql.OpenDB(orders)}
	defer db.Close()
	other := openSQL(t, client, "pgx", options)

	publish := func(ctx context.Context, m messenger) { m.Publish(ctx, "lost", "key", nil, nil) }
	for _, mistake := range []struct {
		code, text string
		make       func(request, ctx context.Context)
	}{
		{"VOW-5065", "In(tx).Publish", func(_, ctx context.Context) {
			tx := vow.Must(db.BeginTx(ctx, nil))
			defer tx.Rollback()
			publish(ctx, orders)
		}},
		{"VOW-5065", "before the commit or rollback", func(_, ctx context.Context) {
			tx := db.begin(ctx)
			tx.Rollback()
			publish(ctx, orders.In(tx))
		}},
		{"VOW-5065", "another database", func(_, ctx context.Context) {
			tx := other.begin(ctx)
			defer tx.Commit()
			publish(ctx, orders.In(tx))
		}},
		{"VOW-5068", "begin it with the transaction's context", func(_, ctx context.Context) {
			tx := vow.Must(db.Begin())
			defer tx.Commit()
			publish(ctx, orders.In(tx))
		}},
		{"VOW-5065", "no transaction", func(_, ctx context.Context) { publish(vow.WithoutTransaction(ctx), orders) }},
		{"VOW-5070", "context of a request", func(request, _ context.Context) { publish(request, orders) }},
	} {
		request := vow.Incoming{Name: "request", Header: func(string) string { return "" }}
		_, err := client.Serve(background, request, func(request context.Context) error {
			return client.Run(request, "mistake", func(ctx context.Context) error {
				expectError(t, db.withdraw(ctx), nil)
				mistake.make(request, ctx)
				return nil
			})
		})
		expectText(t, expectCode(t, err, mistake.code).Error(), mistake.text)
	}

	db.expectBalance(t, 100)
	expect(t, "the number of messages", len(vowtest.Messages(t, db.DB)), 0)
}

func TestMessageAfterTheCommitFails(t *testing.T) {
	s := startService(t, vow.Config{})
	var own, captured error
	expectError(t, s.Run(background, "late", func(ctx context.Context) error {
		return vow.AfterCommit(ctx, func(after context.Context) error {
			_, own = s.db.Publish(after, "late", "key", nil, nil)
			_, captured = s.db.Publish(ctx, "late", "key", nil, nil)
			return nil
		})
	}), nil)

	expectText(t, expectCode(t, own, "VOW-5065").Message, "cannot call")
	expectCode(t, captured, "VOW-5005")
}
