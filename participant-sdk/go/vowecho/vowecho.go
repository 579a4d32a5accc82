// Package vowecho runs the handlers of Echo 4 in Vow's transactions.
//
//	e := echo.New()
//	e.Use(vowecho.Middleware(client, vow.ServeOptions{Trusted: isInternal}))
//
// c.Request().Context() then carries the transaction.
package vowecho

import (
	"net/http"

	"github.com/labstack/echo/v4"

	"vow.invalid/vow"
	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/callstack"
)

// Middleware is [vow.Client.Middleware] for a router, a group or a route. An error that a handler returns also
// rolls back its work, whatever the status of its response is.
//
// Add it before any middleware that writes to a database, or that turns errors into responses. In a transaction,
// it calls the router's HTTPErrorHandler, and then returns the error to outer middleware, such as a logger. Like
// Echo's own, a custom HTTPErrorHandler must therefore ignore a response that is already committed.
func Middleware(client *vow.Client, options vow.ServeOptions) echo.MiddlewareFunc {
	middleware := client.Middleware(options)

	return func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c echo.Context) (err error) {
			handler := func(w http.ResponseWriter, r *http.Request) { err = run(c, w, r, next) }

			// Hide the type of the response, by which Vow's middleware recognizes Echo without this adapter.
			response := struct{ http.ResponseWriter }{c.Response()}
			middleware(http.HandlerFunc(handler)).ServeHTTP(response, c.Request())
			return err
		}
	}
}

// run calls the handler with the response writer and the request that Vow's middleware has chosen.
func run(c echo.Context, w http.ResponseWriter, r *http.Request, handler echo.HandlerFunc) error {
	outerResponse, outerContext := c.Response(), c.Request().Context()
	c.SetRequest(r)
	if vow.XID(r.Context()) == "" {
		return handler(c)
	}

	// Outer middleware continues after the transaction, even after a panic.
	defer func() {
		c.SetResponse(outerResponse)
		c.SetRequest(c.Request().WithContext(outerContext))
	}()

	// Inner middleware can render an error and then drop it, so only the stack shows where a response comes from.
	response := echo.NewResponse(w, c.Echo())
	rendersError := false
	response.Before(func() { rendersError = callstack.Has("labstack/echo/v4.(*context).Error") })
	c.SetResponse(response)

	// Render the error before the work can vote.
	err := handler(c)
	if err != nil {
		c.Error(err)
	}

	// The second status replaces none, but rolls back even if the handler has already reported a success.
	if rendersError && response.Status/100 == 2 {
		w.(adapter.HeldResponse).MarkFailed()
	} else if err != nil {
		w.WriteHeader(http.StatusInternalServerError)
	}
	return err
}
