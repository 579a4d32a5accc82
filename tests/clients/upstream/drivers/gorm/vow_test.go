// This file is compiled together with the tests of GORM 1, which projects.py makes call open and runTest.
package gorm_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jinzhu/gorm"
	"vow.invalid/vow"
	"vow.invalid/vow/vowsql"
)

var mode = os.Getenv("UPSTREAM_MODE")

var client = sync.OnceValue(func() *vow.Client { return vow.Must(vow.NewClient(vow.Config{})) })

var enlisted = sync.OnceValue(func() driver.Connector {
	plain := vow.Must(vowsql.FromDSN("postgres", os.Getenv("GORM_DSN")))
	return connector{vowsql.ConnectorWith(client(), "upstream", plain, vow.DBOptions{AllowNonDurable: true})}
})

// running is the context of the current transaction, or nil. The tests run one at a time.
var running atomic.Pointer[context.Context]

func open(dialect, dsn string) (*gorm.DB, error) {
	if mode == "without_vow" {
		return gorm.Open(dialect, dsn)
	}
	return gorm.Open(dialect, sql.OpenDB(enlisted()))
}

func inTransaction(function func()) error {
	options := vow.RunOptions{Timeout: 30 * time.Second, MaxAttempts: 1}
	return client().RunWith(context.Background(), "test", options, func(ctx context.Context) error {
		running.Store(&ctx)
		defer running.Store(nil)
		function()
		return nil
	})
}

func runTest(t *testing.T, test func(*testing.T)) {
	// A panic would end the process, and with it the remaining tests.
	defer func() {
		if value := recover(); value != nil {
			t.Error("panic:", value)
		}
	}()

	if mode != "in_transaction" {
		test(t)
	} else if err := inTransaction(func() { test(t) }); err != nil {
		t.Error(err)
	}
}

func TestMain(m *testing.M) {
	if mode != "without_vow" {
		if err := inTransaction(func() { DB.Exec("CREATE TABLE enlisted (); DROP TABLE enlisted") }); err != nil {
			panic(err)
		}
	}
	m.Run()
}

// connector supplies the context that GORM 1 does not pass, as an application with GORM 2 does by WithContext.
type connector struct{ driver.Connector }

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	inner, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return conn{inner.(vowConn)}, nil
}

type vowConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ExecerContext
	driver.QueryerContext
	driver.NamedValueChecker
	driver.Pinger
	driver.SessionResetter
	driver.Validator
}

type conn struct{ vowConn }

func current() context.Context {
	if ctx := running.Load(); ctx != nil {
		return *ctx
	}
	return vow.WithoutTransaction(context.Background())
}

func (c conn) BeginTx(_ context.Context, options driver.TxOptions) (driver.Tx, error) {
	return c.vowConn.BeginTx(current(), options)
}

func (c conn) ExecContext(_ context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	return c.vowConn.ExecContext(current(), query, args)
}

func (c conn) QueryContext(_ context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	return c.vowConn.QueryContext(current(), query, args)
}
