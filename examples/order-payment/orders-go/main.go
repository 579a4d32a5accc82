// The orders service in Go, on PostgreSQL. It has the same HTTP API and table as ../orders/main.cc, but
// charges the customer through the billing service, which uses Seata's client.
//
// Environment: LISTEN, DATABASE, INVENTORY, BILLING, LOYALTY, COURIERS, ORDER_TIMEOUT_S, VOW_ENDPOINTS, VOW_PROCESS.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
)

const schema = `CREATE TABLE IF NOT EXISTS purchase(id VARCHAR(64) PRIMARY KEY, customer VARCHAR(64) NOT NULL,
	item VARCHAR(64) NOT NULL, quantity BIGINT NOT NULL, amount BIGINT NOT NULL,
	deliver_to TEXT NOT NULL, courier VARCHAR(64))`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	timeout, err := time.ParseDuration(setting("ORDER_TIMEOUT_S", "10") + "s")
	if err != nil {
		return fmt.Errorf("ORDER_TIMEOUT_S: %w", err)
	}

	client, err := vow.NewClient(vow.Config{})
	if err != nil {
		return err
	}
	defer client.Close()

	pool, err := pgxpool.New(ctx, setting("DATABASE", "postgresql:///orders"))
	if err != nil {
		return err
	}
	if _, err := pool.Exec(ctx, schema); err != nil {
		return err
	}
	db := vowpgx.Wrap(client, "orders-db", pool)

	s := &service{
		client:    client,
		db:        db,
		inventory: setting("INVENTORY", "http://127.0.0.1:7501"),
		billing:   setting("BILLING", "http://127.0.0.1:7504"),
		loyalty:   setting("LOYALTY", "http://127.0.0.1:7505"),
		couriers:  setting("COURIERS", "http://127.0.0.1:7503"),
		timeout:   timeout,
	}

	if s.http, err = newHTTPClient(s.inventory, s.billing, s.loyalty); err != nil {
		return err
	}
	if err := s.registerDelivery(ctx); err != nil {
		return err
	}

	http.HandleFunc("POST /orders", s.postOrder)
	http.HandleFunc("GET /orders/{id}", s.getOrder)
	http.HandleFunc("GET /health", func(http.ResponseWriter, *http.Request) {})
	return serve(ctx)
}

// newHTTPClient returns a client for the services that take part in transactions.
func newHTTPClient(inventoryURL, billingURL, loyaltyURL string) (*http.Client, error) {
	inventory, err := url.Parse(inventoryURL)
	if err != nil {
		return nil, err
	}
	billing, err := url.Parse(billingURL)
	if err != nil {
		return nil, err
	}
	loyalty, err := url.Parse(loyaltyURL)
	if err != nil {
		return nil, err
	}

	transport := &vow.Transport{
		Hosts:      []string{inventory.Host, loyalty.Host},
		SeataHosts: []string{billing.Host},
		Mandatory:  true, // a request without a transaction is a bug, so it fails
	}
	return &http.Client{Transport: transport}, nil
}

// serve handles requests until the server fails or ctx ends.
func serve(ctx context.Context) error {
	server := &http.Server{Addr: setting("LISTEN", "127.0.0.1:7500"), ReadHeaderTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	log.Print("orders listening on ", server.Addr)

	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.Background()) // running orders finish before the client closes
	}
}

func setting(name, fallback string) string { return cmp.Or(os.Getenv(name), fallback) }
