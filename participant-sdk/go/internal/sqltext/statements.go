package sqltext

import (
	"slices"
	"strings"
)

// Statement is the tokens of one statement, of which there is at least one. A literal is one token, with its quotes.
type Statement []string

// token returns "" after the end of the statement.
func (s Statement) token(index int) string {
	if index >= len(s) {
		return ""
	}
	return s[index]
}

func (s Statement) has(words ...string) bool {
	return slices.ContainsFunc(s, func(token string) bool { return IsOneOf(token, words...) })
}

// hasPair reports whether one of the words directly follows the first.
func (s Statement) hasPair(first string, words ...string) bool {
	for i, token := range s {
		if IsOneOf(token, first) && IsOneOf(s.token(i+1), words...) {
			return true
		}
	}
	return false
}

// Split returns the statements of the SQL. The body of a new function or trigger is part of the statement that
// creates it, because its END would otherwise pass for a commit. MySQL has no such synonym, and runs the parts of a
// compound statement immediately, so they count as statements of their own.
func (x Syntax) Split(text string) (statements []Statement) {
	var current Statement
	isInBody := false

	for token := range x.tokens(text) {
		if token == ";" && !isInBody {
			if current != nil {
				statements = append(statements, current)
			}
			current = nil
			continue
		}

		if isInBody {
			// The END of a CASE expression never starts a statement of the body.
			isInBody = !IsOneOf(token, "end") || !IsOneOf(current[len(current)-1], ";", "atomic")
		} else {
			isInBody = x.opensBody(current, token)
		}
		current = append(current, token)
	}

	if current != nil {
		statements = append(statements, current)
	}
	return statements
}

// opensBody reports whether statements of a function or a trigger follow the token, which continues s.
func (x Syntax) opensBody(s Statement, token string) bool {
	switch {
	case !IsOneOf(s.token(0), "create"):
		return false
	case x == Postgres:
		return IsOneOf(token, "atomic") && IsOneOf(s[len(s)-1], "begin")
	}
	return x == SQLite && IsOneOf(token, "begin") && s[:min(len(s), 3)].has("trigger")
}

// FindControl returns the first word of a statement that begins, ends or prepares a transaction, or "".
func (x Syntax) FindControl(statements []Statement) string {
	for _, s := range statements {
		if x.isControl(s) {
			return strings.ToUpper(s[0])
		}
	}
	return ""
}

func (x Syntax) isControl(s Statement) bool {
	switch strings.ToLower(s[0]) {
	case "commit":
		return true
	case "rollback":
		return !s.has("to")
	case "begin":
		// In MySQL, any other BEGIN opens the block of a compound statement.
		return x != MySQL || len(s) == 1 || len(s) == 2 && IsOneOf(s[1], "work")
	case "end", "abort":
		return x != MySQL
	case "start":
		return IsOneOf(s.token(1), "transaction")
	case "prepare":
		// A prepared statement may have the name transaction, but more than one token follows that name.
		return IsOneOf(s.token(1), "transaction") && len(s) == 3
	case "xa":
		return !IsOneOf(s.token(1), "recover")
	}
	return false
}

// sessionLocks has the functions whose locks belong to a connection.
var sessionLocks = map[Syntax][]string{
	Postgres: {"pg_advisory_lock", "pg_advisory_lock_shared", "pg_try_advisory_lock", "pg_try_advisory_lock_shared"},
	MySQL:    {"get_lock"},
}

// FindSessionLock returns the function with which a statement takes a lock that outlives its transaction, or "".
func (x Syntax) FindSessionLock(statements []Statement) string {
	return findCall(statements, sessionLocks[x]...)
}

// TakesAdvisoryLock reports whether a statement of PostgreSQL takes an advisory lock for the rest of its transaction.
func TakesAdvisoryLock(statements []Statement) bool {
	return findCall(statements, "pg_advisory_xact_lock", "pg_advisory_xact_lock_shared",
		"pg_try_advisory_xact_lock", "pg_try_advisory_xact_lock_shared") != ""
}

// findCall returns the first of the functions that a statement calls, in lowercase, or "".
func findCall(statements []Statement, functions ...string) string {
	for _, s := range statements {
		for i, token := range s {
			if s.token(i+1) != "(" {
				continue
			}
			if name := strings.Trim(token, "\"`"); IsOneOf(name, functions...) {
				return strings.ToLower(name)
			}
		}
	}
	return ""
}

// CopiesFromClient reports whether the statement is COPY FROM STDIN.
func (s Statement) CopiesFromClient() bool {
	return IsOneOf(s[0], "copy") && s.hasPair("from", "stdin")
}

// HasOwnLockTimeout reports whether the statement limits its wait for a lock with NOWAIT or WAIT.
func (s Statement) HasOwnLockTimeout() bool {
	for i, token := range s[1:] {
		if IsOneOf(token, "nowait") || IsOneOf(s[i], "wait") && isDigit(token[0]) {
			return true
		}
	}
	return false
}

// IsLockingRead reports whether InnoDB would read the latest rows instead of the snapshot, although the
// transaction is read-only. It does so for a subquery of any statement that is not a SELECT.
func (s Statement) IsLockingRead() bool {
	if s.hasPair("for", "share") || s.hasPair("in", "share") {
		return true
	}

	// MariaDB's SET STATEMENT ... FOR SELECT is an ordinary query.
	return IsOneOf(s[0], "set", "do") && !IsOneOf(s.token(1), "statement") && s.has("select")
}

// Writes reports whether the statement is known to change rows or the schema. In doubt, it returns false.
func (s Statement) Writes() bool {
	switch {
	case IsOneOf(s[0], "with"):
		// A query or the main statement follows a parenthesis. MySQL also has a function INSERT.
		for i, token := range s[1:] {
			if IsOneOf(token, "insert", "update", "delete", "merge") && IsOneOf(s[i], "(", ")") && s.token(i+2) != "(" {
				return true
			}
		}
		return false
	case IsOneOf(s[0], "copy"):
		return !s.has("to")
	}
	return IsOneOf(s[0], "insert", "update", "delete", "merge", "replace", "truncate", "create", "alter", "drop")
}
