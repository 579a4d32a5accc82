package vow_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"vow.invalid/vow"
)

type order struct {
	Item  string `json:"item"`
	Email string `json:"email"`
}

var (
	saga *vow.Saga // the parameter of a saga's function

	// sendMail calls a provider that ignores the repetitions of a key.
	sendMail func(ctx context.Context, address, key string) error
)

func ExampleRegisterStep() {
	err := vow.RegisterStep(ctx, orders, "create", vow.Step[order, int]{
		Execute: func(ctx context.Context, o order) (id int, err error) {
			err = orders.QueryRowContext(ctx, "INSERT INTO purchase (item) VALUES ($1) RETURNING id", o.Item).Scan(&id)
			return id, err
		},
		Compensate: func(ctx context.Context, _ order, id int) error {
			_, err := orders.ExecContext(ctx, "DELETE FROM purchase WHERE id = $1", id)
			return err
		},
	})
	fmt.Println(err)
}

func ExampleStepWithoutOutput() {
	reserve := func(ctx context.Context, o order) error {
		result, err := stock.ExecContext(ctx,
			"UPDATE item SET quantity = quantity - 1 WHERE name = $1 AND quantity > 0", o.Item)
		if err == nil && vow.Must(result.RowsAffected()) == 0 {
			return vow.Refuse("sold out")
		}
		return err
	}
	release := func(ctx context.Context, o order) error {
		_, err := stock.ExecContext(ctx, "UPDATE item SET quantity = quantity + 1 WHERE name = $1", o.Item)
		return err
	}
	fmt.Println(vow.RegisterStep(ctx, stock, "reserve", vow.StepWithoutOutput(reserve, release)))
}

func ExampleRegisterPlainStep() {
	confirm := func(ctx context.Context, o order) error { return sendMail(ctx, o.Email, vow.IdempotencyKey(ctx)) }

	fmt.Println(vow.RegisterPlainStep(client, "mail/confirm", vow.StepWithoutOutput(confirm, nil)))
}

func ExampleRegisterSaga() {
	err := vow.RegisterSaga(client, "checkout", func(saga *vow.Saga, o order) (id int, err error) {
		if err := saga.Step("reserve", vow.StepOptions{Call: "stock/reserve", Input: o}, nil); err != nil {
			return 0, err
		}

		var approved bool
		if err := saga.WaitFor("approval", vow.WaitOptions{Timeout: time.Hour}, &approved); err != nil {
			return 0, err
		}
		if !approved {
			return 0, errors.New("not approved") // compensates the reservation
		}

		err = saga.Step("create", vow.StepOptions{Call: "orders/create", Input: o}, &id)
		return id, err
	})
	fmt.Println(err)
}

func ExampleSaga_Step() {
	options := vow.StepOptions{Call: "orders/create", Input: order{Item: "lamp"}, Retry: &vow.Retry{MaxAttempts: 3}}

	var id int
	err := saga.Step("create", options, &id)
	fmt.Println(id, err) // after an error, the saga's function must return
}

func ExampleSaga_Record() {
	var now time.Time
	err := saga.Record("now", func(context.Context) (any, error) { return time.Now(), nil }, &now)
	if err == nil {
		err = saga.SleepUntil("next-day", now.AddDate(0, 0, 1))
	}
	fmt.Println(err)
}

func ExampleSaga_Sleep() {
	fmt.Println(saga.Sleep("cooling-off", time.Hour))
}

func ExampleSaga_WaitFor() {
	var approved bool
	err := saga.WaitFor("approval", vow.WaitOptions{Timeout: time.Hour, Default: false}, &approved)
	fmt.Println(approved, err)
}

func ExampleClient_StartSaga() {
	status, err := client.StartSaga(ctx, "checkout", order{Item: "lamp"}, vow.SagaOptions{Key: "order-4711"})
	fmt.Println(status.ID, err)
}

func ExampleClient_WaitForSaga() {
	started := vow.Must(client.StartSaga(ctx, "checkout", order{Item: "lamp"}, vow.SagaOptions{}))

	status, err := client.WaitForSaga(ctx, started.ID)
	if err == nil && status.State == "compensated" {
		log.Print("the checkout has failed: ", status.Reason)
	}
}

func ExampleClient_SignalSaga() {
	started := vow.Must(client.StartSaga(ctx, "checkout", order{Item: "lamp"}, vow.SagaOptions{}))

	fmt.Println(client.SignalSaga(ctx, started.ID, "approval", true))
}

func ExampleClient_SignalSagaByKey() {
	result, err := client.SignalSagaByKey(ctx, "checkout", "order-4711", "approval", true)
	if err == nil && result == vow.SignalTimedOut {
		log.Print("the approval came too late")
	}
}
