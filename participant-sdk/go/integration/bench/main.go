// The benchmark of the Go SDK: transfers between two PostgreSQL databases. bench/sdks/compare.py runs it.
//
// The modes vow and bare compare a transaction with a bare loop of prepare and commit. The other modes compare
// an enlisted database outside a transaction with a plain one, through database/sql and through pgx.
package main

import (
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
	"vow.invalid/vow/vowsql"
)

const (
	accounts = 10_000
	update   = "UPDATE bench_go SET balance = balance + $1 WHERE id = $2"
)

var (
	mode      = flag.String("mode", "vow", "vow, bare, enlisted, plain, enlisted-pgx or plain-pgx")
	east      = flag.String("east", "", "the URL of the first database")
	west      = flag.String("west", "", "the URL of the second database")
	threads   = flag.Int("threads", 16, "concurrent transactions")
	seconds   = flag.Float64("seconds", 8, "the duration of the run")
	directory = flag.String("directory", ".", "for the decision log of the bare mode")

	amounts = [2]int{-1, 1}
)

func main() {
	flag.Parse()
	ctx := context.Background()
	pools := [2]*pgxpool.Pool{createAccounts(ctx, *east), createAccounts(ctx, *west)}

	var transfer func(context.Context) error
	switch *mode {
	case "bare":
		path := filepath.Join(*directory, "decisions-go")
		decisions := vow.Must(os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC|os.O_APPEND, 0o600))
		transfer = func(ctx context.Context) error { return bareTransfer(ctx, pools, decisions) }
	case "vow":
		client := vow.Must(vow.NewClient(vow.Config{}))
		defer client.Close()
		dbs := wrapBoth(client, pools)
		transfer = func(ctx context.Context) error {
			return client.Run(ctx, "transfer", func(ctx context.Context) error { return updateBoth(ctx, dbs) })
		}
	case "plain-pgx":
		transfer = func(ctx context.Context) error { return updateBoth(ctx, pools) }
	case "enlisted-pgx":
		dbs := wrapBoth(newClientWithoutCoordinator(), pools)
		transfer = func(ctx context.Context) error { return updateBoth(vow.WithoutTransaction(ctx), dbs) }
	case "plain", "enlisted":
		transfer = sqlTransfer(*mode == "enlisted")
	default:
		log.Fatal("unknown --mode " + *mode)
	}

	warmUp := repeat(ctx, time.Second, transfer)
	start, cpuBefore := time.Now(), cpuTime()
	count := repeat(ctx, time.Duration(*seconds*float64(time.Second)), transfer)
	elapsed, cpu := time.Since(start), cpuTime()-cpuBefore

	// Each transfer must have changed both databases exactly once.
	for i, pool := range pools {
		var sum int64
		err := pool.QueryRow(ctx, "SELECT sum(balance) FROM bench_go").Scan(&sum)
		want := int64(amounts[i]) * (warmUp + count)
		if err != nil || sum != want {
			log.Fatalf("the sum in database %d is %d instead of %d (error: %v)", i, sum, want, err)
		}
	}

	perSecond := float64(count) / elapsed.Seconds()
	fmt.Printf(`{"per_second": %.1f, "cpu_us": %d}`+"\n", perSecond, cpu.Microseconds()/count)
}

func createAccounts(ctx context.Context, url string) *pgxpool.Pool {
	config := vow.Must(pgxpool.ParseConfig(url))
	config.MaxConns = int32(*threads) + 1 // transactions leave one connection free
	pool := vow.Must(pgxpool.NewWithConfig(ctx, config))
	vow.Must(pool.Exec(ctx, fmt.Sprintf(`DROP TABLE IF EXISTS bench_go;
		CREATE TABLE bench_go (id int PRIMARY KEY, balance bigint NOT NULL);
		INSERT INTO bench_go SELECT id, 0 FROM generate_series(0, %d) AS id; ANALYZE bench_go`, accounts-1)))
	return pool
}

// repeat returns the number of transfers.
func repeat(ctx context.Context, duration time.Duration, transfer func(context.Context) error) int64 {
	var count atomic.Int64
	var group sync.WaitGroup
	end := time.Now().Add(duration)

	for range *threads {
		group.Go(func() {
			for time.Now().Before(end) {
				if err := transfer(ctx); err != nil {
					log.Fatal(err)
				}
				count.Add(1)
			}
		})
	}
	group.Wait()
	return count.Load()
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		log.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// newClientWithoutCoordinator shows that work outside a transaction needs none.
func newClientWithoutCoordinator() *vow.Client {
	return vow.Must(vow.NewClient(vow.Config{Endpoints: []string{"127.0.0.1:1"}, Logger: slog.New(slog.DiscardHandler)}))
}

func wrapBoth(client *vow.Client, pools [2]*pgxpool.Pool) [2]*vowpgx.Pool {
	return [2]*vowpgx.Pool{vowpgx.Wrap(client, "go-east", pools[0]), vowpgx.Wrap(client, "go-west", pools[1])}
}

type execer interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
}

func updateBoth[DB execer](ctx context.Context, dbs [2]DB) error {
	for i, db := range dbs {
		if _, err := db.Exec(ctx, update, amounts[i], mathrand.N(accounts)); err != nil {
			return err
		}
	}
	return nil
}

// sqlTransfer returns a transfer that reads and updates each database through database/sql, without a
// distributed transaction.
func sqlTransfer(isEnlisted bool) func(context.Context) error {
	connectors := [2]driver.Connector{vow.Must(vowsql.FromDSN("pgx", *east)), vow.Must(vowsql.FromDSN("pgx", *west))}
	if isEnlisted {
		client := newClientWithoutCoordinator()
		connectors[0] = vowsql.Connector(client, "go-east", connectors[0])
		connectors[1] = vowsql.Connector(client, "go-west", connectors[1])
	}

	var dbs [2]*sql.DB
	for i, connector := range connectors {
		dbs[i] = sql.OpenDB(connector)
		dbs[i].SetMaxIdleConns(*threads)
	}

	return func(ctx context.Context) error {
		for i, db := range dbs {
			// The read has no marked context, which is the slower case: the connector must examine its SQL.
			id := mathrand.N(accounts)
			err := db.QueryRowContext(ctx, "SELECT balance FROM bench_go WHERE id = $1", id).Scan(new(int64))
			if err != nil {
				return err
			}
			if _, err := db.ExecContext(vow.WithoutTransaction(ctx), update, amounts[i], id); err != nil {
				return err
			}
		}
		return nil
	}
}

func bareTransfer(ctx context.Context, pools [2]*pgxpool.Pool, decisions *os.File) error {
	var conns [2]*pgx.Conn
	for i, pool := range pools {
		conn, err := pool.Acquire(ctx)
		if err != nil {
			return err
		}
		defer conn.Release()
		conns[i] = conn.Conn()

		if _, err := conn.Exec(ctx, "BEGIN"); err != nil {
			return err
		}
		if _, err := conn.Exec(ctx, update, amounts[i], mathrand.N(accounts)); err != nil {
			return err
		}
	}

	id := rand.Text()
	onBoth := func(statement string) error {
		_, first := conns[0].Exec(ctx, statement+" '"+id+".east'")
		_, second := conns[1].Exec(ctx, statement+" '"+id+".west'")
		return errors.Join(first, second)
	}

	// The decision becomes durable between the two phases.
	if err := onBoth("PREPARE TRANSACTION"); err != nil {
		return err
	}
	if _, err := decisions.WriteString("commit " + id + "\n"); err != nil {
		return err
	}
	if err := syscall.Fdatasync(int(decisions.Fd())); err != nil {
		return err
	}
	return onBoth("COMMIT PREPARED")
}
