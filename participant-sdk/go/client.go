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
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// Config configures a [Client]. The zero value of a field selects its environment variable or its default.
type Config struct {
	Endpoints []string // VOW_ENDPOINTS: the HTTP addresses of the nodes; 127.0.0.1:7480 by default
	ClusterID uint32   // VOW_CLUSTER_ID: the only cluster to use; by default, the first that responds
	Process   string   // VOW_PROCESS: the display name of this process
	Token     string   // VOW_TOKEN: a bearer token, which also enables TLS

	// TLS replaces VOW_CA_FILE, VOW_CERT_FILE and VOW_KEY_FILE.
	TLS *tls.Config

	// CoordinatorTimeout is the time for which work waits after the client has lost the cluster, or has started
	// without it; 5 s. From then on, new transactions, prepares, sagas, locks and snapshots fail immediately with
	// [ErrUnavailable], until the cluster is back. A transaction that may have voted still waits for its outcome.
	CoordinatorTimeout time.Duration

	RecoveryInterval time.Duration // between two scans of a database for abandoned branches; 5 s
	RecoveryAge      time.Duration // the minimum age of an abandoned branch; 3 s
	LeaseTTL         time.Duration // for which named locks outlive a silent process; 10 s

	Logger *slog.Logger // slog.Default()
	Tracer Tracer       // none

	// Rehearse is for the package vowtest. Run calls it before each transaction that may be retried. attempt
	// runs the transaction's function once, and rolls it back.
	Rehearse func(name string, attempt func())
}

// process is the part of a [Client] that all its features share.
type process struct {
	tracing
	config  Config
	log     *slog.Logger
	cluster *session.Client
	workers *async.Group
	ctx     context.Context // ends with Close

	resourceNames func() []string // returns the sorted names of the databases that it serves

	branches branchTable
	shared   sync.Map // the *sharedBranch of each branch key
	served   sync.Map // each servedPath, until its deadline
	warned   sync.Map // the keys of warnOnce

	mu    sync.Mutex // guards the maps below, and Client.resources
	steps map[string]func(*wire.Command)
	sagas map[string]func(*session.Session, *wire.Command) // each receives the session of its command
}

// Client is the connection of a process to a cluster. Until it is closed, it finishes branches, recovers
// abandoned ones, and runs saga steps in the background.
type Client struct {
	*process
	resources map[string]*Resource
	leases    leaseKeeper
	running   sync.Map // the keys of the steps and sagas in progress
	closeOnce sync.Once
}

// NewClient returns a client that connects in the background. It fails only if the configuration is invalid.
func NewClient(config Config) (*Client, error) {
	endpoints, err := config.complete()
	if err != nil {
		return nil, errs.BadOptions.With(err, "correct the Config or the VOW_ environment variables")
	}

	workers := async.NewGroup()
	p := &process{
		tracing:  tracing{config.Tracer},
		config:   config,
		log:      config.Logger.With("component", "vow"),
		workers:  workers,
		ctx:      workers.Context(),
		branches: branchTable{inUse: map[string]func(){}},
		steps:    map[string]func(*wire.Command){},
		sagas:    map[string]func(*session.Session, *wire.Command){},
	}
	c := &Client{
		process:   p,
		leases:    leaseKeeper{process: p, opening: make(chan struct{}, 1)},
		resources: map[string]*Resource{},
	}
	p.resourceNames = func() []string {
		resources, _, _ := c.servedNames()
		return resources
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

// Close stops the background work, releases the named locks, and closes the databases. It waits for running
// callbacks, whose contexts it cancels. Other processes, or the next start of this one, finish the remaining
// branches.
func (c *Client) Close() error {
	c.closeOnce.Do(func() {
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

// warnOnce logs a warning, unless it has already been logged for this subject.
func (p *process) warnOnce(ctx context.Context, message, attribute, subject string) {
	if _, isRepeated := p.warned.LoadOrStore([2]string{message, subject}, true); !isRepeated {
		p.log.WarnContext(ctx, message, attribute, subject)
	}
}

// announce adds an entry to one of the client's maps, and replaces the session so that the leader learns of
// it.
func announce[T any](p *process, entries map[string]T, name string, entry T) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.ctx.Err() != nil {
		return errs.BadOptions.With(errs.ErrClosed, "create a new client")
	}
	if _, exists := entries[name]; exists {
		return errs.BadOptions.With("'"+name+"' is already registered", "register each name once")
	}

	entries[name] = entry
	p.cluster.Renew()
	return nil
}

func lookUp[T any](p *process, entries map[string]T, name string) T {
	p.mu.Lock()
	defer p.mu.Unlock()
	return entries[name]
}

// complete fills in the defaults, and returns the URLs of the endpoints.
func (c *Config) complete() (urls []string, err error) {
	c.setDefaults()
	if min(c.CoordinatorTimeout, c.RecoveryInterval, c.RecoveryAge, c.LeaseTTL) < time.Millisecond {
		return nil, errors.New("a duration is below 1 ms")
	}

	if text := os.Getenv("VOW_CLUSTER_ID"); text != "" && c.ClusterID == 0 {
		id, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return nil, fmt.Errorf("VOW_CLUSTER_ID: %w", err)
		}
		c.ClusterID = uint32(id)
	}

	list := cmp.Or(strings.Join(c.Endpoints, ","), os.Getenv("VOW_ENDPOINTS"), "127.0.0.1")
	addresses, err := session.ParseEndpoints(list)
	if err != nil {
		return nil, err
	}

	if c.TLS == nil {
		requiresTLS := c.Token != "" || strings.Contains(list, "https://")
		c.TLS, err = session.TLSFromEnvironment(requiresTLS)
		if err != nil {
			return nil, err
		}
	}

	scheme := "http://"
	if c.TLS != nil {
		scheme = "https://"
	}
	for _, address := range addresses {
		urls = append(urls, scheme+address)
	}
	return urls, nil
}

// setDefaults fills in the fields whose defaults cannot be invalid.
func (c *Config) setDefaults() {
	host, _ := os.Hostname()
	process := fmt.Sprintf("%s/%d@%s", filepath.Base(os.Args[0]), os.Getpid(), host)
	c.Process = cmp.Or(c.Process, os.Getenv("VOW_PROCESS"), process)

	// A token would take precedence over the certificate that the application has chosen.
	hasCertificate := c.TLS != nil && (len(c.TLS.Certificates) > 0 || c.TLS.GetClientCertificate != nil)
	if !hasCertificate {
		c.Token = cmp.Or(c.Token, os.Getenv("VOW_TOKEN"))
	}

	c.CoordinatorTimeout = cmp.Or(c.CoordinatorTimeout, 5*time.Second)
	c.RecoveryInterval = cmp.Or(c.RecoveryInterval, 5*time.Second)
	c.RecoveryAge = cmp.Or(c.RecoveryAge, 3*time.Second)
	c.LeaseTTL = cmp.Or(c.LeaseTTL, 10*time.Second)
	c.Logger = cmp.Or(c.Logger, slog.Default())
}
