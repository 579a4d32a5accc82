package sqltext

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"
)

var syntaxes = map[string]Syntax{"postgres": Postgres, "mysql": MySQL, "sqlite": SQLite}

// corpusCase is an element of cases or large in sql_corpus.json, which describes the fields.
type corpusCase struct {
	Name               string
	Dialects           []string
	SQL                string
	Start, Repeat, End string
	Control            bool
	SessionLock        string `json:"session_lock"`
	Read               *bool
}

// forEachCase runs a subtest for each dialect of each case in a section of the corpus.
func forEachCase(t *testing.T, section string, test func(*testing.T, Syntax, corpusCase)) {
	file, err := os.ReadFile("../../../sql_corpus.json")
	if err != nil {
		t.Fatal(err)
	}

	var corpus map[string]json.RawMessage
	if err := json.Unmarshal(file, &corpus); err != nil {
		t.Fatal(err)
	}
	var cases []corpusCase
	if err := json.Unmarshal(corpus[section], &cases); err != nil || len(cases) == 0 {
		t.Fatalf("the corpus has no %s: %v", section, err)
	}

	for _, c := range cases {
		for _, dialect := range c.Dialects {
			t.Run(c.Name+" in "+dialect, func(t *testing.T) { test(t, syntaxes[dialect], c) })
		}
	}
}

// check scans the text as the SDK does before a statement, and compares the answers with those of the case.
func (c corpusCase) check(t *testing.T, syntax Syntax, text string) {
	statements := syntax.Split(text)
	Settings(statements, nil)

	if word := syntax.FindControl(statements); (word != "") != c.Control {
		t.Errorf("the transaction control in %.200q is %q", text, word)
	}
	if function := syntax.FindSessionLock(statements); function != c.SessionLock {
		t.Errorf("the session lock in %.200q is %q", text, function)
	}
	if isRead := syntax.IsRead(text); c.Read != nil && isRead != *c.Read {
		t.Errorf("IsRead(%.200q) is %v", text, isRead)
	}
}

func TestCorpus(t *testing.T) {
	forEachCase(t, "cases", func(t *testing.T, syntax Syntax, c corpusCase) { c.check(t, syntax, c.SQL) })
}

// One long text and many short ones have the same total length. A linear scan takes equally long for both, and a
// quadratic one 256 times longer for the first. The limit lies in between, and only a repeated excess counts, so
// neither the speed nor the load of the machine matters.
func TestScansTakeLinearTime(t *testing.T) {
	const copies, parts, maxRatio, attempts = 8192, 256, 8, 10

	forEachCase(t, "large", func(t *testing.T, syntax Syntax, c corpusCase) {
		measure := func(texts int) time.Duration {
			text := c.Start + strings.Repeat(c.Repeat, copies/texts) + c.End
			start := time.Now()
			for range texts {
				c.check(t, syntax, text)
			}
			return time.Since(start)
		}

		for range attempts {
			if measure(1) <= maxRatio*measure(parts) {
				return
			}
		}
		t.Error("the time grows faster than the length")
	})
}
