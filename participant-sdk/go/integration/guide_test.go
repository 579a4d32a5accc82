package integration

// docs/develop/go/gin.md shows some declarations of this file; tests/clients/go_sdk checks that they are equal.

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"

	"vow.invalid/vow"
	"vow.invalid/vow/vowgin"
	"vow.invalid/vow/vowsql"
	"vow.invalid/vow/vowtest"
)

type Purchase struct{ ID int }

func openDatabase(client *vow.Client, name, dsn string) (*gorm.DB, error) {
	connector, err := vowsql.FromDSN("pgx", dsn) // or "mysql"
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(vowsql.Connector(client, name, connector))
	return gorm.Open(postgres.New(postgres.Config{Conn: db}))
}

func migrate(db *gorm.DB) error {
	return db.WithContext(vow.WithoutTransaction(context.Background())).AutoMigrate(&Purchase{})
}

func paymentsRouter(client *vow.Client, db *gorm.DB, secret string) *gin.Engine {
	router := gin.Default()
	router.Use(vowgin.Middleware(client, vow.ServeOptions{Trusted: vow.TrustHeader("X-Service-Token", secret)}))

	router.POST("/charges", func(c *gin.Context) {
		ctx := c.Request.Context()
		result := db.WithContext(ctx).Exec("UPDATE account SET balance = balance - 60 WHERE id = 1 AND balance >= 60")
		if result.Error != nil {
			c.AbortWithError(http.StatusInternalServerError, result.Error)
		} else if result.RowsAffected == 0 {
			c.String(http.StatusPaymentRequired, "insufficient funds")
		}
	})
	return router
}

func ordersRouter(client *vow.Client, db *gorm.DB, paymentsHost, secret string) *gin.Engine {
	services := &http.Client{Transport: &vow.Transport{Hosts: []string{paymentsHost}, Mandatory: true}}

	place := func(ctx context.Context) error {
		if err := db.WithContext(ctx).Create(&Purchase{}).Error; err != nil {
			return err
		}

		request, err := http.NewRequestWithContext(ctx, "POST", "http://"+paymentsHost+"/charges", nil)
		if err != nil {
			return err
		}
		request.Header.Set("X-Service-Token", secret)

		response, err := services.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		return vow.CheckResponse(response) // an error unless the status is 2xx
	}

	router := gin.Default()
	router.Use(vowgin.Middleware(client, vow.ServeOptions{}))

	transactional := vowgin.Middleware(client, vow.ServeOptions{Mode: vow.Required, Timeout: 10 * time.Second})
	router.POST("/orders", transactional, func(c *gin.Context) {
		if err := place(c.Request.Context()); err != nil {
			vow.WriteError(c.Writer, c.Request, err) // passes on the 402, and hides internal errors
			return
		}
		c.Status(http.StatusCreated)
	})
	return router
}

func hasAccount(ctx context.Context, services *http.Client, accountURL string) (bool, error) {
	request, err := http.NewRequestWithContext(vow.Expect(ctx, http.StatusNotFound), "GET", accountURL, nil)
	if err != nil {
		return false, err
	}
	response, err := services.Do(request)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()

	if response.StatusCode == http.StatusNotFound {
		return false, nil
	}
	return true, vow.CheckResponse(response)
}

func confirmOrder(ctx context.Context, sendMail func(ctx context.Context, text string) error) error {
	return vow.AfterCommit(ctx, func(ctx context.Context) error {
		return sendMail(ctx, "Thank you for your order.")
	})
}

func recordPurchase(ctx context.Context, client *vow.Client, orders *vowsql.Database, db *gorm.DB) error {
	return client.Run(ctx, "record-purchase", func(ctx context.Context) error {
		var purchase Purchase
		if err := db.WithContext(ctx).Create(&purchase).Error; err != nil {
			return err
		}
		_, err := orders.Publish(ctx, "purchase-made", fmt.Sprint(purchase.ID), []byte(`{"amount": 60}`), nil)
		return err
	})
}

func purchaseHandler(billing *vowsql.Database, db *gorm.DB) gin.HandlerFunc {
	return func(c *gin.Context) {
		err := billing.Local(c.Request.Context(), func(ctx context.Context) error {
			if first, err := billing.Once(ctx, "charge", c.GetHeader("ce-id")); !first {
				return err // nil for a duplicate
			}
			return db.WithContext(ctx).Exec("UPDATE account SET balance = balance - 60 WHERE id = 1").Error
		})
		if err != nil {
			vow.WriteError(c.Writer, c.Request, err) // the relay sends the message again
		}
	}
}

func TestCharge(t *testing.T) {
	cluster := vowtest.Start(t)
	client := cluster.NewClient(vow.Config{})
	db := vow.Must(openDatabase(client, "payments", newPostgres())) // newPostgres returns the DSN of a test database
	cluster.RollBackFirstAttempts(vow.Must(db.DB()))
	router := paymentsRouter(client, db, "secret")

	err := client.Run(t.Context(), "charge", func(ctx context.Context) error {
		response := httptest.NewRecorder()
		router.ServeHTTP(response, httptest.NewRequestWithContext(ctx, "POST", "/charges", nil))
		return vow.CheckResponse(response.Result())
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestGuideOrderAndPaymentCommitTogether(t *testing.T) {
	cluster := vowtest.Start(t)
	orders, payments := cluster.NewClient(vow.Config{}), cluster.NewClient(vow.Config{})
	ordersDB := vow.Must(openDatabase(orders, "orders", newPostgres()))
	paymentsDB := vow.Must(openDatabase(payments, "payments", newPostgres()))
	expectError(t, migrate(ordersDB), nil)

	paymentsServer := httptest.NewServer(paymentsRouter(payments, paymentsDB, "secret"))
	defer paymentsServer.Close()
	order := func(secret string) string {
		address := serve(t, ordersRouter(orders, ordersDB, paymentsServer.Listener.Addr().String(), secret))
		return vow.Must(send(background, http.DefaultClient, "POST", address+"/orders", ""))
	}

	expectText(t, order("guess"), `"detail":"the handler failed","code":"VOW-5020"`)
	expect(t, "the first order", order("secret"), "201")
	expectText(t, order("secret"), `402 {"status":402,"title":"Payment Required","detail":"insufficient funds"`)

	var purchases, balance int
	expectError(t, ordersDB.Raw("SELECT count(*) FROM purchases").Scan(&purchases).Error, nil)
	expectError(t, paymentsDB.Raw("SELECT balance FROM account WHERE id = 1").Scan(&balance).Error, nil)
	expect(t, "the purchases and the balance", fmt.Sprint(purchases, balance), "1 40")

	mails := 0
	expectError(t, orders.Run(background, "check", func(ctx context.Context) error {
		missing := serve(t, orders.Middleware(internal)(http.NotFoundHandler()))
		expect(t, "the account's existence", vow.Must(hasAccount(ctx, services, missing)), false)
		return confirmOrder(ctx, func(context.Context, string) error { mails++; return nil })
	}), nil)
	expect(t, "the number of mails", mails, 1)
}

func TestGuideMessageTakesEffectOnce(t *testing.T) {
	cluster := vowtest.Start(t)
	client := cluster.NewClient(vow.Config{})
	database := vowsql.Connector(client, "shop", vow.Must(vowsql.FromDSN("pgx", newPostgres())))
	pool := sql.OpenDB(database)
	defer pool.Close()
	db := vow.Must(gorm.Open(postgres.New(postgres.Config{Conn: pool})))
	expectError(t, migrate(db), nil)
	cluster.RollBackFirstAttempts(pool)

	expectError(t, recordPurchase(background, client, database, db), nil)
	messages := vowtest.Messages(t, pool)
	expect(t, "the number of messages", len(messages), 1)
	expect(t, "the message", messages[0].Topic+" "+string(messages[0].Payload), `purchase-made {"amount": 60}`)

	router := gin.New()
	router.Use(vowgin.Middleware(client, vow.ServeOptions{}))
	router.POST("/events", purchaseHandler(database, db))
	deliver := func(id string) int {
		request, response := httptest.NewRequest("POST", "/events", nil), httptest.NewRecorder()
		request.Header.Set("ce-id", id)
		router.ServeHTTP(response, request)
		return response.Code
	}
	expect(t, "the statuses", fmt.Sprint(deliver(""), deliver(messages[0].ID), deliver(messages[0].ID)), "500 200 200")

	var balance int
	expectError(t, db.Raw("SELECT balance FROM account WHERE id = 1").Scan(&balance).Error, nil)
	expect(t, "the balance", balance, 40)
}
