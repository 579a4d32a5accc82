package integration

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	gorm1 "github.com/jinzhu/gorm"
	"gorm.io/driver/mysql"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"

	"vow.invalid/vow"
	"vow.invalid/vow/vowsql"
)

type Order struct {
	ID        uint
	Number    string `gorm:"size:20;uniqueIndex"`
	Items     []Item
	CreatedAt time.Time
}

type Item struct {
	ID, OrderID uint
	Quantity    int
}

func newOrder(number string) *Order {
	return &Order{Number: number, Items: []Item{{Quantity: 1}, {Quantity: 2}}}
}

// shop is an enlisted database of GORM.
type shop struct {
	*gorm.DB
	client   *vow.Client
	name     string
	database *vowsql.Database
}

// forEachShop runs a test on PostgreSQL, and on MySQL with GORM's cache of prepared statements.
func forEachShop(t *testing.T, test func(t *testing.T, s shop)) {
	for _, driver := range []string{"pgx", "mysql"} {
		t.Run(driver, func(t *testing.T) {
			s := shop{client: newClient(t, vow.Config{}), name: uniqueName()}
			s.database = vowsql.Connector(s.client, s.name, vow.Must(vowsql.FromDSN(driver, newDSN(t, driver))))
			db := sql.OpenDB(s.database)
			defer db.Close()

			dialector := postgres.New(postgres.Config{Conn: db})
			if driver == "mysql" {
				dialector = mysql.New(mysql.Config{Conn: db})
			}
			config := &gorm.Config{Logger: logger.Discard, TranslateError: true, PrepareStmt: driver == "mysql"}
			s.DB = vow.Must(gorm.Open(dialector, config))
			expectError(t, s.WithContext(outside).AutoMigrate(&Order{}, &Item{}), nil)
			test(t, s)
		})
	}
}

// expectOrders compares the numbers of the orders, each of which must have its two items.
func (s shop) expectOrders(t *testing.T, want ...string) {
	t.Helper()
	var numbers []string
	var items int64
	expectError(t, s.Model(&Order{}).Order("number").Pluck("number", &numbers).Error, nil)
	expectError(t, s.Model(&Item{}).Count(&items).Error, nil)
	expect(t, "the orders", strings.Join(numbers, " "), strings.Join(want, " "))
	expect(t, "the number of items", int(items), 2*len(want))
}

// placeOrders is ordinary GORM code, which keeps the orders a, b and d.
func (s shop) placeOrders(ctx context.Context) error {
	db := s.WithContext(ctx)
	if err := db.Create(newOrder("a")).Error; err != nil {
		return err
	}
	if err := db.Create(newOrder("a")).Error; !errors.Is(err, gorm.ErrDuplicatedKey) {
		return fmt.Errorf("a duplicate yields %v", err)
	}

	return db.Transaction(func(tx *gorm.DB) error {
		var first Order
		err := tx.Clauses(clause.Locking{Strength: "UPDATE"}).Preload("Items").First(&first).Error
		if err != nil || len(first.Items) != 2 || first.CreatedAt.IsZero() {
			return fmt.Errorf("the first order is %v (%w)", first, err)
		}

		tx.Create(newOrder("b"))
		_ = tx.Transaction(func(nested *gorm.DB) error {
			nested.Create(newOrder("c"))
			return nested.Create(newOrder("a")).Error
		})
		return tx.Create(newOrder("d")).Error
	})
}

func TestGORMCommitsAndRollsBackWithTheTransaction(t *testing.T) {
	forEachShop(t, func(t *testing.T, s shop) {
		expectError(t, s.client.Run(background, "declined", func(ctx context.Context) error {
			expectError(t, s.placeOrders(ctx), nil)
			s.expectOrders(t) // reads outside the transaction
			return errDeclined
		}), errDeclined)
		s.expectOrders(t)

		expectError(t, s.client.Run(background, "accepted", s.placeOrders), nil)
		s.expectOrders(t, "a", "b", "d")
	})
}

func TestGORMWithoutAContextCannotWrite(t *testing.T) {
	forEachShop(t, func(t *testing.T, s shop) {
		expectCode(t, s.client.Run(background, "forget", func(context.Context) error {
			return s.Create(newOrder("a")).Error
		}), "VOW-5070")
		s.expectOrders(t)
	})
}

// GORM 1 passes a context only to BeginTx.
func TestGORM1JoinsThroughBeginTx(t *testing.T) {
	forEachShop(t, func(t *testing.T, s shop) {
		db := vow.Must(gorm1.Open(s.Dialector.Name(), vow.Must(s.DB.DB()))).LogMode(false)
		place := func(ctx context.Context) error {
			tx := db.BeginTx(ctx, nil)
			defer tx.RollbackUnlessCommitted()
			if err := tx.Create(newOrder("a")).Error; err != nil {
				return err
			}
			return tx.Commit().Error
		}

		err := s.client.Run(background, "forget", func(context.Context) error { return db.Create(newOrder("a")).Error })
		expectText(t, expectCode(t, err, "VOW-5070").Remedy, "GORM 1")

		expectError(t, s.client.Run(background, "declined", func(ctx context.Context) error {
			expectError(t, place(ctx), nil)
			return errDeclined
		}), errDeclined)
		s.expectOrders(t)

		expectError(t, s.client.Run(background, "accepted", place), nil)
		s.expectOrders(t, "a")
	})
}

func TestGORMReadsWhatOthersHaveCommittedSinceItsFirstRead(t *testing.T) {
	forEachShop(t, func(t *testing.T, s shop) {
		var before, after int64
		expectError(t, s.client.Run(background, "count", func(ctx context.Context) error {
			return errors.Join(
				s.WithContext(ctx).Model(&Order{}).Count(&before).Error,
				s.WithContext(outside).Create(newOrder("a")).Error,
				s.WithContext(ctx).Transaction(func(tx *gorm.DB) error { return tx.Model(&Order{}).Count(&after).Error }),
			)
		}), nil)
		expect(t, "the counts", [2]int64{before, after}, [2]int64{0, 1})

		if s.Dialector.Name() == "mysql" {
			var level string
			expectError(t, s.WithContext(outside).Raw("SELECT @@transaction_isolation").Scan(&level).Error, nil)
			expect(t, "the level outside transactions", level, "REPEATABLE-READ")
		}
	})
}

func TestGORMInASagaStep(t *testing.T) {
	forEachShop(t, func(t *testing.T, s shop) {
		place := func(ctx context.Context, refuse bool) error {
			if err := s.placeOrders(ctx); err != nil || !refuse {
				return err
			}
			return vow.Refuse("closed")
		}
		nothing := func(context.Context, bool) error { return nil }
		expectError(t, vow.RegisterStep(background, s.database, "place", vow.StepWithoutOutput(place, nothing)), nil)
		expectError(t, vow.RegisterSaga(s.client, s.name, func(saga *vow.Saga, refuse bool) (any, error) {
			return nil, saga.Step("place", vow.StepOptions{Call: s.name + "/place", Input: refuse}, nil)
		}), nil)

		run := func(refuse bool) string {
			ctx, cancel := context.WithTimeout(background, time.Minute)
			defer cancel()
			saga := vow.Must(s.client.StartSaga(ctx, s.name, refuse, vow.SagaOptions{}))
			return vow.Must(s.client.WaitForSaga(ctx, saga.ID)).State
		}
		expect(t, "the state", run(true), "compensated")
		s.expectOrders(t)
		expect(t, "the state", run(false), "completed")
		s.expectOrders(t, "a", "b", "d")
	})
}
