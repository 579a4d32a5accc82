package sqltext

import (
	"regexp"
	"slices"
	"strings"
)

var (
	executableComment = regexp.MustCompile(`/\*[Mm]?!`)
	uncertainBoundary = regexp.MustCompile(`(?i)\\['"]|--\x7f|[0-9.](for|lock)\b`)
)

// IsAmbiguous reports whether MySQL may run a part of the text that the scanner skips. That depends on its version and
// its sql_mode.
func IsAmbiguous(text string) bool {
	if executableComment.MatchString(text) {
		return true
	}
	return uncertainBoundary.MatchString(text) && AnyOccurs([]string{"update", "delete", "share"}, []string{text})
}

// AnyOccurs reports whether the texts contain all words of one of the names, in any case. They include comments and
// literals, so that no way of quoting a name can hide it. A name without words always occurs.
func AnyOccurs(names, texts []string) bool {
	present := map[string]bool{}
	for _, text := range texts {
		for _, word := range wordsOf(text) {
			present[word] = true
		}
	}

	isMissing := func(word string) bool { return !present[word] }
	return slices.ContainsFunc(names, func(name string) bool { return !slices.ContainsFunc(wordsOf(name), isMissing) })
}

// wordsOf returns the longest runs of ASCII letters, digits, "_" and "$", in lowercase.
func wordsOf(text string) []string {
	words := strings.FieldsFunc(text, func(r rune) bool { return r >= 0x80 || r != '$' && !isWordByte(byte(r)) })
	for i, word := range words {
		words[i] = strings.ToLower(word)
	}
	return words
}

// SavepointAction is the effect of a statement on a savepoint.
type SavepointAction int

// The actions.
const (
	NoSavepoint SavepointAction = iota
	SetSavepoint
	ReleaseSavepoint
	RollBackToSavepoint
)

// Savepoint returns the statement's action on a savepoint, and a name that is the same for all of its spellings.
func (x Syntax) Savepoint(s Statement) (action SavepointAction, name string) {
	switch {
	case IsOneOf(s[0], "savepoint"):
		action = SetSavepoint
	case IsOneOf(s[0], "release"):
		action = ReleaseSavepoint
	case IsOneOf(s[0], "rollback") && s.has("to"):
		action = RollBackToSavepoint
	default:
		return NoSavepoint, ""
	}

	// Only PostgreSQL keeps the case of a quoted name.
	token := s[len(s)-1]
	name = strings.Trim(token, "\"`")
	if name == token || x != Postgres {
		name = strings.ToLower(name)
	}
	return action, name
}
