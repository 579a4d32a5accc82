package vowpgx

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"vow.invalid/vow/adapter"
)

// rows is the result of a query in memory. It embeds the closed rows of pgx, which may add methods to the
// interface.
type rows struct {
	pgx.Rows // nil if the query was not sent

	ctx    context.Context
	access adapter.Access // guards types, which belongs to the connection
	types  *pgtype.Map

	fields  []pgconn.FieldDescription
	tag     pgconn.CommandTag
	unread  [][][]byte
	current [][]byte
	err     error
}

// read copies and closes the rows of pgx, and returns their error.
func (r *rows) read(native pgx.Rows, types *pgtype.Map) error {
	defer native.Close()
	r.Rows = native
	r.types = types
	if err := native.Err(); err != nil {
		return err // FieldDescriptions would panic
	}
	r.fields = slices.Clone(native.FieldDescriptions())

	for native.Next() {
		values := slices.Clone(native.RawValues())
		for i, value := range values {
			values[i] = bytes.Clone(value)
		}
		r.unread = append(r.unread, values)
	}
	r.tag = native.CommandTag()
	return native.Err()
}

func (r *rows) Close()                                       { r.unread = nil }
func (r *rows) Err() error                                   { return r.err }
func (r *rows) CommandTag() pgconn.CommandTag                { return r.tag }
func (r *rows) FieldDescriptions() []pgconn.FieldDescription { return r.fields }
func (r *rows) RawValues() [][]byte                          { return r.current }

// Conn returns nil, because the connection may be running another statement.
func (r *rows) Conn() *pgx.Conn { return nil }

func (r *rows) Next() bool {
	if r.err != nil || len(r.unread) == 0 {
		return false
	}
	r.current = r.unread[0]
	r.unread = r.unread[1:]
	return true
}

func (r *rows) Scan(targets ...any) error {
	if r.err == nil && len(targets) == 1 {
		if scanner, ok := targets[0].(pgx.RowScanner); ok {
			r.err = scanner.ScanRow(r)
			return r.err
		}
	}
	return r.decode(func() error { return pgx.ScanRow(r.types, r.fields, r.current, targets...) })
}

func (r *rows) Values() ([]any, error) {
	values := make([]any, len(r.current))
	err := r.decode(func() (err error) {
		for i := 0; i < len(values) && err == nil; i++ {
			values[i], err = r.value(r.fields[i], r.current[i])
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return values, nil
}

func (r *rows) value(field pgconn.FieldDescription, raw []byte) (any, error) {
	dataType, isKnown := r.types.TypeForOID(field.DataTypeOID)
	switch {
	case raw == nil:
		return nil, nil
	case isKnown:
		return dataType.Codec.DecodeValue(r.types, field.DataTypeOID, field.Format, raw)
	case field.Format == pgx.TextFormatCode:
		return string(raw), nil
	}
	return raw, nil
}

// decode calls a function that uses the types of the connection. As in pgx, an error closes the rows.
func (r *rows) decode(fn func() error) error {
	if r.err == nil {
		r.err = r.access.Do(r.ctx, fn)
	}
	return r.err
}

// row is the first row of a result.
type row struct{ rows *rows }

func (r row) Scan(targets ...any) error {
	if !r.rows.Next() {
		return cmp.Or(r.rows.err, pgx.ErrNoRows)
	}
	return r.rows.Scan(targets...)
}

var errNoMoreResults = errors.New("no more results in batch")

// batchResults is the results of a batch in memory.
type batchResults struct {
	pgx.BatchResults // nil; lets the package compile with the methods that later versions of pgx add

	queued  []*pgx.QueuedQuery
	results []*rows // of the statements before the first failure
	failure error
	next    int
}

func (b *batchResults) nextRows() *rows {
	b.next++
	if b.next > len(b.results) {
		return &rows{err: cmp.Or(b.failure, errNoMoreResults)}
	}
	return b.results[b.next-1]
}

func (b *batchResults) Exec() (pgconn.CommandTag, error) {
	result := b.nextRows()
	return result.tag, result.err
}

func (b *batchResults) Query() (pgx.Rows, error) {
	result := b.nextRows()
	return result, result.err
}

func (b *batchResults) QueryRow() pgx.Row { return row{b.nextRows()} }

// Tx returns nil, because a batch cannot begin a transaction inside a distributed one.
func (b *batchResults) Tx() pgx.Tx { return nil }

// Close calls the callbacks of the statements whose results are unread, up to the first failure.
func (b *batchResults) Close() error {
	for i := b.next; i < len(b.queued) && i <= len(b.results); i++ {
		b.next = i
		if callback := b.queued[i].Fn; callback != nil {
			if err := callback(b); err != nil {
				b.failure = err
				break
			}
		}
	}

	b.queued = nil
	b.results = nil
	return b.failure
}
