// The application of docs/develop/go/databases.md.
package fragments

import (
	"context"

	"gorm.io/driver/mysql"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"vow.invalid/vow/vowpgx"
	"vow.invalid/vow/vowsql"
)

type Order struct{ Number string }

var (
	dsn          string
	db, ordersDB *gorm.DB
	orders       *vowsql.Database
	payments     *vowpgx.Pool
	order        Order
	payload      []byte
	charge       func(context.Context, Order) error
	placeOrder   func(context.Context) error
	withTenant   func(context.Context, string) context.Context
	store        struct{ New func(any) any } // the package that sqlc generates
)
