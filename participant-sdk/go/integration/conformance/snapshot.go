package main

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
	"vow.invalid/vow/vowsql"
)

type readerRequest struct {
	Resources []string
	Database  string
	SQL       []string
}

// reader is a database that the program reads only in snapshots.
type reader struct {
	database vow.Database
	query    func(ctx context.Context, statement string) (first *string, err error)
}

// reporter takes snapshots, and keeps their readers.
type reporter struct {
	client  *vow.Client
	mu      sync.Mutex
	readers map[string]reader
}

func (p *reporter) snapshot(ctx context.Context, r request) (object, error) {
	var readers []reader
	var databases []vow.Database
	for _, requested := range r.Readers {
		found := p.readerFor(requested)
		readers = append(readers, found)
		databases = append(databases, found.database)
	}

	options := vow.SnapshotOptions{
		Timeout:      r.TimeoutMs * time.Millisecond,
		PauseLimit:   r.LimitMs * time.Millisecond,
		AllowUnknown: r.AllowUnknown,
	}
	values := make([][]*string, len(readers))
	err := p.client.SnapshotWith(ctx, databases, options, func(ctx context.Context) (err error) {
		for i := 0; i < len(readers) && err == nil; i++ {
			values[i], err = readers[i].queryAll(ctx, r.Readers[i].SQL)
		}
		return err
	})
	return object{"values": values}, err
}

func (p *reporter) readerFor(r readerRequest) reader {
	p.mu.Lock()
	defer p.mu.Unlock()

	key := fmt.Sprintf("%q %s", r.Resources, r.Database)
	if _, exists := p.readers[key]; !exists {
		p.readers[key] = newReader(p.client, r.Resources, vow.Must(url.Parse(r.Database)))
	}
	return p.readers[key]
}

func newReader(client *vow.Client, names []string, address *url.URL) reader {
	name, options := "", vow.DBOptions{SnapshotsOnly: true}
	if len(names) > 0 {
		name, options.Aliases = names[0], names[1:]
	}

	// Prepare no statements, because the address may be that of PgBouncer.
	if address.Scheme == "postgresql" {
		parameters := address.Query()
		parameters.Set("default_query_exec_mode", "simple_protocol")
		address.RawQuery = parameters.Encode()
	}

	driver, dsn := driverOf(address)
	if driver == "" {
		pool := vowpgx.WrapWith(client, name, newPool(context.Background(), dsn), options)
		return reader{pool, queryPgx(pool)}
	}
	connector := vowsql.ConnectorWith(client, name, vow.Must(vowsql.FromDSN(driver, dsn)), options)
	return reader{connector, querySQL(sql.OpenDB(connector))}
}

func (r reader) queryAll(ctx context.Context, statements []string) ([]*string, error) {
	values := []*string{}
	for _, statement := range statements {
		value, err := r.query(ctx, statement)
		if err != nil && !strings.HasPrefix(statement, "-- ignore") {
			return nil, err
		}
		values = append(values, value)
	}
	return values, nil
}

func queryPgx(pool *vowpgx.Pool) func(context.Context, string) (*string, error) {
	return func(ctx context.Context, statement string) (*string, error) {
		rows, err := pool.Query(ctx, statement)
		if err != nil {
			return nil, err
		}
		defer rows.Close()

		if !rows.Next() || rows.RawValues()[0] == nil {
			return nil, rows.Err()
		}
		text := string(rows.RawValues()[0]) // the simple protocol has only text
		return &text, nil
	}
}

func querySQL(db *sql.DB) func(context.Context, string) (*string, error) {
	return func(ctx context.Context, statement string) (*string, error) {
		rows, err := db.QueryContext(ctx, statement)
		if err != nil {
			return nil, err
		}
		defer rows.Close()

		if !rows.Next() {
			return nil, rows.Err()
		}

		var first *string
		targets := []any{&first}
		for range vow.Must(rows.Columns())[1:] {
			targets = append(targets, new(any))
		}
		err = rows.Scan(targets...)
		return first, err
	}
}
