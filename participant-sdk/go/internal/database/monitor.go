package database

import (
	"context"
	"errors"
	"sync"
	"time"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/sqlconn"
)

const (
	monitorInterval  = time.Second
	maxGenerationAge = 30 * time.Minute // bounds the age of every connection
)

// KeepMonitoring makes the pools follow the primary. Each iteration is one generation of connections.
func (db *DB) KeepMonitoring() {
	ctx := db.Lifetime
	for {
		err := db.watchPrimary(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			db.Log.Warn("reconnecting to the database", "resource", db.Name, "error", err)
		}

		db.Pools.each(adapter.Pool.Reset)
		current := db.generation.Add(1)
		if errors.Is(err, sqlconn.ErrReadOnly) {
			db.severBefore(current) // the server still lets running transactions prepare and commit
		}

		// A frozen server keeps its connections open. Any other error may concern only the monitor's.
		db.awaitPrimary(ctx)
		if sqlconn.IsTimeout(err) {
			db.severBefore(current)
		}
		async.Notify(db.Reconnected)
	}
}

// severBefore closes the sockets of earlier generations that are in use.
func (db *DB) severBefore(current int64) {
	for conn, generation := range db.inUse.Range {
		if generation.(int64) < current {
			conn.(*sqlconn.Conn).Sever(sqlconn.ErrOldPrimary)
		}
	}
}

// watchPrimary checks one connection until that fails, the generation is too old, or ctx ends.
func (db *DB) watchPrimary(ctx context.Context) error {
	conn, err := db.connectMonitor(ctx)
	if err != nil {
		return err
	}
	defer conn.Release(sqlconn.Discard)

	start := time.Now()
	for time.Since(start) < maxGenerationAge && async.Sleep(ctx, monitorInterval) {
		if err := db.Server.CheckPrimary(ctx, conn); err != nil {
			return err
		}
	}
	return nil
}

// awaitPrimary returns when the monitor's pool has a connection to a primary, or ctx ends. Its attempts
// overlap, because one that reaches a frozen server takes the whole timeout.
func (db *DB) awaitPrimary(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	var attempts sync.WaitGroup
	for ctx.Err() == nil {
		attempts.Go(func() {
			if conn, err := db.connectMonitor(ctx); err == nil {
				conn.Release(sqlconn.Reuse)
				stop()
			}
		})
		async.Sleep(ctx, monitorInterval)
	}
	attempts.Wait()
}

func (db *DB) connectMonitor(ctx context.Context) (*sqlconn.Conn, error) {
	return db.acquire(ctx, db.Pools.monitor, poolTimeout, func(*sqlconn.Conn) error { return nil })
}
