// The conformance program of the Go SDK. tests/clients/conformance/README.md specifies its behavior.
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"vow.invalid/vow"
)

var routes = map[string]vow.ServeOptions{
	"/serve":            {},
	"/serve/shared":     {Share: vow.ShareAlways},
	"/serve/unshared":   {Share: vow.ShareNever},
	"/serve/unused":     {AllowUnused: true},
	"/serve/required":   {Mode: vow.Required},
	"/serve/registered": {Mode: vow.Required, Registered: true},
	"/serve/mandatory":  {Mode: vow.Mandatory},
}

func main() {
	client := vow.Must(vow.NewClient(vow.Config{
		CoordinatorTimeout: milliseconds("BANK_COORDINATOR_TIMEOUT_MS"),
		RecoveryInterval:   milliseconds("BANK_RECOVERY_MS"),
		RecoveryAge:        milliseconds("BANK_RECOVERY_MS"),
		LeaseTTL:           milliseconds("BANK_LEASE_MS"),
		Tracer:             tracer{},
	}))

	b, err := openBank(context.Background(), client, os.Getenv("BANK_NAME"), os.Getenv("BANK_DATABASE"))
	if err != nil {
		log.Print("the bank has not started: ", err)
		handle("/run", func(context.Context, request) (object, error) { return nil, err })
	} else {
		for path, options := range routes {
			options.Trusted = func(r *http.Request) bool { return r.Header.Get("bank-untrusted") == "" }
			options.IsFailure = isErrorEnvelope
			http.Handle(path, client.Middleware(options)(http.HandlerFunc(b.serve)))
		}
		handle("/run", b.run)
		handle("/lock", b.lock)
		handle("/unlock", b.unlock)
		handle("/fenced", b.writeFenced)
		handle("/local", b.writeLocally)
		handle("/outside", b.writeOutside)
		handle("/start", b.start)
		handle("/signal", b.signal)
		handle("/wait", b.wait)
	}

	handle("/snapshot", (&reporter{client: client, readers: map[string]reader{}}).snapshot)

	go func() { log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("BANK_PORT"), nil)) }()

	terminated, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	<-terminated.Done()
	client.Close()
}

// init makes a data race fatal. It restarts the program, because the race detector has already read its
// options. Unlike main, it runs on the first thread, whose parent-death signal the restart keeps.
func init() {
	const option = "halt_on_error=1"
	if os.Getenv("GORACE") != option {
		os.Setenv("GORACE", option)
		log.Fatal(syscall.Exec(vow.Must(os.Executable()), os.Args, os.Environ()))
	}
}

// milliseconds returns 0, which selects an option's default, if the variable is unset.
func milliseconds(variable string) time.Duration {
	return vow.Must(time.ParseDuration(cmp.Or(os.Getenv(variable), "0") + "ms"))
}

type object = map[string]any

// request has the fields of all paths.
type request struct {
	Work                  work
	Attempts              int
	Calls                 string
	Registered            bool
	TimeoutMs             time.Duration `json:"timeout_ms"`
	WaitMs                time.Duration `json:"wait_ms"`
	Name, Key, ID, Signal string
	Token                 uint64 `json:"token,string"`
	SQL                   []string
	Plain                 bool
	Saga, Input, Body     json.RawMessage
	Readers               []readerRequest
	LimitMs               time.Duration `json:"limit_ms"`
	AllowUnknown          bool          `json:"allow_unknown"`
}

func handle(path string, fn func(context.Context, request) (object, error)) {
	http.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
		var in request
		var out object
		err := json.NewDecoder(r.Body).Decode(&in)
		if err == nil {
			out, err = fn(context.WithValue(r.Context(), traceKey{}, r.Header.Get("traceparent")), in)
		}

		if err != nil {
			known := &vow.Error{Outcome: vow.RolledBack}
			errors.As(err, &known)
			out = object{
				"outcome":   known.Outcome,
				"code":      known.Code,
				"remedy":    known.Remedy,
				"message":   err.Error(),
				"retryable": known.Retryable,
			}
		}
		json.NewEncoder(w).Encode(out)
	})
}

// tracer exports nothing, and only tracks the current trace.
type tracer struct{}

type traceKey struct{}

func (t tracer) Start(ctx context.Context, _, traceparent string) (context.Context, vow.EndSpan) {
	if traceparent == "" {
		traceparent = t.Traceparent(ctx)
	}
	trace := traceID(traceparent)
	if trace == "" {
		trace = randomHex(16)
	}

	child := "00-" + trace + "-" + randomHex(8) + "-01"
	return context.WithValue(ctx, traceKey{}, child), func(map[string]string, bool) {}
}

func (tracer) Traceparent(ctx context.Context) string {
	value, _ := ctx.Value(traceKey{}).(string)
	return value
}

func traceID(traceparent string) string {
	if parts := strings.Split(traceparent, "-"); len(parts) == 4 {
		return parts[1]
	}
	return ""
}

func randomHex(size int) string {
	data := make([]byte, size)
	rand.Read(data)
	return fmt.Sprintf("%x", data)
}
