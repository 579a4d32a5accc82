// Package sqltext inspects the text of statements and results, without a database.
//
// It cannot see what a function, a procedure or a trigger does. participant-sdk/sql_corpus.json has the answers on
// which all SDKs agree.
package sqltext

import (
	"fmt"
	"strconv"
	"strings"
)

// IsRead reports whether the SQL consists of queries that neither write nor lock rows. In doubt, it returns false.
func (x Syntax) IsRead(text string) bool {
	previous := ";"
	for token := range x.tokens(text) {
		switch {
		case previous == ";" && token == "(":
			continue
		case previous == ";" && !IsOneOf(token, "select", "with", "show", ";"):
			return false
		case previous != "." && IsOneOf(token, "into", "update", "delete"):
			return false
		case IsOneOf(token, "share") && IsOneOf(previous, "for", "key", "in"):
			return false
		}
		previous = token
	}
	return true
}

// IsOneOf reports whether the token equals one of the words, in any case.
func IsOneOf(token string, words ...string) bool {
	for _, word := range words {
		if len(token) == len(word) && strings.EqualFold(token, word) {
			return true
		}
	}
	return false
}

// StatementStart returns the start of a statement for a log, up to its first string literal.
func StatementStart(statement string) string {
	start, _, _ := strings.Cut(statement, "'")
	return fmt.Sprintf("%.200s", start)
}

// Number returns the value of an integer in a result, or 0.
func Number(text string) int64 {
	value, _ := strconv.ParseInt(text, 10, 64)
	return value
}
