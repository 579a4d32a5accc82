package sqltext

import (
	"iter"
	"strings"
)

// Syntax is the way in which a database with default settings reads comments, literals and quoted names.
type Syntax int

// The syntaxes. MySQL is also that of MariaDB.
const (
	Postgres Syntax = iota
	MySQL
	SQLite
)

// tokens yields each word, literal, quoted name and other character of the SQL, and skips spaces and comments. A
// literal or a comment that is not terminated extends to the end. The time is linear in the length of the text.
func (x Syntax) tokens(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		// MySQL executes the content of /*! ... */, so only the delimiters of such a comment are skipped.
		isInExecutableComment := false

		for rest := text; rest != ""; {
			switch {
			case rest[0] <= ' ':
				rest = rest[1:]
			case x == MySQL && (strings.HasPrefix(rest, "/*!") || strings.HasPrefix(rest, "/*M!")):
				_, rest, _ = strings.Cut(rest, "!")
				rest = strings.TrimLeft(rest, "0123456789") // the oldest version that executes it
				isInExecutableComment = true
			case isInExecutableComment && strings.HasPrefix(rest, "*/"):
				rest = rest[2:]
				isInExecutableComment = false
			case strings.HasPrefix(rest, "/*"):
				rest = x.skipBlockComment(rest)
			case x.startsLineComment(rest):
				rest = x.skipLine(rest)
			default:
				length := x.tokenLength(rest)
				if !yield(rest[:length]) {
					return
				}
				rest = rest[length:]
			}
		}
	}
}

// skipBlockComment returns the text after the comment at its start. Only PostgreSQL nests comments.
func (x Syntax) skipBlockComment(text string) string {
	depth := 1
	for i := 2; i+1 < len(text); i++ {
		switch pair := text[i : i+2]; {
		case pair == "*/" && depth == 1:
			return text[i+2:]
		case pair == "*/":
			depth--
			i++
		case pair == "/*" && x == Postgres:
			depth++
			i++
		}
	}
	return ""
}

func (x Syntax) startsLineComment(text string) bool {
	rest, hasDashes := strings.CutPrefix(text, "--")
	if x != MySQL {
		return hasDashes
	}

	// MySQL requires a space after the dashes, so that 1--1 is a subtraction.
	return text[0] == '#' || hasDashes && (rest == "" || rest[0] <= ' ')
}

func (x Syntax) skipLine(text string) string {
	terminators := "\n"
	if x == Postgres {
		terminators = "\r\n"
	}

	if end := strings.IndexAny(text, terminators); end >= 0 {
		return text[end:]
	}
	return ""
}

// tokenLength returns the length of the token at the start of the text, which is at least 1.
func (x Syntax) tokenLength(text string) int {
	switch first := text[0]; {
	case first == '\'' || first == '"':
		return quotedLength(text, first, x == MySQL)
	case first == '`' && x != Postgres:
		return quotedLength(text, first, false)
	case first == '[' && x == SQLite:
		return quotedLength(text, ']', false)
	case x == Postgres && (strings.HasPrefix(text, "e'") || strings.HasPrefix(text, "E'")):
		return 1 + quotedLength(text[1:], '\'', true)
	case x == Postgres && first == '$':
		return dollarQuoteLength(text)
	case !isWordByte(first):
		return 1
	}

	length := 1
	for length < len(text) && (isWordByte(text[length]) || text[length] == '$') {
		length++
	}
	return length
}

// quotedLength returns the length of the literal or name at the start of the text, including its quotes.
func quotedLength(text string, closing byte, hasBackslashEscapes bool) int {
	for i := 1; i < len(text); i++ {
		switch {
		case text[i] == '\\' && hasBackslashEscapes:
			i++
		case text[i] == closing && i+1 < len(text) && text[i+1] == closing:
			i++ // a doubled quote stands for itself
		case text[i] == closing:
			return i + 1
		}
	}
	return len(text)
}

// dollarQuoteLength returns the length of a literal such as $tag$...$tag$, or 1 for the sign of a parameter.
func dollarQuoteLength(text string) int {
	end := 1
	for end < len(text) && isWordByte(text[end]) {
		end++
	}
	if end == len(text) || text[end] != '$' || isDigit(text[1]) {
		return 1
	}

	delimiter := text[:end+1]
	_, rest, _ := strings.Cut(text[len(delimiter):], delimiter)
	return len(text) - len(rest)
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

func isWordByte(b byte) bool {
	return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || isDigit(b) || b == '_' || b >= 0x80
}
