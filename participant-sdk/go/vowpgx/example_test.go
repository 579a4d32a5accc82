package vowpgx_test

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
)

// The parts of an application that the examples use.
var (
	ctx    context.Context
	client *vow.Client
	orders *vowpgx.Pool
)

func ExampleWrap() {
	orders := vowpgx.Wrap(client, "orders", vow.Must(pgxpool.New(ctx, os.Getenv("ORDERS_URL"))))
	defer orders.Close()

	err := client.Run(ctx, "place-order", func(ctx context.Context) error {
		_, err := orders.Exec(ctx, "INSERT INTO purchase (item) VALUES ('lamp')")
		return err
	})
	fmt.Println(err)
}

func ExampleWrapWith() {
	pool := vow.Must(pgxpool.New(ctx, "host=pgbouncer dbname=orders"))
	options := vow.DBOptions{PhaseTwoDSN: "host=postgres dbname=orders", LockTimeout: 5 * time.Second}

	orders := vowpgx.WrapWith(client, "orders", pool, options)
	defer orders.Close()
}

func ExamplePool_In() {
	err := client.Run(ctx, "ship-order", func(ctx context.Context) error {
		return pgx.BeginFunc(ctx, orders, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, "UPDATE purchase SET state = 'shipped' WHERE id = 4711"); err != nil {
				return err
			}
			_, err := orders.In(tx).Publish(ctx, "order-shipped", "4711", []byte(`{"id": 4711}`), nil)
			return err
		})
	})
	fmt.Println(err)
}
