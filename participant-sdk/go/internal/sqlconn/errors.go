package sqlconn

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"

	"vow.invalid/vow/internal/errs"
)

var (
	ErrTimedOut   = errors.New("the database did not respond in time")
	ErrOldPrimary = errors.New("the connection was closed after a failover")
	ErrReadOnly   = errors.New("the server is a standby or read-only")
	ErrNoStandby  = errors.New("the server requires a synchronous standby and has none, so it may be a former primary")
)

// IsTimeout recognizes the deadlines of the SDK and of the kernel.
func IsTimeout(err error) bool {
	socketErr := errs.As[*net.OpError](err)
	return errors.Is(err, ErrTimedOut) || socketErr != nil && socketErr.Timeout()
}

// IsNetworkError recognizes a lost connection without importing the drivers.
func IsNetworkError(err error) bool {
	if errs.As[*url.Error](err) != nil {
		return false // an HTTP request of the application
	}

	sentinels := []error{ErrTimedOut, ErrOldPrimary, io.ErrUnexpectedEOF, driver.ErrBadConn, sql.ErrConnDone}
	for _, lost := range sentinels {
		if errors.Is(err, lost) {
			return true
		}
	}
	return errs.As[*net.OpError](err) != nil || errs.Mentions(err, "invalid connection", "conn closed")
}

// SQLState returns the SQLSTATE of an error of PostgreSQL, or "".
func SQLState(err error) string {
	var e interface{ SQLState() string }
	if errors.As(err, &e) {
		return e.SQLState()
	}
	return ""
}

// HasState reports whether the SQLSTATE has one of the prefixes.
func HasState(err error, prefixes ...string) bool {
	state := SQLState(err)
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(state, prefix) })
}
