// Package vowgin runs Gin's handlers in Vow's transactions.
//
//	router := gin.Default()
//	router.Use(vowgin.Middleware(client, vow.ServeOptions{Trusted: isInternal}))
//
// Both c.Request.Context() and the *gin.Context itself then carry the transaction.
package vowgin

import (
	"bufio"
	"net"
	"net/http"

	"github.com/gin-gonic/gin"

	"vow.invalid/vow"
	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/callstack"
)

// Middleware is [vow.Client.Middleware] for a router, a group or a route. An error that a handler attaches with
// c.Error also rolls back its work, whatever the status of its response is.
//
// Add it before any middleware that writes to a database, or that turns errors into responses. It panics if
// options.MaxAttempts allows retries, because Gin cannot run a chain of handlers twice; use [Handler] for those.
func Middleware(client *vow.Client, options vow.ServeOptions) gin.HandlerFunc {
	if options.MaxAttempts > 1 {
		panic("vowgin: Middleware cannot retry; wrap the route's handler in vowgin.Handler to set MaxAttempts")
	}
	return Handler(client, options, (*gin.Context).Next)
}

// Handler is like [Middleware], for one handler, which it can also retry.
func Handler(client *vow.Client, options vow.ServeOptions, handler gin.HandlerFunc) gin.HandlerFunc {
	middleware := client.Middleware(options)

	return func(c *gin.Context) {
		earlierErrors := len(c.Errors)
		called := false

		middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			called = true
			c.Errors = c.Errors[:earlierErrors] // those of a failed attempt no longer count
			run(c, w, r, handler)
		})).ServeHTTP(c.Writer, c.Request)

		if !called {
			c.Abort()
		}

		// Gin delays the status of an empty response. Outer middleware must not turn a rejection into a success
		// that confirms the work.
		if c.Writer.Status() >= http.StatusBadRequest && c.Writer.Header().Get(vow.BranchesHeader) != "" {
			c.Writer.WriteHeaderNow()
		}
	}
}

// run calls the handler with the response writer and the request that Vow's middleware has chosen.
func run(c *gin.Context, w http.ResponseWriter, r *http.Request, handler gin.HandlerFunc) {
	outerWriter, outerContext := c.Writer, c.Request.Context()
	setRequest(c, r)
	if vow.XID(r.Context()) == "" {
		handler(c)
		return
	}

	// Outer middleware continues after the transaction, even after a panic.
	defer func() {
		c.Writer = outerWriter
		setRequest(c, c.Request.WithContext(outerContext))
	}()

	earlierErrors := len(c.Errors)
	writer := &writer{ResponseWriter: outerWriter, held: w, status: outerWriter.Status(), size: unwritten}
	writer.hasError = func() bool { return len(c.Errors) > earlierErrors }
	c.Writer = writer
	handler(c)
	writer.finish()
}

// setRequest also copies the request's transaction to c. By default, a *gin.Context hides the values of its
// request's context, so work that uses c as its context would escape the transaction.
func setRequest(c *gin.Context, r *http.Request) {
	c.Request = r
	c.Set(adapter.ContextKey, r.Context().Value(adapter.ContextKey))
}

// unwritten is the size of a response whose status can still change.
const unwritten = -1

// writer adapts the buffer of Vow's middleware to Gin's interface.
type writer struct {
	gin.ResponseWriter // only for CloseNotify

	held         http.ResponseWriter
	status, size int

	hasError     func() bool // reports whether a handler has attached an error
	rendersError bool        // it had when the response began
}

// finish fails the request if a handler has attached an error, and completes the response.
func (w *writer) finish() {
	response := w.held.(adapter.HeldResponse)

	switch {
	case !w.hasError():
	case w.rendersError && w.status/100 == 2:
		response.MarkFailed()
	case !w.Written() && w.status/100 != 4:
		// Outer middleware may still render the error, with any status.
		response.MarkFailed()
		w.status = max(w.status, http.StatusInternalServerError)
	case w.status < http.StatusBadRequest:
		w.WriteHeader(http.StatusInternalServerError) // the error has followed the report of a success
	}
	w.WriteHeaderNow()
}

func (w *writer) Header() http.Header { return w.held.Header() }
func (w *writer) Status() int         { return w.status }
func (w *writer) Size() int           { return w.size }
func (w *writer) Written() bool       { return w.size != unwritten }
func (w *writer) Flush()              { w.WriteHeaderNow() }
func (w *writer) Pusher() http.Pusher { return nil }

func (w *writer) Hijack() (net.Conn, *bufio.ReadWriter, error) { return nil, nil, http.ErrNotSupported }

func (w *writer) WriteHeader(status int) {
	switch {
	case status <= 0: // Gin's way to keep the status
	case w.Written():
		w.held.WriteHeader(status) // a late failure still rolls back
	case status/100 == 2 && callstack.IsHandlingPanic():
		w.held.(adapter.HeldResponse).MarkFailed() // the write of the status may follow the recovery
		w.status = status
	default:
		w.status = status
	}
}

func (w *writer) WriteHeaderNow() {
	if !w.Written() {
		w.size = 0
		w.rendersError = w.hasError()
		w.held.WriteHeader(w.status)
	}
}

func (w *writer) Write(data []byte) (int, error) {
	w.WriteHeaderNow()
	n, err := w.held.Write(data)
	w.size += n
	return n, err
}

func (w *writer) WriteString(text string) (int, error) { return w.Write([]byte(text)) }
