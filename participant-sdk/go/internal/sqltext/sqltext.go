// Package sqltext inspects the text of statements and results, without a database.
package sqltext

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"vow.invalid/vow/internal/errs"
)

// IsRead reports whether the SQL consists of queries that neither write nor lock. It cannot see what a
// function does. In doubt, it returns false.
func IsRead(text string) bool {
	previous := ";"
	for {
		var token string
		token, text = nextToken(text)
		switch {
		case token == "":
			return text == ""
		case previous == ";" && token == "(":
			continue
		case previous == ";" && !IsOneOf(token, "select", "with", "show", ";"):
			return false
		case IsOneOf(token, "into", "update", "delete"):
			return false
		case IsOneOf(token, "share") && IsOneOf(previous, "for", "key", "in"):
			return false
		}
		previous = token
	}
}

// CheckJoinable rejects SQL that would misbehave on the connection of a transaction. sessionLocks has the
// database's functions whose locks belong to a connection.
func CheckJoinable(text, resource string, sessionLocks []string) error {
	first, text := nextToken(text)

	for previous := first; previous != ""; {
		var token string
		token, text = nextToken(text)
		switch {
		case token == "(" && IsOneOf(previous, sessionLocks...):
			// Its release would precede the commit, and would fail after an error, which leaves it in the pool.
			return errs.SessionLock.With(previous, resource)
		case IsOneOf(first, "copy") && IsOneOf(previous, "from") && IsOneOf(token, "stdin"):
			return errs.BadOptions.With("cannot run COPY FROM STDIN as a statement in a transaction on "+resource,
				"use an INSERT of several rows, or the method CopyFrom of vowpgx")
		}
		previous = token
	}
	return nil
}

// HasOwnLockTimeout reports whether the SQL limits its wait for a lock with NOWAIT or WAIT.
func HasOwnLockTimeout(text string) bool {
	for token, rest := nextToken(text); token != ""; {
		previous := token
		token, rest = nextToken(rest)

		isNumber := token != "" && '0' <= token[0] && token[0] <= '9'
		if IsOneOf(token, "nowait") || IsOneOf(previous, "wait") && isNumber {
			return true
		}
	}
	return false
}

func IsOneOf(token string, words ...string) bool {
	for _, word := range words {
		if len(token) == len(word) && strings.EqualFold(token, word) {
			return true
		}
	}
	return false
}

// nextToken skips spaces and comments, and returns a word, a quoted text or another character. An empty token
// means the end if the rest is empty too, and otherwise a text that the dialects read differently.
func nextToken(text string) (token, rest string) {
	for {
		switch {
		case text == "" || strings.HasPrefix(text, "/*!"):
			return "", text
		case text[0] <= ' ':
			text = text[1:]
		case strings.HasPrefix(text, "--"):
			_, text, _ = strings.Cut(text, "\n")
		case strings.HasPrefix(text, "/*"):
			_, text, _ = strings.Cut(text, "*/")
		default:
			length := tokenLength(text)
			return text[:length], text[length:]
		}
	}
}

// tokenLength returns the length of the token at the start of the text, or 0 if its end is ambiguous.
func tokenLength(text string) int {
	if first := text[0]; first == '\'' || first == '"' || first == '`' {
		closing := strings.IndexByte(text[1:], first) + 1
		if closing == 0 || text[closing-1] == '\\' {
			return 0
		}
		return closing + 1
	}

	length := 0
	for length < len(text) && isWordByte(text[length]) {
		length++
	}
	return max(length, 1)
}

func isWordByte(b byte) bool {
	return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || '0' <= b && b <= '9' || b == '_' || b >= 0x80
}

// StatementStart returns the start of a statement for a log, up to its first string literal.
func StatementStart(statement string) string {
	start, _, _ := strings.Cut(statement, "'")
	return fmt.Sprintf("%.200s", start)
}

// These also match in string literals, whose end depends on the server's SQL mode.
var (
	sharedLockPattern = regexp.MustCompile(`(?i)\b(for|lock\s+in)\s+share\b`)
	subqueryPattern   = regexp.MustCompile(`(?i)\bselect\b`)
)

// IsLockingRead reports whether InnoDB would read the latest rows instead of the snapshot, although the
// transaction is read-only. It does so for a subquery of any statement that is not a SELECT.
func IsLockingRead(statement string) bool {
	if sharedLockPattern.MatchString(statement) {
		return true
	}

	// MariaDB's SET STATEMENT ... FOR SELECT is an ordinary query.
	first, rest := nextToken(statement)
	second, _ := nextToken(rest)
	return IsOneOf(first, "set", "do") && !IsOneOf(second, "statement") && subqueryPattern.MatchString(rest)
}

// Number returns the value of an integer in a result, or 0.
func Number(text string) int64 {
	value, _ := strconv.ParseInt(text, 10, 64)
	return value
}
