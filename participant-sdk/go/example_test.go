package vow_test

// The examples of this package are compiled, but need servers to run. integration/example_test.go runs similar ones.

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"time"

	"vow.invalid/vow"
)

// database combines the results of sql.OpenDB and vowsql.Connector. The examples import no adapter, because its driver
// would appear in the go.sum of every module that uses this package.
type database struct {
	*sql.DB
	*vow.Resource
}

// The parts of an application that the examples use.
var (
	ctx           context.Context
	client        *vow.Client
	orders, stock database
)

func placeOrder(ctx context.Context) error {
	_, err := orders.ExecContext(ctx, "INSERT INTO purchase (item) VALUES ('lamp')")
	return err
}

func ExampleNewClient() {
	client, err := vow.NewClient(vow.Config{Endpoints: []string{"vow-1:7480", "vow-2:7480", "vow-3:7480"}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
}

func ExampleMust() {
	client := vow.Must(vow.NewClient(vow.Config{}))
	defer client.Close()
}

func ExampleResource_Ready() {
	if err := orders.Ready(ctx); err != nil {
		log.Fatal("the database cannot take part in transactions: ", err)
	}
}

func ExampleClient_Run() {
	err := client.Run(ctx, "place-order", func(ctx context.Context) error {
		if _, err := orders.ExecContext(ctx, "INSERT INTO purchase (item) VALUES ('lamp')"); err != nil {
			return err
		}
		_, err := stock.ExecContext(ctx, "UPDATE item SET quantity = quantity - 1 WHERE name = 'lamp'")
		return err
	})
	fmt.Println(err)
}

func ExampleClient_RunWith() {
	options := vow.RunOptions{Timeout: 5 * time.Second, Labels: map[string]string{"customer": "ann"}}
	fmt.Println(client.RunWith(ctx, "place-order", options, placeOrder))
}

func ExampleClient_WaitForOutcome() {
	err := client.Run(ctx, "place-order", placeOrder)

	var failure *vow.Error
	if errors.Is(err, vow.ErrOutcomeUnknown) && errors.As(err, &failure) {
		outcome, err := client.WaitForOutcome(ctx, failure.XID)
		fmt.Println(outcome == vow.Committed, err)
	}
}

func ExampleXID() {
	err := client.Run(ctx, "place-order", func(ctx context.Context) error {
		log.Print("placing an order in ", vow.XID(ctx))
		return placeOrder(ctx)
	})
	fmt.Println(err)
}

func ExampleWithoutTransaction() {
	err := client.Run(ctx, "place-order", func(ctx context.Context) error {
		// This row stays after a rollback.
		_, err := orders.ExecContext(vow.WithoutTransaction(ctx), "INSERT INTO attempt (action) VALUES ('place-order')")
		if err != nil {
			return err
		}
		return placeOrder(ctx)
	})
	fmt.Println(err)
}

func ExampleAfterCommit() {
	err := client.Run(ctx, "place-order", func(ctx context.Context) error {
		if err := placeOrder(ctx); err != nil {
			return err
		}
		return vow.AfterCommit(ctx, func(context.Context) error {
			log.Print("the order is placed")
			return nil
		})
	})
	fmt.Println(err)
}

func ExampleRegisterTCC() {
	change := func(ctx context.Context, item string, available, reserved int) error {
		_, err := stock.ExecContext(ctx,
			"UPDATE item SET quantity = quantity + $2, reserved = reserved + $3 WHERE name = $1", item, available, reserved)
		return err
	}
	reserve := vow.Must(vow.RegisterTCC(ctx, stock, "reserve", vow.TCC[string]{
		Try:     func(ctx context.Context, item *string) error { return change(ctx, *item, -1, 1) },
		Confirm: func(ctx context.Context, item string) error { return change(ctx, item, 0, -1) },
		Cancel:  func(ctx context.Context, item string) error { return change(ctx, item, 1, -1) },
	}))

	err := client.Run(ctx, "place-order", func(ctx context.Context) error {
		item := "lamp"
		if err := reserve.Try(ctx, &item); err != nil {
			return err
		}
		return placeOrder(ctx)
	})
	fmt.Println(err)
}

func ExampleResource_Publish() {
	err := client.Run(ctx, "ship-order", func(ctx context.Context) error {
		if _, err := orders.ExecContext(ctx, "UPDATE purchase SET state = 'shipped' WHERE id = 4711"); err != nil {
			return err
		}
		_, err := orders.Publish(ctx, "order-shipped", "4711", []byte(`{"id": 4711}`), nil)
		return err
	})
	fmt.Println(err)
}

func ExampleResource_PublishWith() {
	err := client.Run(ctx, "view-item", func(ctx context.Context) error {
		// No write has locked a row, so the lock of the key orders the messages.
		_, err := orders.PublishWith(ctx, "item-viewed", "lamp", []byte("{}"), nil, vow.PublishOptions{LockKey: true})
		return err
	})
	fmt.Println(err)
}

func ExampleResource_Local() {
	err := orders.Local(ctx, func(ctx context.Context) error {
		if err := placeOrder(ctx); err != nil {
			return err
		}
		_, err := orders.Publish(ctx, "order-placed", "lamp", []byte("{}"), nil)
		return err
	})
	fmt.Println(err)
}

func ExampleResource_Once() {
	const messageID = "0b7c6d1e-52a4-4f0e-9d55-3c1f8a2b7e90" // from the message's header

	err := stock.Local(ctx, func(ctx context.Context) error {
		first, err := stock.Once(ctx, "restocking", messageID)
		if !first || err != nil {
			return err
		}
		_, err = stock.ExecContext(ctx, "UPDATE item SET quantity = quantity + 10 WHERE name = 'lamp'")
		return err
	})
	fmt.Println(err) // acknowledge the message only if this is nil
}

func ExampleClient_Lock() {
	lock, err := client.Lock(ctx, "nightly-report", vow.LockOptions{Try: true})
	if errors.Is(err, vow.ErrLockTimeout) {
		return // another process writes the report
	}
	if err != nil {
		log.Fatal(err)
	}
	defer lock.Unlock()

	for page := 1; page <= 100 && lock.Err() == nil; page++ {
		fmt.Println("page", page)
	}
}

func ExampleResource_Fence() {
	lock := vow.Must(client.Lock(ctx, "prices", vow.LockOptions{Wait: 5 * time.Second}))
	defer lock.Unlock()

	err := client.Run(ctx, "raise-prices", func(ctx context.Context) error {
		if err := stock.Fence(ctx, lock); err != nil {
			return err
		}
		_, err := stock.ExecContext(ctx, "UPDATE item SET price_cents = price_cents + 10")
		return err
	})
	fmt.Println(err)
}

func ExampleResource_FenceToken() {
	const token = 17 // the result of Lock.Token in the process that holds the lock

	err := stock.Local(ctx, func(ctx context.Context) error {
		if err := stock.FenceToken(ctx, "prices", token); err != nil {
			return err
		}
		_, err := stock.ExecContext(ctx, "UPDATE item SET price_cents = price_cents + 10")
		return err
	})
	fmt.Println(errors.Is(err, vow.ErrLockLost))
}

func ExampleClient_Snapshot() {
	var sold, left int
	err := client.Snapshot(ctx, []vow.Database{orders, stock}, func(ctx context.Context) error {
		if err := orders.QueryRowContext(ctx, "SELECT count(*) FROM purchase").Scan(&sold); err != nil {
			return err
		}
		return stock.QueryRowContext(ctx, "SELECT sum(quantity) FROM item").Scan(&left)
	})
	if err == nil {
		fmt.Println(sold + left)
	}
}

func ExampleClient_SnapshotWith() {
	options := vow.SnapshotOptions{Timeout: 5 * time.Second, PauseLimit: 100 * time.Millisecond}

	var sold int
	err := client.SnapshotWith(ctx, []vow.Database{orders, stock}, options, func(ctx context.Context) error {
		return orders.QueryRowContext(ctx, "SELECT count(*) FROM purchase").Scan(&sold)
	})
	if err == nil {
		fmt.Println(sold)
	}
}
