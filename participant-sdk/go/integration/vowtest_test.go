package integration

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/mattn/go-sqlite3"

	"vow.invalid/vow"
	"vow.invalid/vow/vowtest"
)

// failureRecorder is a test that collects its failures.
type failureRecorder struct {
	*testing.T
	failures []string
}

func (r *failureRecorder) Errorf(format string, args ...any) {
	r.failures = append(r.failures, fmt.Sprintf(format, args...))
}

func TestVowtestFindsWritesThatEscape(t *testing.T) {
	server := vow.Must(sql.Open("mysql", os.Getenv("VOW_TEST_MYSQL")))
	defer server.Close()
	name := uniqueName()
	vow.Must(server.Exec("CREATE DATABASE " + name))

	// These connections bypass Vow.
	databases := []*sql.DB{
		vow.Must(sql.Open("pgx", newPostgres())),
		vow.Must(sql.Open("mysql", os.Getenv("VOW_TEST_MYSQL")+name)),
		vow.Must(sql.Open("sqlite3", filepath.Join(t.TempDir(), "test.db"))),
	}
	for _, db := range databases {
		defer db.Close()
		vow.Must(db.Exec("CREATE TABLE audit (visits int)"))
		vow.Must(db.Exec("INSERT INTO audit VALUES (NULL)"))
	}

	recorder := &failureRecorder{T: t}
	cluster := vowtest.Start(recorder)
	client := cluster.NewClient(vow.Config{})
	cluster.RollBackFirstAttempts(databases...)

	expectError(t, client.Run(background, "visit", func(context.Context) error {
		for _, db := range databases {
			vow.Must(db.Exec("UPDATE audit SET visits = coalesce(visits, 0) + 1"))
		}
		return nil
	}), nil)

	expect(t, "the number of failures", len(recorder.failures), 1)
	for i := range databases {
		expectText(t, recorder.failures[0], fmt.Sprint(" of database ", i+1))
	}
}
