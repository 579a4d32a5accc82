package vowsql

import (
	"bytes"
	"database/sql/driver"
	"io"
	"reflect"
)

// rows is the result of a query in memory. All statements of a transaction share one connection, which open
// rows of the driver would block.
type rows struct {
	sets []resultSet // the first is the current one
}

type resultSet struct {
	names   []string
	columns []column
	unread  [][]driver.Value
}

// column is what the driver reports about a column's type.
type column struct {
	scanType                 reflect.Type
	typeName                 string
	length, precision, scale int64
	nullable                 bool

	hasLength, hasPrecision, hasNullable bool
}

// readRows copies and closes the rows of the driver.
func readRows(native driver.Rows) (*rows, error) {
	result := &rows{}
	var err error
	for err == nil {
		var set resultSet
		set, err = readSet(native)
		result.sets = append(result.sets, set)
		if err == nil {
			err = nextSet(native)
		}
	}

	closeErr := native.Close()
	if err != io.EOF {
		return nil, err
	}
	return result, closeErr
}

// nextSet returns io.EOF after the last result set.
func nextSet(native driver.Rows) error {
	if several, ok := native.(driver.RowsNextResultSet); ok && several.HasNextResultSet() {
		return several.NextResultSet()
	}
	return io.EOF
}

func readSet(native driver.Rows) (resultSet, error) {
	set := resultSet{names: native.Columns()}
	for i := range set.names {
		set.columns = append(set.columns, describeColumn(native, i))
	}

	for {
		values := make([]driver.Value, len(set.names))
		if err := native.Next(values); err == io.EOF {
			return set, nil
		} else if err != nil {
			return set, err
		}

		// The driver may reuse its buffer for the next row.
		for i, value := range values {
			if data, ok := value.([]byte); ok {
				values[i] = bytes.Clone(data)
			}
		}
		set.unread = append(set.unread, values)
	}
}

func describeColumn(native driver.Rows, i int) column {
	c := column{scanType: reflect.TypeFor[any]()}
	if r, ok := native.(driver.RowsColumnTypeScanType); ok {
		c.scanType = r.ColumnTypeScanType(i)
	}
	if r, ok := native.(driver.RowsColumnTypeDatabaseTypeName); ok {
		c.typeName = r.ColumnTypeDatabaseTypeName(i)
	}
	if r, ok := native.(driver.RowsColumnTypeLength); ok {
		c.length, c.hasLength = r.ColumnTypeLength(i)
	}
	if r, ok := native.(driver.RowsColumnTypePrecisionScale); ok {
		c.precision, c.scale, c.hasPrecision = r.ColumnTypePrecisionScale(i)
	}
	if r, ok := native.(driver.RowsColumnTypeNullable); ok {
		c.nullable, c.hasNullable = r.ColumnTypeNullable(i)
	}
	return c
}

func (r *rows) Columns() []string      { return r.sets[0].names }
func (r *rows) Close() error           { return nil }
func (r *rows) HasNextResultSet() bool { return len(r.sets) > 1 }

func (r *rows) Next(values []driver.Value) error {
	set := &r.sets[0]
	if len(set.unread) == 0 {
		return io.EOF
	}

	copy(values, set.unread[0])
	set.unread = set.unread[1:]
	return nil
}

func (r *rows) NextResultSet() error {
	if !r.HasNextResultSet() {
		return io.EOF
	}
	r.sets = r.sets[1:]
	return nil
}

func (r *rows) column(i int) *column { return &r.sets[0].columns[i] }

func (r *rows) ColumnTypeScanType(i int) reflect.Type   { return r.column(i).scanType }
func (r *rows) ColumnTypeDatabaseTypeName(i int) string { return r.column(i).typeName }

func (r *rows) ColumnTypeLength(i int) (length int64, ok bool) {
	return r.column(i).length, r.column(i).hasLength
}

func (r *rows) ColumnTypeNullable(i int) (nullable, ok bool) {
	return r.column(i).nullable, r.column(i).hasNullable
}

func (r *rows) ColumnTypePrecisionScale(i int) (precision, scale int64, ok bool) {
	c := r.column(i)
	return c.precision, c.scale, c.hasPrecision
}
