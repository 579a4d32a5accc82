package vow

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// vector is an object of vectors.json.
type vector map[string]json.RawMessage

func (v vector) text(key string) string {
	var text string
	if json.Unmarshal(v[key], &text) != nil {
		return string(v[key])
	}
	return text
}

func (v vector) uint(key string) uint64 { return Must(strconv.ParseUint(v.text(key), 10, 64)) }

func (v vector) id(nonce uint64) wire.BranchID {
	return wire.BranchID{XID: v.text("xid"), Preparation: wire.Preparation{Branch: v.text("branch"), Nonce: nonce}}
}

func decode[T any](data []byte) (value T) {
	return Must(value, json.Unmarshal(data, &value))
}

func load[T any](t *testing.T, section string) []T {
	list := decode[[]T](decode[vector](Must(os.ReadFile("../vectors.json")))[section])
	if len(list) == 0 {
		t.Fatalf("%s has no vectors", section)
	}
	return list
}

func equal(t *testing.T, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("\n got %v\nwant %v", got, want)
	}
}

func TestLabelsAreSortedAndChecked(t *testing.T) {
	labels, many := map[string]string{"z": "a=b", "order.id": "", "order": "4711"}, map[string]string{}
	for i := range 15 {
		many[strconv.Itoa(i)] = ""
	}
	equal(t, Must(wire.FormatLabels(labels)), "[order=4711 order.id= z=a=b]")
	equal(t, len(Must(wire.FormatLabels(many))), 15)
	many["last"] = ""
	for _, invalid := range []map[string]string{many, {"": "a"}, {"a=b": "c"}, {"a": "\n"},
		{"a": strings.Repeat("b", 127)}} {
		_, err := wire.FormatLabels(invalid)
		equal(t, strings.Contains(fmt.Sprint(err), "VOW-5004"), true)
	}
}

func TestXIDs(t *testing.T) {
	for _, v := range load[vector](t, "xids") {
		want := wire.XID{Cluster: v.uint("cluster_id"), Term: v.uint("term"), BeginMs: v.uint("begin_ms"),
			TimeoutS: v.uint("timeout_s"), Epoch: v.uint("epoch"), Session: v.uint("session"), Sequence: v.uint("sequence")}
		equal(t, want, v.text("xid"))
		x, ok := wire.ParseXID(v.text("xid"))
		equal(t, ok && x == want, true)
		equal(t, x.DeadlineMs(), v.text("deadline_ms"))
		equal(t, x.Registered(), v.text("registered"))
	}
}

func TestNames(t *testing.T) {
	for _, v := range load[vector](t, "call_paths") {
		equal(t, wire.CallPath(v.uint("path"), uint32(v.uint("index"))), v.text("call_path"))
	}
	for _, v := range load[vector](t, "branch_names") {
		equal(t, wire.BranchName(v.uint("path"), v.text("resource")), v.text("branch"))
	}
	for _, v := range load[vector](t, "barrier_names") {
		equal(t, wire.BarrierName(v.uint("path"), v.text("resource"), uint32(v.uint("index"))), v.text("branch"))
	}
	for _, v := range load[vector](t, "prepared_names") {
		want := v.id(v.uint("nonce"))
		equal(t, want, v.text("name"))
		id, ok := wire.ParsePreparedName(v.text("name"))
		equal(t, ok && id == want, true)
		equal(t, id.IsBarrier(), v.text("barrier"))
	}
	for _, v := range load[vector](t, "markers") {
		b := dialect.Branch{BranchID: v.id(1), Resource: v.text("resource")}
		equal(t, b.MarkerKey(), v.text("key"))
	}
	for _, v := range load[vector](t, "mysql_branches") {
		equal(t, dialect.XAID(v.id(v.uint("nonce"))), v.text("xa"))
	}
}

func TestHeadersAndEndpoints(t *testing.T) {
	for _, v := range load[vector](t, "contexts") {
		xid, path, ok := wire.ParseContext(v.text("header"))
		equal(t, []any{xid, path, ok}, []any{v.text("xid"), v.text("path"), true})
		equal(t, wire.FormatContext(xid, path) == v.text("header"), v.text("canonical"))
	}
	for _, v := range load[vector](t, "branch_lists") {
		var want []wire.Preparation
		for _, b := range decode[[]vector](v["branches"]) {
			want = append(want, wire.Preparation{Branch: b.text("branch"), Nonce: b.uint("nonce")})
		}
		list, ok := wire.ParseBranches(v.text("header"))
		equal(t, ok && slices.Equal(list, want), true)
		equal(t, wire.FormatBranches(want), v.text("header"))
	}
	for _, v := range load[vector](t, "endpoints") {
		addresses, err := session.ParseEndpoints(v.text("text"))
		equal(t, addresses, decode[[]string](v["http"]))
		equal(t, err != nil, len(addresses) == 0)
	}
}

func TestInvalidInput(t *testing.T) {
	for section, accepts := range map[string]func(string) bool{
		"invalid_xids":           func(s string) bool { _, ok := wire.ParseXID(s); return ok },
		"invalid_prepared_names": func(s string) bool { _, ok := wire.ParsePreparedName(s); return ok },
		"invalid_contexts":       func(s string) bool { _, _, ok := wire.ParseContext(s); return ok },
		"invalid_branch_lists":   func(s string) bool { _, ok := wire.ParseBranches(s); return ok },
		"invalid_endpoints":      func(s string) bool { _, err := session.ParseEndpoints(s); return err == nil },
	} {
		for _, text := range load[string](t, section) {
			if accepts(text) {
				t.Errorf("%s: %q is accepted", section, text)
			}
		}
	}
}

func TestSagaSteps(t *testing.T) {
	steps := []stepJSON{
		{Name: "hotel", StepOptions: StepOptions{Call: "hotels/book"}},
		{Name: "quote", StepOptions: StepOptions{Call: "hotels/quote", Compensate: "none", Input: struct {
			Nights int    `json:"nights"`
			City   string `json:"city"`
		}{2, `Zürich <"old">`}}},
		{Name: "pay", StepOptions: StepOptions{Call: "payments/charge", Pivot: true,
			Retry: &Retry{3, Duration(20 * time.Millisecond), Duration(2 * time.Second)}}},
		{Name: "ship", StepOptions: StepOptions{Compensate: "none", HTTP: &HTTPCall{Service: "shipping",
			Path: "/parcels", Query: map[string]string{"b": "2", "a": "1"}, Body: wire.Object{"kg": 3}}}},
		{Name: "now", Value: json.RawMessage("17")},
		{Name: "now", Value: json.RawMessage("null")},
		{Name: "nap", Sleep: Duration(1500 * time.Millisecond)},
		{Name: "nap", Sleep: Duration(0)},
		{Name: "nap", Sleep: until(time.UnixMilli(1893553445005).Add(time.Nanosecond))},
		{Name: "paid", WaitFor: &waitJSON{Signal: "paid"}},
		{Name: "paid", WaitFor: &waitJSON{"paid", Duration(time.Minute), false}},
	}
	for i, v := range load[vector](t, "saga_steps") {
		equal(t, string(Must(wire.Marshal(steps[i]))), v.text("json"))
	}
}

// inGo replaces the identifiers of the C++ SDK in a text.
var inGo = strings.NewReplacer(
	"client::wait_for_outcome()", "Client.WaitForOutcome",
	"options::ignored_findings", "DBOptions.IgnoredFindings",
	"options::max_connections", "DBOptions.MaxConns",
	"options::allow_non_durable", "DBOptions.AllowNonDurable",
).Replace

func TestVerdicts(t *testing.T) {
	for _, v := range load[vector](t, "verdicts") {
		outcome := Outcome(v.text("outcome"))
		e := wire.Verdict{Verdict: v.text("verdict"), Reason: v.text("reason")}.AsError("order", outcome)
		equal(t, []any{e.Code, e.Retryable, e.Remedy},
			[]any{v.text("code"), v.text("retryable"), inGo(v.text("remedy"))})
		equal(t, errors.Is(e, ErrRolledBack), outcome == RolledBack)
		equal(t, errors.Is(e, ErrOutcomeUnknown), outcome == Unknown)
	}
}

func TestDatabaseErrors(t *testing.T) {
	check := func(err error, v vector) {
		t.Helper()
		var got Error
		if err != nil {
			got = *errs.As[*Error](err)
		}
		equal(t, []any{got.Code, got.Message, got.Remedy},
			[]any{v.text("code"), v.text("message"), inGo(v.text("remedy"))})
	}
	for _, v := range load[vector](t, "postgres_settings") {
		s := decode[map[string]string](v["settings"])
		row := []string{s["server_version_num"], s["max_prepared_transactions"], s["fsync"], s["full_page_writes"],
			s["in_recovery"], s["default_transaction_read_only"], s["can_list_prepared"], s["max_connections"]}
		xaError, err := dialect.CheckPostgres(row, false)

		// The database opens if and only if it would with prepared transactions.
		row[1], row[6] = "100", "t"
		_, otherErr := dialect.CheckPostgres(row, false)
		equal(t, err == nil, otherErr == nil)

		if xaError != nil {
			err = xaError
		}
		check(err, v)
	}
	for _, v := range load[vector](t, "mysql_settings") {
		check(dialect.CheckMySQL(v.text("database"), decode[map[string]string](v["settings"]), nil, nil), v)
	}
	for _, v := range load[vector](t, "mysql_errors") {
		for _, n := range decode[[]int](v["numbers"]) {
			number := dialect.MySQLNumber(fmt.Errorf("Error %d (HY000): text", n))
			e := dialect.MySQLTemplate(number).With("a statement", "text")
			equal(t, []any{e.Code, e.Retryable, e.Message, e.Remedy}, []any{v.text("code"), v.text("retryable"),
				"a statement failed: " + v.text("cause") + " (text)", inGo(v.text("remedy"))})
		}
	}
}

func TestSeveralClustersAreRejected(t *testing.T) {
	if _, err := session.ParseEndpoints("a=a0,a1;b=b0"); !strings.Contains(fmt.Sprint(err), "this SDK supports only one") {
		t.Errorf("the error is %v", err)
	}
}

func TestMessages(t *testing.T) {
	check := func(v vector) error {
		return wire.CheckMessage(v.text("topic"), v.text("key"), nil, decode[map[string]string](v["headers"]))
	}
	for _, v := range load[vector](t, "messages") {
		equal(t, check(v), nil)
	}
	for _, v := range load[vector](t, "invalid_messages") {
		err := fmt.Sprint(check(v))
		if !strings.HasPrefix(err, "VOW-5004: invalid message: the "+v.text("fault")) {
			t.Errorf("the error for %s is %s", v, err)
		}
	}

	// JSON cannot express invalid UTF-8.
	equal(t, wire.CheckMessage("t", "\xff", nil, nil) != nil, true)
	equal(t, wire.CheckMessage("t", "k", nil, map[string]string{"a": "\xff"}) != nil, true)
	equal(t, wire.EncodeHeaders(map[string]string{"A": "é😀\""}, "malformed"), `{"a":"\u00e9\ud83d\ude00\""}`)
}
