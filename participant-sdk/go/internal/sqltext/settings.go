package sqltext

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// specialSettings has the names of the settings for which SET has a syntax of its own.
var specialSettings = map[string]string{
	"role":    "role",
	"time":    "timezone",
	"schema":  "search_path",
	"names":   "client_encoding",
	"session": "session_authorization",
}

// Setting is a change of one of PostgreSQL's settings.
type Setting struct {
	Name    string
	IsLocal bool // it lasts until the end of the transaction
}

// Settings returns the changes that PostgreSQL's statements make, in order. args has the values of the parameters. It
// omits a name that the server computes.
func Settings(statements []Statement, args []any) (changes []Setting) {
	for _, s := range statements {
		if IsOneOf(s[0], "set") && IsOneOf(s.token(1), "local", "session") {
			changes = append(changes, Setting{s[2:].settingName(), IsOneOf(s[1], "local")})
		} else if IsOneOf(s[0], "set") {
			changes = append(changes, Setting{s[1:].settingName(), false})
		}

		if s.has("set_config") {
			changes = append(changes, s.configChanges(args)...)
		}
	}

	// The modes of a transaction cannot be set back.
	return slices.DeleteFunc(changes, func(s Setting) bool { return s.Name == "" || strings.HasPrefix(s.Name, "transaction_") })
}

// settingName returns the name in the tokens after SET and its scope, or "".
func (s Statement) settingName() string {
	end := slices.IndexFunc(s, func(token string) bool { return IsOneOf(token, "=", "to") })
	if end < 0 {
		return specialSettings[strings.ToLower(s.token(0))]
	}
	return strings.ToLower(strings.ReplaceAll(strings.Join(s[:end], ""), `"`, ""))
}

// configChanges returns the changes by the calls of set_config. A name may be "".
func (s Statement) configChanges(args []any) (changes []Setting) {
	// Each open bracket has its position, followed by those of its own commas.
	var open [][]int

	for i, token := range s {
		last := len(open) - 1
		switch {
		case token == "(" || token == "[":
			open = append(open, []int{i})
		case last >= 0 && token == ",":
			open[last] = append(open[last], i)
		case last >= 0 && (token == ")" || token == "]"):
			at := open[last]
			open = open[:last]

			if len(at) == 3 && at[0] > 0 && IsOneOf(s[at[0]-1], "set_config") {
				name := s[at[0]+1 : at[1]].constant(args)
				isLocal := s[at[2]+1 : i].constant(args)
				changes = append(changes, Setting{strings.ToLower(name), IsOneOf(isLocal, "true", "t", "on")})
			}
		}
	}
	return changes
}

// constant returns the text of a literal or a parameter, which may have a cast, and "" for any other expression.
func (s Statement) constant(args []any) string {
	if cast := len(s) - 3; cast > 0 && s[cast] == ":" {
		s = s[:cast]
	}

	position := int(Number(s.token(1)))
	switch {
	case len(s) == 1 && (s[0][0] == '\'' || IsOneOf(s[0], "true")):
		return strings.Trim(s[0], "'")
	case len(s) == 2 && s[0] == "$" && 0 < position && position <= len(args):
		if value := reflect.ValueOf(args[position-1]); value.Kind() == reflect.String || value.Kind() == reflect.Bool {
			return fmt.Sprint(value)
		}
	}
	return ""
}
