package integration

import (
	"context"
	"crypto/rand"
	"errors"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
)

const (
	schema = `CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL, reserved int NOT NULL DEFAULT 0);
		INSERT INTO account (id, balance) VALUES (1, 100), (2, 100)`
	withdraw = "UPDATE account SET balance = balance - 10 WHERE id = 1"
)

var background = context.Background()

func TestMain(m *testing.M) {
	if os.Getenv("VOW_TEST_POSTGRES") == "" {
		log.Fatal("these tests need servers; run them with `./dev test --clients --filter go_sdk`")
	}
	m.Run()
}

func uniqueName() string { return "db_" + strings.ToLower(rand.Text()) }

// newPostgres returns the URL of a new database with two accounts. Its user has only the documented privileges.
func newPostgres() string {
	address := newPostgresAsSuperuser()
	address.User = url.User(os.Getenv("VOW_TEST_POSTGRES_USER"))
	return address.String()
}

func newPostgresAsSuperuser() *url.URL {
	address := vow.Must(url.Parse(os.Getenv("VOW_TEST_POSTGRES")))
	exec := func(statement string) {
		conn := vow.Must(pgx.Connect(background, address.String()))
		defer conn.Close(background)
		vow.Must(conn.Exec(background, statement))
	}
	name := uniqueName()
	exec("CREATE DATABASE " + name)
	address.Path = name
	exec(schema)
	return address
}

// service is a client with its own database.
type service struct {
	*vow.Client
	db   *vowpgx.Pool
	name string
}

func newService(name string, config vow.Config) service {
	client := vow.Must(vow.NewClient(config))
	return service{client, wrap(client, name, newPostgres()), name}
}

// wrap returns an open database on a new pool.
func wrap(client *vow.Client, name, address string) *vowpgx.Pool {
	pool := vowpgx.Wrap(client, name, vow.Must(pgxpool.New(background, address)))
	if err := pool.Ready(background); err != nil {
		panic(err)
	}
	return pool
}

func (s service) Close() {
	s.Client.Close()
	s.db.Close()
}

// startService disables periodic recovery, which could hide a branch that the SDK has left behind.
func startService(t *testing.T, config vow.Config) service {
	config.RecoveryInterval, config.RecoveryAge = time.Minute, time.Minute
	s := newService(uniqueName(), config)
	t.Cleanup(func() { s.Close() })
	return s
}

func (s service) withdraw(ctx context.Context) error {
	_, err := s.db.Exec(ctx, withdraw)
	return err
}

// socket returns the socket of the transaction in ctx.
func (s service) socket(ctx context.Context) *net.TCPConn {
	return vow.Must(s.db.Acquire(ctx)).Conn().PgConn().Conn().(*net.TCPConn)
}

func (s service) query(statement string) (value int) {
	if err := s.db.Unwrap().QueryRow(background, statement).Scan(&value); err != nil {
		panic(err)
	}
	return value
}

func (s service) balance() int { return s.query("SELECT balance FROM account WHERE id = 1") }

func (s service) prepared() int {
	return s.query("SELECT count(*) FROM pg_prepared_xacts WHERE database = current_database()")
}

// expectBalance also checks that no transaction, prepared or not, still locks the account.
func (s service) expectBalance(t *testing.T, want int) {
	t.Helper()
	expect(t, "the balance", s.query("SELECT balance FROM account WHERE id = 1 FOR UPDATE NOWAIT"), want)
}

func expect[T comparable](t *testing.T, subject string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s is %v, want %v", subject, got, want)
	}
}

func expectError(t *testing.T, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("the error is %v, want %v", err, target)
	}
}

func expectCode(t *testing.T, err error, code string) *vow.Error {
	t.Helper()
	var e *vow.Error
	if !errors.As(err, &e) || e.Code != code {
		t.Fatalf("the error is %v, want %s", err, code)
	}
	return e
}

func waitUntil(t *testing.T, description string, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out waiting until " + description)
		}
	}
}

// lossyEndpoints returns a proxy to the coordinator that drops the responses to the selected requests.
func lossyEndpoints(t *testing.T, drop func(*http.Request) bool) []string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: os.Getenv("VOW_ENDPOINTS")})
	proxy.ModifyResponse = func(response *http.Response) error {
		if drop(response.Request) {
			return errors.New("dropped")
		}
		return nil
	}
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return []string{server.URL}
}

// hook is a tracer that receives "begin <span>" and "end <span>", and can thus act between two protocol
// steps.
type hook func(event string)

func (h hook) Start(ctx context.Context, name, _ string) (context.Context, vow.EndSpan) {
	h("begin " + name)
	return ctx, func(map[string]string, bool) { h("end " + name) }
}

func (hook) Traceparent(context.Context) string { return "" }

func on(event string, action func()) hook {
	return func(current string) {
		if current == event {
			action()
		}
	}
}
