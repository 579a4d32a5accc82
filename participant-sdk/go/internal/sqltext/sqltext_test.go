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
		if HasOwnLockTimeout(text) != want {
			t.Errorf("the result for %q is not %v", text, want)
		}
	}
}

func TestOnlyQueriesWithoutWritesOrLocksAreReads(t *testing.T) {
	for _, text := range []string{
		"SELECT * FROM `orders` WHERE `orders`.`deleted_at` IS NULL",
		"-- name: UpdateCandidates :many\nselect id, updated_at, share from account;\n",
		"/* update */ (SELECT 1) UNION (SELECT 2)",
		`SELECT "update", 'it''s; delete from t' FROM t`,
		"WITH recent AS (SELECT 1) SELECT * FROM recent",
		"SHOW server_version; SELECT 1",
	} {
		if !IsRead(text) {
			t.Errorf("%q counts as a write", text)
		}
	}

	for _, text := range []string{
		"-- name: SelectWinner :one\nUPDATE account SET balance = 0 RETURNING id",
		"SELECT 1 FROM account FOR UPDATE",
		"SELECT 1 FROM account FOR KEY SHARE",
		"SELECT 1 FROM account LOCK IN SHARE MODE",
		"SELECT * INTO copy FROM account",
		"WITH gone AS (DELETE FROM account RETURNING id) SELECT * FROM gone",
		"WITH new AS (SELECT 1) INSERT INTO account SELECT * FROM new",
		"SELECT 1; TRUNCATE account",
		"SELECT 1 /*! FOR UPDATE */",
		`SELECT '\''; DROP TABLE account; -- '`,
		"CALL transfer()",
	} {
		if IsRead(text) {
			t.Errorf("%q counts as a read", text)
		}
	}
}

func TestControlIsFoundInAnyStatementButNotInLiterals(t *testing.T) {
	for text, want := range map[string]string{
		"-- done\ncommit and chain":                       "COMMIT",
		"UPDATE t SET a = $1, b = $2;; END":               "END",
		"SELECT 1; START TRANSACTION":                     "START",
		"SELECT 1; PREPARE TRANSACTION 'a'":               "PREPARE",
		`SELECT 'C:\'; ROLLBACK; -- '`:                    "ROLLBACK",
		"DO $a$ BEGIN SELECT $$;$$; END $a$; ABORT":       "ABORT",
		"DO $$ BEGIN NULL; END $$":                        "",
		`SELECT '; commit', E'\'; commit' /* ; commit */`: "",
		"SAVEPOINT a; ROLLBACK WORK TO a":                 "",
		"PREPARE q AS SELECT CASE WHEN true THEN 1 END":   "",
		"CREATE FUNCTION f() BEGIN ATOMIC SELECT 1; END":  "",
	} {
		if got := FindControl(Split(text, false)); got != want {
			t.Errorf("the result for %q is %q", text, got)
		}
	}

	for text, want := range map[string]string{
		"SELECT 1 # it's\n; COMMIT; # '":          "COMMIT",
		"SELECT /*! STRAIGHT_JOIN */ 1; BEGIN":    "BEGIN",
		`SELECT '\'; commit' # ; commit`:          "",
		"BEGIN NOT ATOMIC DO 1; BEGIN END; END":   "",
		"IF @a THEN UPDATE t SET a = 1; END IF; ": "",
	} {
		if got := FindControl(Split(text, true)); got != want {
			t.Errorf("the result for %q on MySQL is %q", text, got)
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
		for _, change := range Settings(Split(text, false), []any{"app.user", true}) {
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
		if Split(text, false)[0].Writes() != want {
			t.Errorf("the result for %q is not %v", text, want)
		}
	}
}
