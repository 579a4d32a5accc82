package vowsql_test

import (
	"context"
	"database/sql"
	"fmt"
	"os"

	_ "github.com/jackc/pgx/v5/stdlib"

	"vow.invalid/vow"
	"vow.invalid/vow/vowsql"
)

// The parts of an application that the examples use.
var (
	ctx    context.Context
	client *vow.Client
	orders *vowsql.Database
)

func ExampleConnector() {
	connector := vow.Must(vowsql.FromDSN("pgx", os.Getenv("ORDERS_URL")))
	db := sql.OpenDB(vowsql.Connector(client, "orders", connector))
	defer db.Close()

	err := client.Run(ctx, "place-order", func(ctx context.Context) error {
		_, err := db.ExecContext(ctx, "INSERT INTO purchase (item) VALUES ('lamp')")
		return err
	})
	fmt.Println(err)
}

func ExampleConnectorWith() {
	connector := vow.Must(vowsql.FromDSN("pgx", os.Getenv("ORDERS_URL")))
	options := vow.DBOptions{MaxConns: 32, Isolation: sql.LevelRepeatableRead}

	db := sql.OpenDB(vowsql.ConnectorWith(client, "orders", connector, options))
	defer db.Close()
}

func ExampleDatabase_In() {
	db := sql.OpenDB(orders)
	defer db.Close()

	err := client.Run(ctx, "ship-order", func(ctx context.Context) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()

		if _, err := tx.Exec("UPDATE purchase SET state = 'shipped' WHERE id = 4711"); err != nil {
			return err
		}
		if _, err := orders.In(tx).Publish(ctx, "order-shipped", "4711", []byte(`{"id": 4711}`), nil); err != nil {
			return err
		}
		return tx.Commit()
	})
	fmt.Println(err)
}
