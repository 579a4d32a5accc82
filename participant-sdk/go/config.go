package vow

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"vow.invalid/vow/internal/session"
)

// Config configures a [Client]. The zero value of a field selects its environment variable or its default.
type Config struct {
	Endpoints []string // VOW_ENDPOINTS: the HTTP addresses of the nodes; 127.0.0.1:7480 by default
	ClusterID uint32   // VOW_CLUSTER_ID: the only cluster to use; by default, the first that responds
	Process   string   // VOW_PROCESS: the display name of this process
	Token     string   // VOW_TOKEN: a bearer token, which also enables TLS

	// Service and InstanceURL let the instances of a service forward [SharedCalls] to each other. By default, the service
	// is the Host of a request, and the URL has the local address of its connection.
	Service     string // VOW_SERVICE: a name that all instances have, and no other service
	InstanceURL string // VOW_INSTANCE_URL: the address of this instance, such as "http://10.0.0.7:8080"

	// DeferLateWork is for goroutines that outlive the function of their transaction, and keep its context through
	// [context.WithoutCancel]. Their statements, calls and transactions then wait for the commit, and run as if the
	// context had no transaction. Without this option, or without a commit, they fail with VOW-5005.
	DeferLateWork bool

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

	// Rehearse is for the package vowtest. Run calls it before each transaction, unless MaxAttempts is set to 1.
	// attempt runs the transaction's function once, and rolls it back.
	Rehearse func(name string, attempt func())
}

var instanceURLPattern = regexp.MustCompile(`^https?://[A-Za-z0-9._:\[\]-]{1,240}$`)

// complete fills in the defaults, and returns the URLs of the endpoints.
func (c *Config) complete() (urls []string, err error) {
	c.setDefaults()
	if min(c.CoordinatorTimeout, c.RecoveryInterval, c.RecoveryAge, c.LeaseTTL) < time.Millisecond {
		return nil, errors.New("a duration is below 1 ms")
	}

	if c.InstanceURL != "" && !instanceURLPattern.MatchString(c.InstanceURL) {
		return nil, fmt.Errorf("the instance URL %q is not of the form http://HOST:PORT or https://HOST:PORT", c.InstanceURL)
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
	c.Service = cmp.Or(c.Service, os.Getenv("VOW_SERVICE"))
	c.InstanceURL = strings.TrimSuffix(cmp.Or(c.InstanceURL, os.Getenv("VOW_INSTANCE_URL")), "/")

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
