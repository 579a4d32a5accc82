package sqltext

import (
	"regexp"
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

var (
	dollarQuotePattern = regexp.MustCompile(`^\$([\pL_][\pL\d_]*)?\$`)
	escapedTextPattern = regexp.MustCompile(`(?s)^(?:'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")`)
)

// Split returns the statements of the SQL, as the database reads them with its default settings.
func Split(text string, isMySQL bool) (statements []Statement) {
	var current Statement
	for text != "" {
		var token string
		token, text = nextToken(text)

		switch {
		case token == "" && text != "":
			hasEscapes := isMySQL || len(current) > 0 && IsOneOf(current[len(current)-1], "e")
			token, text = cutAmbiguous(text, hasEscapes)
		case token == "$" && !isMySQL:
			token, text = cutDollarQuote(token, text)
		case token == "#" && isMySQL:
			_, text, _ = strings.Cut(text, "\n")
			token = ""
		}

		if token != ";" && token != "" {
			current = append(current, token)
		}
		if current != nil && (token == ";" || text == "") {
			statements = append(statements, current)
			current = nil
		}
	}
	return statements
}

// cutAmbiguous returns the token at which nextToken has stopped.
func cutAmbiguous(text string, hasEscapes bool) (token, rest string) {
	length := strings.IndexByte(text[1:], text[0]) + 2
	switch {
	case text[0] == '/':
		length = 1 // MySQL executes this comment
	case hasEscapes:
		length = max(len(escapedTextPattern.FindString(text)), 1)
	}
	return text[:length], text[length:]
}

// cutDollarQuote extends a dollar sign to the literal that it opens, if there is one.
func cutDollarQuote(dollar, text string) (token, rest string) {
	const maxTagBytes = 64
	tag := dollarQuotePattern.FindString(dollar + text[:min(len(text), maxTagBytes)])
	if tag == "" {
		return dollar, text
	}

	body, rest, isClosed := strings.Cut(text[len(tag)-1:], tag)
	if !isClosed {
		return dollar, text // part of a name
	}
	return tag + body + tag, rest
}

// FindControl returns the first word of a statement that begins or ends a transaction, or "".
func FindControl(statements []Statement) string {
	isInRoutine := false // its body may have statements that start with BEGIN and END

	for _, s := range statements {
		first, second := s[0], s.token(1)
		isBlock := isInRoutine || IsOneOf(second, "not", "if", "case", "loop", "while", "repeat", "for")

		switch {
		case IsOneOf(first, "commit", "abort"),
			IsOneOf(first, "rollback") && !s.has("to"),
			IsOneOf(first, "start", "prepare") && IsOneOf(second, "transaction"),
			IsOneOf(first, "begin", "end") && !isBlock:
			return strings.ToUpper(first)
		}
		isInRoutine = isInRoutine || IsOneOf(first, "create", "begin") && s.has("begin")
	}
	return ""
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
