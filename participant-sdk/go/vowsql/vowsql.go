// Package vowsql lets a database of database/sql take part in Vow's transactions, and with it GORM, sqlc and
// other libraries that use a [sql.DB]:
//
//	db := sql.OpenDB(vowsql.Connector(client, "orders", connector))
//
// Each statement joins the transaction, saga step, TCC callback or snapshot of its context. Other statements
// reach the driver as before.
package vowsql

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"reflect"
	"strings"
	"sync/atomic"

	"vow.invalid/vow"
	"vow.invalid/vow/adapter"
)

const defaultMaxConns = 16

// Database is a [driver.Connector] for [sql.OpenDB], and a [vow.Database].
type Database struct {
	*vow.Resource
	routes       adapter.Router
	connector    driver.Connector
	seesReleases atomic.Bool // see conn.noteRelease
}

// Connector serves the connector's database under a name, until the client is closed. All processes that
// serve a database must use the same name and the same login role, and no other database may have that name.
//
// database/sql takes a connection back after each statement, so a transaction holds a connection of its own,
// from the same connector. [vow.DBOptions.MaxConns] limits those. Do not call [sql.DB.SetMaxOpenConns]:
// statements that wait for a transaction could use up that limit, and block it until they time out.
//
// Connector does not wait for the database or the coordinator; see [vow.Resource.Ready].
func Connector(client *vow.Client, name string, connector driver.Connector) *Database {
	return ConnectorWith(client, name, connector, vow.DBOptions{})
}

// ConnectorWith is like [Connector], with options.
func ConnectorWith(client *vow.Client, name string, connector driver.Connector, options vow.DBOptions) *Database {
	options.MaxConns = cmp.Or(options.MaxConns, defaultMaxConns)
	options.Dialect = cmp.Or(options.Dialect, dialectOf(connector.Driver()))

	newPool := func(size int) adapter.Pool { return newSDKPool(connector, size) }
	if options.Dialect == vow.SQLite {
		// Several writers can corrupt the database before SQLite 3.51.3.
		only := newSDKPool(connector, 1)
		newPool = func(int) adapter.Pool { return only }
	}

	pools := adapter.Pools{
		Work:       newPool(options.MaxConns),
		Snapshots:  newSDKPool(connector, options.MaxConns), // these only read, so SQLite can have several
		New:        newPool,
		NewControl: newPool,
	}
	if options.PhaseTwoDSN != "" && options.Dialect != vow.SQLite {
		control, err := openConnector(connector.Driver(), options.PhaseTwoDSN)
		pools.NewControl = func(size int) adapter.Pool { return newSDKPool(control, size) }
		pools.DSNError = err
	}

	resource, routes := vow.NewResource(client, name, pools, options)
	return &Database{Resource: resource, routes: routes, connector: connector}
}

// dialectOf recognizes a driver by the path of its package, or returns nil.
func dialectOf(d driver.Driver) vow.Dialect {
	t := reflect.TypeOf(d)
	if t == nil {
		return nil
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}

	switch path := t.PkgPath(); {
	case strings.Contains(path, "/pgx") || strings.HasSuffix(path, "/pq"):
		return vow.Postgres
	case strings.Contains(path, "mysql"):
		return vow.MySQL
	case strings.Contains(path, "sqlite"):
		return vow.SQLite
	}
	return nil
}

// Execer is an [sql.Tx], or a library's wrapper around one. In GORM, that is tx.Statement.ConnPool.
type Execer interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// In returns the methods Publish and Once for a transaction that the application has begun on this database,
// inside a distributed transaction, a step or [vow.Resource.Local]. Its rollback reverts their effects, and so
// does a return to one of its savepoints.
func (d *Database) In(tx Execer) vow.Messenger {
	return vow.NewMessenger(d.Resource, func(ctx context.Context, statement string) error {
		_, err := tx.ExecContext(ctx, statement)
		return err
	})
}

// Connect implements [driver.Connector]. The result connects only when it runs a statement outside a
// transaction.
func (d *Database) Connect(context.Context) (driver.Conn, error) { return &conn{database: d}, nil }

// Driver implements [driver.Connector].
func (d *Database) Driver() driver.Driver { return d.connector.Driver() }

// FromDSN returns the connector that [sql.Open] would use for these arguments.
func FromDSN(driverName, dsn string) (driver.Connector, error) {
	db, err := sql.Open(driverName, dsn)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	return openConnector(db.Driver(), dsn)
}

func openConnector(d driver.Driver, dsn string) (driver.Connector, error) {
	if opener, ok := d.(driver.DriverContext); ok {
		return opener.OpenConnector(dsn)
	}
	return dsnConnector{d, dsn}, nil
}

type dsnConnector struct {
	driver driver.Driver
	dsn    string
}

func (c dsnConnector) Connect(context.Context) (driver.Conn, error) { return c.driver.Open(c.dsn) }
func (c dsnConnector) Driver() driver.Driver                        { return c.driver }
