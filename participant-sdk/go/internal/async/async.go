// Package async has the SDK's helpers for goroutines and waits.
package async

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Sleep reports whether ctx outlived the duration.
func Sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Backoff doubles with each failure, counted from 0, and subtracts a jitter of up to half.
func Backoff(failures int, initial, limit time.Duration) time.Duration {
	duration := min(initial<<min(failures, 16), limit)
	return duration - rand.N(duration/2)
}

// Notify wakes the receiver of a channel with capacity 1.
func Notify(signal chan struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}

// LoadOrZero returns the stored value, or the zero value if there is none.
func LoadOrZero[T any](pointer *atomic.Pointer[T]) (value T) {
	if stored := pointer.Load(); stored != nil {
		value = *stored
	}
	return value
}

// Group is a set of goroutines that stop together.
type Group struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	mu      sync.Mutex // orders the cancellation with Go, so that no goroutine starts during the wait
	running sync.WaitGroup
}

// NewGroup returns a group that runs until [Group.Stop].
func NewGroup() *Group {
	ctx, cancel := context.WithCancelCause(context.Background())
	return &Group{ctx: ctx, cancel: cancel}
}

// Context returns a context that ends with the call of Stop.
func (g *Group) Context() context.Context { return g.ctx }

// Go runs fn on a goroutine, unless the group has stopped.
func (g *Group) Go(fn func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ctx.Err() == nil {
		g.running.Go(fn)
	}
}

// Stop ends the context, and waits for the goroutines.
func (g *Group) Stop(cause error) {
	g.mu.Lock()
	g.cancel(cause)
	g.mu.Unlock()
	g.running.Wait()
}
