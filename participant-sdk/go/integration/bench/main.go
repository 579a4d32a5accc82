// The benchmark of the Go SDK: transfers between two PostgreSQL databases, with Vow or with a bare loop of
// prepare and commit. bench/sdks/compare.py runs it.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
)

const (
	accounts = 10_000
	update   = "UPDATE bench_go SET balance = balance + $1 WHERE id = $2"
)

var (
	mode      = flag.String("mode", "vow", "bare or vow")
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
		dbs := [2]*vowpgx.DB{
			vow.Must(vowpgx.New(ctx, client, "go-east", pools[0], vow.DBOptions{})),
			vow.Must(vowpgx.New(ctx, client, "go-west", pools[1], vow.DBOptions{})),
		}
		transfer = func(ctx context.Context) error { return vowTransfer(ctx, client, dbs) }
	default:
		log.Fatal("--mode must be bare or vow")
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
	config.MaxConns = int32(*threads)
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

func vowTransfer(ctx context.Context, client *vow.Client, dbs [2]*vowpgx.DB) error {
	return client.Run(ctx, "transfer", func(ctx context.Context) error {
		for i, db := range dbs {
			if _, err := db.Exec(ctx, update, amounts[i], mathrand.N(accounts)); err != nil {
				return err
			}
		}
		return nil
	})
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
