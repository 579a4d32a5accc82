// Package vow is the Go SDK of Vow, a coordinator for distributed transactions, sagas and named locks.
//
// A process creates one [Client], and adds each database with the package vowsql or vowpgx. [Client.Run]
// runs a function in a transaction, which travels in the function's context: all work on those databases
// commits or rolls back together. [Transport] and [Client.Middleware] extend the transaction to other
// services.
//
// A Client and its databases are safe for concurrent use. Within one transaction, the statements on each
// database run one at a time.
package vow

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// NewClient returns a client that connects in the background. It fails only if the configuration is invalid.
func NewClient(config Config) (*Client, error) {
	endpoints, err := config.complete()
	if err != nil {
		return nil, errs.BadOptions.With(err, "correct the Config or the VOW_ environment variables")
	}

	workers := async.NewGroup()
	p := &process{
		tracing:      tracing{config.Tracer},
		id:           fmt.Sprintf("%016x", rand.Uint64()),
		config:       config,
		log:          config.Logger.With("component", "vow"),
		workers:      workers,
		ctx:          workers.Context(),
		pendingVotes: make(pendingVotes, maxPendingVotes),
		branches:     branchTable{inUse: map[string]func(){}},
		steps:        map[string]func(*wire.Command){},
		sagas:        map[string]func(*session.Session, *wire.Command){},
	}
	c := &Client{
		process:   p,
		leases:    leaseKeeper{process: p, opening: make(chan struct{}, 1)},
		resources: map[string]*Resource{},
	}
	p.resourceNames = func() []string {
		c.mu.Lock()
		defer c.mu.Unlock()
		return slices.Sorted(maps.Keys(c.resources))
	}

	c.cluster = session.NewClient(c.workers, session.Config{
		Endpoints: endpoints,
		ClusterID: config.ClusterID,
		Process:   config.Process,
		Token:     config.Token,
		TLS:       config.TLS,
		Log:       c.log,
		Served:    c.servedNames,
		Receive:   c.receive,

		CoordinatorTimeout: config.CoordinatorTimeout,
	})
	c.cluster.Start()
	return c, nil
}

// Close stops the background work, releases the named locks, and closes the databases. It waits for up to 5 s for
// the votes that follow their responses, and for running callbacks, whose contexts it cancels. Other processes, or the
// next start of this one, finish the remaining branches.
func (c *Client) Close() error {
	c.closeOnce.Do(func() {
		c.pendingVotes.drain(confirmTimeout)
		c.workers.Stop(errs.ErrClosed)

		// Neither changes after the cancellation.
		lease := c.leases.latest()
		c.mu.Lock()
		resources := c.resources
		c.mu.Unlock()

		var last []session.Request
		if lease != nil {
			last = append(last, session.Request{Method: "DELETE", Path: lease.path})
		}
		c.cluster.Close(last, c.branches.isEmpty())

		for _, r := range resources {
			r.db.Close()
		}
	})
	return nil
}
