package vowtest_test

import (
	"context"
	"database/sql"
	"os"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"vow.invalid/vow"
	"vow.invalid/vow/vowsql"
	"vow.invalid/vow/vowtest"
)

var t *testing.T // the parameter of the application's test

func Example() {
	cluster := vowtest.Start(t)
	client := cluster.NewClient(vow.Config{})

	orders := vowsql.Connector(client, "orders", vow.Must(vowsql.FromDSN("pgx", os.Getenv("ORDERS_URL"))))
	db := sql.OpenDB(orders)
	defer db.Close()
	cluster.RollBackFirstAttempts(db)

	err := client.Run(t.Context(), "place-order", func(ctx context.Context) error {
		_, err := orders.Publish(ctx, "order-placed", "4711", []byte("{}"), nil)
		return err
	})
	if messages := vowtest.Messages(t, db); err != nil || len(messages) != 1 {
		t.Fatalf("the error is %v, and the messages are %v", err, messages)
	}
}
