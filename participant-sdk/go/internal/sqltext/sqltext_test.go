package sqltext

import (
	"strings"
	"testing"
)

func TestOnlyALockingClauseSetsALockTimeout(t *testing.T) {
	for text, want := range map[string]bool{
		"SELECT 1 FROM account FOR UPDATE NOWAIT":            true,
		"select 1 from account for update wait 5":            true,
		"UPDATE job SET wait = 5, mode = 'nowait' -- nowait": false,
	} {
		if MySQL.Split(text)[0].HasOwnLockTimeout() != want {
			t.Errorf("the result for %q is not %v", text, want)
		}
	}
}

func TestOnlyClausesAndSubqueriesAreLockingReads(t *testing.T) {
	for text, want := range map[string]bool{
		"SELECT 1 FROM account FOR /* now */ SHARE":                true,
		"SELECT 1 FROM account LOCK IN SHARE MODE":                 true,
		"SET @total = (SELECT sum(balance) FROM account)":          true,
		"SELECT 1 FROM account WHERE note = 'for share'":           false,
		"SET @action = 'select'":                                   false,
		"SET STATEMENT max_statement_time = 1 FOR SELECT count(*)": false,
	} {
		if MySQL.Split(text)[0].IsLockingRead() != want {
			t.Errorf("the result for %q is not %v", text, want)
		}
	}
}

func TestOnlyLocalSettingsWithKnownNamesAreFound(t *testing.T) {
	for text, want := range map[string]string{
		`SET LOCAL "App".tenant TO 1; SET LOCAL SCHEMA 'a'; SET b.c = 1`:          "app.tenant search_path",
		"SELECT set_config('a.b', f(1, 2), true), set_config($1::text, '', $2)":   "a.b app.user",
		"SELECT set_config('a.b', '', false), set_config('a.' || $1, '', true)":   "",
		"SELECT set_config(key, '', true), set_config($3, '', true), set_config(": "",
		"SET LOCAL TRANSACTION READ ONLY; SET LOCAL transaction_read_only = on":   "",
	} {
		var names []string
		for _, change := range Settings(Postgres.Split(text), []any{"app.user", true}) {
			if change.IsLocal {
				names = append(names, change.Name)
			}
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("the result for %q is %q", text, got)
		}
	}
}

func TestOnlyCertainWritesAreReported(t *testing.T) {
	for text, want := range map[string]bool{
		"WITH gone AS (DELETE FROM t RETURNING id) TABLE gone":    true,
		"WITH new AS (SELECT 1) INSERT INTO t TABLE new":          true,
		"WITH a AS (SELECT upper(insert('a', 1, 1, ''))) TABLE a": false,
		"COPY t TO STDOUT": false,
		"CALL report()":    false,
	} {
		if Postgres.Split(text)[0].Writes() != want {
			t.Errorf("the result for %q is not %v", text, want)
		}
	}
}
