package vow

import (
	"context"
	"errors"
	"sync"
	"time"

	"vow.invalid/vow/internal/async"
)

const (
	monitorInterval  = time.Second
	maxGenerationAge = 30 * time.Minute // bounds the age of every connection
)

// keepMonitoring makes the pools follow the primary. Each iteration is one generation of connections.
func (r *Resource) keepMonitoring() {
	ctx := r.client.ctx
	for {
		err := r.watchPrimary(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			r.client.log.Warn("reconnecting to the database", "resource", r.name, "error", err)
		}

		r.pools.each(Pool.Reset)
		current := r.generation.Add(1)
		if errors.Is(err, errReadOnly) {
			r.severBefore(current) // the server still lets running transactions prepare and commit
		}

		// A frozen server keeps its connections open. Any other error may concern only the monitor's.
		r.awaitPrimary(ctx)
		if isTimeout(err) {
			r.severBefore(current)
		}
		async.Notify(r.reconnected)
	}
}

// severBefore closes the sockets of earlier generations that are in use.
func (r *Resource) severBefore(current int64) {
	for conn, generation := range r.inUse.Range {
		if generation.(int64) < current {
			conn.(*connection).sever(errOldPrimary)
		}
	}
}

// watchPrimary checks one connection until that fails, the generation is too old, or ctx ends.
func (r *Resource) watchPrimary(ctx context.Context) error {
	conn, err := r.connectMonitor(ctx)
	if err != nil {
		return err
	}
	defer conn.release(discard)

	start := time.Now()
	for time.Since(start) < maxGenerationAge && async.Sleep(ctx, monitorInterval) {
		if err := r.server.checkPrimary(ctx, conn); err != nil {
			return err
		}
	}
	return nil
}

// awaitPrimary returns when the monitor's pool has a connection to a primary, or ctx ends. Its attempts
// overlap, because one that reaches a frozen server takes the whole timeout.
func (r *Resource) awaitPrimary(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	var attempts sync.WaitGroup
	for ctx.Err() == nil {
		attempts.Go(func() {
			if conn, err := r.connectMonitor(ctx); err == nil {
				conn.release(reuse)
				stop()
			}
		})
		async.Sleep(ctx, monitorInterval)
	}
	attempts.Wait()
}

func (r *Resource) connectMonitor(ctx context.Context) (*connection, error) {
	return r.acquire(ctx, r.pools.monitor, func(*connection) error { return nil })
}
