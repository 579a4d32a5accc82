package main

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/mattn/go-sqlite3"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
	"vow.invalid/vow/vowsql"
)

type work struct {
	Tenant       string
	Locked       *lockedWork
	XA           []string
	TCC          *transfer
	Saga         *struct{ Saga, Input json.RawMessage }
	Signal       *request
	Call         *call
	Joined, Then *work
	Ignore, Fail bool
	Status       int
	Body         json.RawMessage
	Catch        bool
}

type lockedWork struct {
	Name  string
	Fence bool
	Work  work
}

type call struct {
	URL, Method            string
	Work                   json.RawMessage
	Expect                 []int
	Ignore, Outside, Seata bool
}

type transfer struct {
	Try     []string `json:"try"`
	Confirm []string `json:"confirm"`
	Cancel  []string `json:"cancel"`
}

// messageCall is the argument of the statements "-- publish" and "-- once".
type messageCall struct {
	Topic, Key, Payload string
	PayloadHex          string `json:"payload_hex"`
	Headers             map[string]string
	LockKey             bool `json:"lock_key"`
	Consumer, ID        string
	Ignore              bool
}

type stepInput struct {
	Execute, Compensate []string
	Refuse              bool
}

type sagaElement struct {
	Name, Call, Bug      string
	Input                json.RawMessage
	Record, Wait, Refuse bool
	TimeoutMs            time.Duration `json:"timeout_ms"`
}

type bank struct {
	client   *vow.Client
	resource *vow.Resource
	exec     func(ctx context.Context, statement string) error
	transfer *vow.Action[transfer]
	locks    sync.Map // *vow.Lock by name
}

var services = &http.Client{Transport: &vow.Transport{
	Hosts:         []string{"127.0.0.1"},
	SharedHosts:   []string{"127.0.0.2"},
	SeataHosts:    []string{"127.0.0.3"},
	SeparateHosts: []string{"127.0.0.4"},
}}

func openBank(ctx context.Context, client *vow.Client, name, address string) (b *bank, err error) {
	b = &bank{client: client}
	if err = b.connect(ctx, name, vow.Must(url.Parse(address))); err != nil {
		return nil, err
	}

	if os.Getenv("BANK_XA_ONLY") != "" {
		return b, nil
	}

	b.transfer, err = vow.RegisterTCC(ctx, b.resource, "transfer", vow.TCC[transfer]{
		Try:     func(ctx context.Context, t *transfer) error { return b.execAll(ctx, t.Try) },
		Confirm: func(ctx context.Context, t transfer) error { return b.execAll(ctx, t.Confirm) },
		Cancel:  func(ctx context.Context, t transfer) error { return b.execAll(ctx, t.Cancel) },
	})

	step := vow.Step[stepInput, []string]{
		Execute: b.apply,
		Compensate: func(ctx context.Context, _ stepInput, output []string) error {
			return b.execAll(ctx, output)
		},
	}
	stepErr := vow.RegisterStep(ctx, b.resource, "apply", step)
	sagaErr := vow.RegisterSaga(client, name, runSaga)
	return b, errors.Join(err, stepErr, sagaErr)
}

// driverOf returns the arguments of sql.Open. For PostgreSQL, the driver is empty and selects vowpgx, unless
// BANK_DRIVER names one.
func driverOf(address *url.URL) (driver, dsn string) {
	switch address.Scheme {
	case "mysql":
		return "mysql", fmt.Sprintf("%s@tcp(%s)%s", address.User, address.Host, address.Path)
	case "postgresql":
		return os.Getenv("BANK_DRIVER"), address.String()
	}
	return "sqlite3", address.Path
}

func (b *bank) connect(ctx context.Context, name string, address *url.URL) error {
	options := vow.DBOptions{Retention: milliseconds("BANK_RETENTION_MS")}
	if control := os.Getenv("BANK_CONTROL_DATABASE"); control != "" {
		_, options.PhaseTwoDSN = driverOf(vow.Must(url.Parse(control)))
	}

	driver, dsn := driverOf(address)
	if driver == "" {
		pool := vowpgx.WrapWith(b.client, name, newPool(ctx, dsn), options)
		b.resource, b.exec = pool.Resource, withoutResult(pool.Exec)
	} else {
		connector := vowsql.ConnectorWith(b.client, name, vow.Must(vowsql.FromDSN(driver, dsn)), options)
		b.resource, b.exec = connector.Resource, withoutResult(sql.OpenDB(connector).ExecContext)
	}
	return b.resource.Ready(ctx)
}

// newPool returns a pool with the settings that the guide recommends for failovers.
func newPool(ctx context.Context, address string) *pgxpool.Pool {
	config := vow.Must(pgxpool.ParseConfig(address))
	config.MaxConns = 16
	config.ConnConfig.ConnectTimeout = 5 * time.Second
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
	config.PrepareConn = selectTenant
	return vow.Must(pgxpool.NewWithConfig(ctx, config))
}

type tenantKey struct{}

func selectTenant(ctx context.Context, conn *pgx.Conn) (isUsable bool, err error) {
	if tenant, ok := ctx.Value(tenantKey{}).(string); ok {
		_, err = conn.Exec(ctx, "SET application_name = "+tenant)
	}
	return true, err
}

func withoutResult[R any](exec func(context.Context, string, ...any) (R, error)) func(context.Context, string) error {
	return func(ctx context.Context, statement string) error {
		_, err := exec(ctx, statement)
		return err
	}
}

func (b *bank) execAll(ctx context.Context, statements []string) error {
	trace := traceID(tracer{}.Traceparent(ctx))
	message := "{message}"

	for _, statement := range statements {
		statement = strings.NewReplacer("{trace}", trace, "{message}", message).Replace(statement)
		ignore := strings.HasPrefix(statement, "-- ignore")

		var err error
		if call, ok := parseMessageCall(statement, "-- publish "); ok {
			payload := append([]byte(call.Payload), vow.Must(hex.DecodeString(call.PayloadHex))...)
			options := vow.PublishOptions{LockKey: call.LockKey}
			message, err = b.resource.PublishWith(ctx, call.Topic, call.Key, payload, call.Headers, options)
			ignore = call.Ignore
		} else if call, ok := parseMessageCall(statement, "-- once "); ok {
			var first bool
			if first, err = b.resource.Once(ctx, call.Consumer, call.ID); err == nil && !first {
				return nil
			}
			ignore = call.Ignore
		} else {
			err = b.exec(ctx, statement)
		}

		if err != nil && !ignore {
			return err
		}
	}
	return nil
}

func parseMessageCall(statement, prefix string) (call messageCall, ok bool) {
	argument, ok := strings.CutPrefix(statement, prefix)
	if ok {
		if err := json.Unmarshal([]byte(argument), &call); err != nil {
			panic(err)
		}
	}
	return call, ok
}

func (b *bank) apply(ctx context.Context, input stepInput) ([]string, error) {
	if err := b.execAll(ctx, input.Execute); err != nil {
		return nil, err
	}
	if input.Refuse {
		return nil, vow.Refuse("the account is closed")
	}
	return input.Compensate, nil
}

func runSaga(saga *vow.Saga, elements []sagaElement) (_ []json.RawMessage, err error) {
	outputs := make([]json.RawMessage, len(elements))
	for i, e := range elements {
		switch {
		case e.Record:
			random := func(context.Context) (any, error) { return randomHex(8), nil }
			err = saga.Record(e.Name, random, &outputs[i])
		case e.Wait:
			options := vow.WaitOptions{Timeout: e.TimeoutMs * time.Millisecond}
			if options.Timeout > 0 {
				options.Default = object{"is late": true}
			}
			err = saga.WaitFor(e.Name, options, &outputs[i])
		default:
			err = saga.Step(e.Name, vow.StepOptions{Call: e.Call, Input: e.Input}, &outputs[i])
		}
		if err != nil {
			return nil, err
		}

		if _, err := os.Stat(e.Bug); err == nil {
			panic("no discount")
		}
		if e.Refuse {
			return nil, errors.New("not approved")
		}
	}
	return outputs, nil
}

func (b *bank) perform(ctx context.Context, w work) error {
	if w.Tenant != "" {
		ctx = context.WithValue(ctx, tenantKey{}, w.Tenant)
	}

	if w.Locked != nil {
		if err := b.performLocked(ctx, w.Locked); err != nil {
			return err
		}
	}

	if err := b.execAll(ctx, w.XA); err != nil && !w.Ignore {
		return err
	}

	if w.TCC != nil {
		if err := b.transfer.Try(ctx, w.TCC); err != nil {
			return err
		}
	}

	if w.Saga != nil {
		if _, err := b.client.StartSaga(ctx, w.Saga.Saga, w.Saga.Input, vow.SagaOptions{}); err != nil {
			return err
		}
	}

	if w.Signal != nil {
		_, _ = b.signal(ctx, *w.Signal)
	}

	if w.Call != nil {
		if err := w.Call.send(ctx); err != nil && !w.Call.Ignore {
			return err
		}
	}

	if w.Joined != nil {
		_ = b.client.Run(ctx, "joined", func(ctx context.Context) error { return b.perform(ctx, *w.Joined) })
	}

	if w.Then != nil {
		if err := b.perform(ctx, *w.Then); err != nil {
			return err
		}
	}

	if w.Fail {
		return errors.New("the work failed as requested")
	}
	return nil
}

func (b *bank) performLocked(ctx context.Context, locked *lockedWork) error {
	lock, err := b.client.Lock(ctx, locked.Name, vow.LockOptions{})
	if err != nil {
		return err
	}
	defer lock.Unlock()

	if locked.Fence {
		if err := b.resource.Fence(ctx, lock); err != nil {
			return err
		}
	}
	return b.perform(ctx, locked.Work)
}

func (c *call) send(ctx context.Context) error {
	if c.Outside {
		ctx = vow.WithoutTransaction(ctx)
	}
	if c.Seata {
		ctx = vow.Seata(ctx)
	}
	ctx = vow.Expect(ctx, c.Expect...)

	request := vow.Must(http.NewRequestWithContext(ctx, cmp.Or(c.Method, "POST"), c.URL, bytes.NewReader(c.Work)))
	response, err := services.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if slices.Contains(c.Expect, response.StatusCode) {
		return nil
	}
	return vow.CheckResponse(response)
}

func (b *bank) serve(w http.ResponseWriter, r *http.Request) {
	var in work
	err := json.NewDecoder(r.Body).Decode(&in)
	if err == nil {
		err = b.perform(r.Context(), in)
	}

	if err != nil && !in.Catch {
		vow.WriteError(w, r, err)
		return
	}

	if in.Status/100 == 3 {
		w.Header().Set("Location", "/serve")
	}
	w.WriteHeader(cmp.Or(in.Status, http.StatusOK))
	w.Write(in.Body)
}

func isErrorEnvelope(_ int, _ http.Header, body []byte) bool {
	var envelope struct{ Code int }
	return json.Unmarshal(body, &envelope) == nil && envelope.Code == http.StatusInternalServerError
}

var callModes = map[string]vow.CallMode{"shared": vow.SharedCalls, "separate": vow.SeparateCalls}

func (b *bank) run(ctx context.Context, r request) (object, error) {
	timeout := r.TimeoutMs * time.Millisecond
	options := vow.RunOptions{Timeout: timeout, OutcomeTimeout: timeout, MaxAttempts: r.Attempts, Registered: r.Registered}
	options.Calls = callModes[r.Calls]

	var xid string
	attempt := ctx
	err := b.client.RunWith(ctx, "transfer", options, func(ctx context.Context) error {
		xid, attempt = vow.XID(ctx), ctx
		return b.perform(ctx, r.Work)
	})
	return object{"outcome": vow.Committed, "xid": xid, "visible": vow.Visible(attempt)}, err
}

func (b *bank) lock(ctx context.Context, r request) (object, error) {
	lock, err := b.client.Lock(ctx, r.Name, vow.LockOptions{Wait: r.WaitMs * time.Millisecond})
	if err != nil {
		return nil, err
	}
	b.locks.Store(r.Name, lock)
	return object{"token": fmt.Sprint(lock.Token())}, nil
}

func (b *bank) heldLock(name string) *vow.Lock {
	lock, _ := b.locks.Load(name)
	return lock.(*vow.Lock)
}

func (b *bank) unlock(_ context.Context, r request) (object, error) {
	b.heldLock(r.Name).Unlock()
	return object{}, nil
}

func (b *bank) writeFenced(ctx context.Context, r request) (object, error) {
	return object{"outcome": vow.Committed}, b.resource.Local(ctx, func(ctx context.Context) (err error) {
		if r.Token != 0 {
			err = b.resource.FenceToken(ctx, r.Name, r.Token)
		} else {
			err = b.resource.Fence(ctx, b.heldLock(r.Name))
		}
		if err != nil {
			return err
		}
		return b.execAll(ctx, r.SQL)
	})
}

var plainPool = sync.OnceValue(func() *pgxpool.Pool { return newPool(context.Background(), os.Getenv("BANK_DATABASE")) })

func writeWithoutSDK(ctx context.Context, statements []string) error {
	return pgx.BeginFunc(ctx, plainPool(), func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, strings.Join(statements, ";"))
		return err
	})
}

func (b *bank) writeLocally(ctx context.Context, r request) (object, error) {
	if r.Plain {
		return object{"outcome": vow.Committed}, writeWithoutSDK(ctx, r.SQL)
	}

	err := b.resource.Local(ctx, func(ctx context.Context) error { return b.execAll(ctx, r.SQL) })
	return object{"outcome": vow.Committed}, err
}

func (b *bank) writeOutside(ctx context.Context, r request) (object, error) {
	return object{"outcome": vow.Committed}, b.execAll(ctx, r.SQL)
}

func (b *bank) start(ctx context.Context, r request) (object, error) {
	status, err := b.client.StartSaga(ctx, r.Saga, r.Input, vow.SagaOptions{Key: r.Key})
	return object{"id": status.ID}, err
}

func (b *bank) signal(ctx context.Context, r request) (object, error) {
	result, err := b.client.SignalSaga(ctx, r.ID, r.Signal, r.Body)
	return object{"result": result}, err
}

func (b *bank) wait(ctx context.Context, r request) (object, error) {
	ctx, cancel := context.WithTimeout(ctx, r.TimeoutMs*time.Millisecond)
	defer cancel()
	status, err := b.client.WaitForSaga(ctx, r.ID)
	if err == context.DeadlineExceeded {
		err = nil // the saga is still running
	}
	return object{"state": status.State, "result": status.Result}, err
}
