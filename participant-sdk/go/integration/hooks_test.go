package integration

// This file tests pools whose hooks configure each connection for the tenant of a context.

import (
	"cmp"
	"context"
	"database/sql"
	"os"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
	"vow.invalid/vow/vowsql"
)

type tenantKey struct{}

type tenant struct{ Schema string }

func withTenant(ctx context.Context, schema string) context.Context {
	return context.WithValue(ctx, tenantKey{}, &tenant{schema})
}

// selectTenant is a hook. Like a driver's tracer, it also reads the span.
func selectTenant(ctx context.Context, conn *pgx.Conn) error {
	trace.SpanFromContext(ctx).AddEvent("acquire")

	current, _ := ctx.Value(tenantKey{}).(*tenant)
	_, err := conn.Exec(ctx, "SET search_path = "+cmp.Or(current, &tenant{"public"}).Schema)
	return err
}

// tenantDatabase is a database whose function withdraws from the account of the context's tenant.
type tenantDatabase struct {
	*vow.Resource
	withdraw func(context.Context) error
}

func openTenantPool(t *testing.T, client *vow.Client, address string) tenantDatabase {
	config := vow.Must(pgxpool.ParseConfig(address))
	config.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) { return true, selectTenant(ctx, conn) }
	pool := vowpgx.Wrap(client, uniqueName(), vow.Must(pgxpool.NewWithConfig(background, config)))
	t.Cleanup(pool.Close)

	return tenantDatabase{pool.Resource, func(ctx context.Context) error {
		_, err := pool.Exec(ctx, withdraw)
		return err
	}}
}

func openTenantSQL(t *testing.T, client *vow.Client, address string) tenantDatabase {
	hooks := []stdlib.OptionOpenDB{stdlib.OptionAfterConnect(selectTenant), stdlib.OptionResetSession(selectTenant)}
	database := vowsql.Connector(client, uniqueName(), stdlib.GetConnector(*vow.Must(pgx.ParseConfig(address)), hooks...))
	db := sql.OpenDB(database)
	t.Cleanup(func() { db.Close() })

	return tenantDatabase{database.Resource, func(ctx context.Context) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()

		if _, err := tx.Exec(withdraw); err != nil { // the tenant is that of the begin
			return err
		}
		return tx.Commit()
	}}
}

// createTenants gives each tenant a schema with the accounts.
func (s service) createTenants(names ...string) {
	config := vow.Must(pgx.ParseConfig(os.Getenv("VOW_TEST_POSTGRES")))
	config.Database = s.db.Config().ConnConfig.Database
	admin := vow.Must(pgx.ConnectConfig(background, config))
	defer admin.Close(background)

	for _, name := range names {
		vow.Must(admin.Exec(background, "CREATE SCHEMA "+name+"; SET search_path = "+name+"; "+schema))
		vow.Must(admin.Exec(background, "GRANT USAGE ON SCHEMA "+name+" TO PUBLIC; GRANT ALL ON account TO PUBLIC"))
	}
}

func TestPoolHookCannotSelectASecondTenant(t *testing.T) {
	opens := map[string]func(*testing.T, *vow.Client, string) tenantDatabase{"pgx": openTenantPool, "sql": openTenantSQL}
	tracer := sdktrace.NewTracerProvider().Tracer("test")

	for name, open := range opens {
		t.Run(name, func(t *testing.T) {
			s := startService(t, vow.Config{})
			s.createTenants("east", "west")
			db := open(t, s.Client, s.db.Config().ConnString())

			withdrawFrom := func(schemas ...string) func(context.Context) error {
				return func(ctx context.Context) error {
					for _, schema := range schemas {
						ctx, span := tracer.Start(withTenant(ctx, schema), "withdraw")
						_ = db.withdraw(ctx)
						span.End()
					}
					return nil
				}
			}

			expectError(t, s.Run(background, "one tenant", withdrawFrom("east", "east")), nil)
			expectCode(t, s.Run(background, "two tenants", withdrawFrom("east", "west")), "VOW-5068")

			// Local takes its connection before it calls the function.
			expectError(t, db.Local(withTenant(background, "west"), withdrawFrom("west")), nil)
			expectCode(t, db.Local(background, withdrawFrom("west")), "VOW-5068")

			for table, want := range map[string]int{"east.account": 80, "west.account": 90, "public.account": 100} {
				expect(t, table, s.query("SELECT balance FROM "+table+" WHERE id = 1 FOR UPDATE"), want)
			}
		})
	}
}
