package vowtest

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"vow.invalid/vow"
)

// snapshot has the sorted rows of each table.
type snapshot map[string][]string

// changedBy returns the names of the tables whose rows differ after the attempt.
func changedBy(attempt func(), databases []*sql.DB) (changed []string, err error) {
	before, err := readTables(databases)
	if err != nil {
		return nil, err
	}
	attempt()

	for end := time.Now().Add(settleTimeout); ; time.Sleep(50 * time.Millisecond) {
		after, err := readTables(databases)
		if err != nil {
			return nil, err
		}
		changed = before.differences(after)
		if changed == nil || time.Now().After(end) {
			return changed, nil
		}
	}
}

func (s snapshot) differences(other snapshot) (tables []string) {
	all := maps.Clone(s)
	maps.Copy(all, other)

	for _, table := range slices.Sorted(maps.Keys(all)) {
		if !slices.Equal(s[table], other[table]) {
			tables = append(tables, table)
		}
	}
	return tables
}

// readTables reads the application's tables. Vow's own record rollbacks too.
func readTables(databases []*sql.DB) (snapshot, error) {
	result := snapshot{}
	for i, db := range databases {
		tables, err := query(db, listTables(db))
		if err != nil {
			return nil, err
		}

		for _, table := range tables {
			name, quoted := table[0].String, table[1].String
			if slices.Contains([]string{"vow_branch", "vow_expiry", "vow_fence", "vow_xa"}, name) {
				continue
			}

			rows, err := query(db, "select * from "+quoted)
			if err != nil {
				return nil, err
			}
			result[fmt.Sprintf("the table %s of database %d", quoted, i+1)] = format(rows)
		}
	}
	return result, nil
}

// listTables returns the database's query for the plain and the quoted name of each table.
func listTables(db *sql.DB) string {
	version, err := query(db, "select version()")
	switch {
	case err != nil: // SQLite lacks the function; any other error will recur
		return `select name, '"' || replace(name, '"', '""') || '"' from sqlite_master
			where type = 'table' and name not like 'sqlite%'`
	case strings.HasPrefix(version[0][0].String, "PostgreSQL"):
		return `select tablename, format('%I.%I', schemaname, tablename) from pg_catalog.pg_tables
			where schemaname not like 'pg\_%' and schemaname <> 'information_schema'`
	}
	return "select table_name, concat('`', replace(table_name, '`', '``'), '`') from information_schema.tables " +
		"where table_schema = database() and table_type = 'BASE TABLE'"
}

func format(rows [][]sql.NullString) (lines []string) {
	for _, row := range rows {
		lines = append(lines, fmt.Sprintf("%#v", row))
	}
	slices.Sort(lines)
	return lines
}

// query returns all rows as text.
func query(db *sql.DB, statement string) (table [][]sql.NullString, err error) {
	rows, err := db.QueryContext(vow.WithoutTransaction(context.Background()), statement)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}

	for rows.Next() {
		row := make([]sql.NullString, len(columns))
		targets := make([]any, len(row))
		for i := range row {
			targets[i] = &row[i]
		}
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		table = append(table, row)
	}
	return table, rows.Err()
}
