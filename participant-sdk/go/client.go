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
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Config configures a [Client]. The zero value of a field selects its environment variable or its default.
type Config struct {
	Endpoints []string // VOW_ENDPOINTS: the HTTP addresses of the nodes; 127.0.0.1:7480 by default
	ClusterID uint32   // VOW_CLUSTER_ID: the only cluster to use; by default, the first that responds
	Process   string   // VOW_PROCESS: the display name of this process
	Token     string   // VOW_TOKEN: a bearer token, which also enables TLS

	// TLS replaces VOW_CA_FILE, VOW_CERT_FILE and VOW_KEY_FILE.
	TLS *tls.Config

	RecoveryInterval time.Duration // between two scans of a database for abandoned branches; 5 s
	RecoveryAge      time.Duration // the minimum age of an abandoned branch; 3 s
	LeaseTTL         time.Duration // for which named locks outlive a silent process; 10 s

	Logger *slog.Logger // slog.Default()
	Tracer Tracer       // none

	// Rehearse is for the package vowtest. Run calls it before each transaction that may be retried. attempt
	// runs the transaction's function once, and rolls it back.
	Rehearse func(name string, attempt func())
}

// Client is the connection of a process to a cluster. Until it is closed, it finishes branches, recovers
// abandoned ones, and runs saga steps in the background.
type Client struct {
	config    Config
	log       *slog.Logger
	endpoints []string // URLs
	transport *http.Transport
	ctx       context.Context // ends with Close
	cancel    context.CancelCauseFunc
	workers   sync.WaitGroup
	closeOnce sync.Once

	branches branchTable
	running  sync.Map // the keys of the steps and sagas in progress
	shared   sync.Map // the *sharedBranch of each branch key
	served   sync.Map // each servedPath, until its deadline
	warned   sync.Map // the keys of warnOnce
	reports  reportQueue
	leasing  chan struct{} // held while a lease is being opened

	mu         sync.Mutex // guards the fields below, and the mutable fields of sessions and leases
	current    *session   // the latest session, which may have ended
	opened     chan struct{}
	sessionErr error // the reason why no session can be opened
	version    int   // counts the changes of the three maps
	resources  map[string]*Resource
	steps      map[string]stepHandler
	sagas      map[string]sagaHandler
	lease      *lease
}

var errClosed = errors.New("the client is closed")

// NewClient returns a client that connects in the background. It fails only if the configuration is invalid.
func NewClient(config Config) (*Client, error) {
	endpoints, err := config.complete()
	if err != nil {
		return nil, errBadOptions.with(err, "correct the Config or the VOW_ environment variables")
	}

	transport := &http.Transport{
		TLSClientConfig:     config.TLS,
		TLSHandshakeTimeout: callTimeout,
		MaxIdleConnsPerHost: 256,
		IdleConnTimeout:     20 * time.Second,
		DisableCompression:  true,
	}
	c := &Client{
		config:    config,
		log:       config.Logger.With("component", "vow"),
		endpoints: endpoints,
		transport: transport,
		branches:  branchTable{inUse: map[string]*command{}},
		reports:   reportQueue{ready: make(chan struct{}, 1)},
		leasing:   make(chan struct{}, 1),
		opened:    make(chan struct{}),
		resources: map[string]*Resource{},
		steps:     map[string]stepHandler{},
		sagas:     map[string]sagaHandler{},
	}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())

	c.spawn(c.keepSession)
	c.spawn(c.keepReporting)
	return c, nil
}

// Close stops the background work, releases the named locks, and closes the databases. It waits for running
// callbacks, whose contexts it cancels. Other processes, or the next start of this one, finish the remaining
// branches.
func (c *Client) Close() error {
	c.closeOnce.Do(func() {
		// The mutex orders the cancellation with spawn, so no worker starts during the wait.
		c.mu.Lock()
		c.cancel(errClosed)
		c.mu.Unlock()
		c.workers.Wait()

		if c.current != nil {
			c.leaveCluster(c.current)
		}

		for _, r := range c.resources {
			r.close()
		}
		c.transport.CloseIdleConnections()
	})
	return nil
}

// leaveCluster sends the remaining reports, and ends the lease and the session. The workers have stopped.
func (c *Client) leaveCluster(s *session) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()

	for c.sendReports(ctx, s) { // until the queue is empty
	}
	if c.lease != nil {
		// Best effort: if the request fails, the lease expires.
		_ = c.send(ctx, s.endpoint, request{method: "DELETE", path: c.lease.path}, nil)
	}
	c.closeSession(s)
}

// spawn runs fn on a goroutine that Close waits for, unless the client is closed.
func (c *Client) spawn(fn func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() == nil {
		c.workers.Go(fn)
	}
}

// warnOnce logs a warning, unless it has already been logged for this subject.
func (c *Client) warnOnce(ctx context.Context, message, attribute, subject string) {
	if _, isRepeated := c.warned.LoadOrStore([2]string{message, subject}, true); !isRepeated {
		c.log.WarnContext(ctx, message, attribute, subject)
	}
}

// announce adds an entry to one of the client's maps, and replaces the session so that the leader learns of
// it.
func announce[T any](c *Client, entries map[string]T, name string, entry T) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.ctx.Err() != nil {
		return errBadOptions.with(errClosed, "create a new client")
	}
	if _, exists := entries[name]; exists {
		return errBadOptions.with("'"+name+"' is already registered", "register each name once")
	}

	entries[name] = entry
	c.version++
	if c.current != nil {
		c.current.end()
	}
	return nil
}

func lookUp[T any](c *Client, entries map[string]T, name string) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return entries[name]
}

// complete fills in the defaults, and returns the URLs of the endpoints.
func (c *Config) complete() (urls []string, err error) {
	c.setDefaults()
	if min(c.RecoveryInterval, c.RecoveryAge, c.LeaseTTL) < time.Millisecond {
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
	addresses, err := parseEndpoints(list)
	if err != nil {
		return nil, err
	}

	if c.TLS == nil {
		requiresTLS := c.Token != "" || strings.Contains(list, "https://")
		c.TLS, err = tlsFromEnvironment(requiresTLS)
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

	c.RecoveryInterval = cmp.Or(c.RecoveryInterval, 5*time.Second)
	c.RecoveryAge = cmp.Or(c.RecoveryAge, 3*time.Second)
	c.LeaseTTL = cmp.Or(c.LeaseTTL, 10*time.Second)
	c.Logger = cmp.Or(c.Logger, slog.Default())
}

var endpointPattern = regexp.MustCompile(`^(?:(https?|vow)://)?([\w.-]+|\[[\w:.%]+\])(?::([0-9]{1,5}))?(/?)$`)

// parseEndpoints returns the HTTP addresses in a list, as HOST:PORT.
func parseEndpoints(list string) (addresses []string, err error) {
	if strings.ContainsAny(list, "=;") {
		return nil, fmt.Errorf("the endpoints %q name clusters, but this SDK supports only one: "+
			"list only the nodes of the home cluster, without a name", list)
	}

	for element := range strings.SplitSeq(list, ",") {
		parts := endpointPattern.FindStringSubmatch(strings.TrimSpace(element))
		if parts == nil {
			return nil, invalidEndpoint(element)
		}
		scheme, host, port, slash := parts[1], parts[2], parts[3], parts[4]
		if number(port) > math.MaxUint16 || (scheme == "" && slash != "") {
			return nil, invalidEndpoint(element)
		}

		// The same list can serve the clients of the Thrift API.
		isThrift := scheme == "vow" || (scheme == "" && port == "7400")
		if !isThrift {
			addresses = append(addresses, host+":"+cmp.Or(port, "7480"))
		}
	}

	if addresses == nil {
		return nil, fmt.Errorf(
			"the endpoints %q have no address of the HTTP API, whose default port is 7480", list)
	}
	return addresses, nil
}

func invalidEndpoint(element string) error {
	return fmt.Errorf("the endpoint %q is not [http://|https://]HOST[:PORT]", element)
}

// tlsFromEnvironment returns nil if TLS is neither required nor configured.
func tlsFromEnvironment(required bool) (*tls.Config, error) {
	authorities := os.Getenv("VOW_CA_FILE")
	certificate := os.Getenv("VOW_CERT_FILE")
	key := os.Getenv("VOW_KEY_FILE")
	if !required && authorities+certificate+key == "" {
		return nil, nil
	}

	config := &tls.Config{}
	if authorities != "" {
		pem, err := os.ReadFile(authorities)
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("VOW_CA_FILE: %w", cmp.Or(err, errors.New("the file has no certificate")))
		}
	}
	if certificate+key == "" {
		return config, nil
	}

	// Each handshake reads the files, so that a renewed certificate needs no restart.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(certificate, key)
		return &pair, err
	}

	// Unusable files must fail now, and not at the first handshake.
	_, err := config.GetClientCertificate(nil)
	return config, err
}

// sleep reports whether ctx outlived the duration.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// backoff doubles with each failure, counted from 0, and subtracts a jitter of up to half.
func backoff(failures int, initial, limit time.Duration) time.Duration {
	duration := min(initial<<min(failures, 16), limit)
	return duration - rand.N(duration/2)
}

// notify wakes the receiver of a channel with capacity 1.
func notify(signal chan struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}
