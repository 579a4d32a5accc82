package integration

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/gin-gonic/gin"
	"github.com/labstack/echo/v4"
	"github.com/labstack/echo/v4/middleware"

	"vow.invalid/vow"
	"vow.invalid/vow/vowecho"
	"vow.invalid/vow/vowgin"
)

// envelope is the body with which these services report any failure, under the status 200.
const envelope = `{"code":500}`

var withEnvelopes = vow.ServeOptions{IsFailure: hasErrorCode}

// expectEnvelope checks a route that writes and then fails. Its caller must receive the envelope, and commit only if
// it expects the failure and the service could confirm the rollback.
func (s service) expectEnvelope(t *testing.T, address string, isExpectable bool) {
	t.Helper()
	call := func(expected ...int) error {
		return s.Run(background, "call", func(ctx context.Context) error {
			response := vow.Must(send(vow.Expect(ctx, expected...), services, "POST", address, ""))
			expect(t, "the response of "+address, response, "200 "+envelope)
			return nil
		})
	}

	expectText(t, expectCode(t, call(), "VOW-5020").Message, envelope)
	expect(t, "the commit after the expected failure of "+address, call(http.StatusOK) == nil, isExpectable)

	_, err := s.callLikeSeata(address)
	expectCode(t, err, "VOW-2103")
	s.expectBalance(t, 100)
}

func TestGinFailureWithTheStatus200RollsBack(t *testing.T) {
	s := startService(t, vow.Config{})
	render := func(c *gin.Context) { c.String(http.StatusOK, envelope) }
	recovery := gin.CustomRecoveryWithWriter(io.Discard, func(c *gin.Context, _ any) { render(c) })
	renderErrors := func(c *gin.Context) {
		c.Next()
		if len(c.Errors) > 0 && !c.Writer.Written() {
			render(c)
		}
	}

	join := vowgin.Middleware(s.Client, internal)
	for name, middlewares := range map[string][]gin.HandlerFunc{
		"inside":  {join, recovery, renderErrors},
		"outside": {recovery, renderErrors, join},
		"nested":  {join, join, recovery, renderErrors},
	} {
		router := gin.New()
		router.Use(middlewares...)
		router.Use(func(c *gin.Context) { expectError(t, s.withdraw(c.Request.Context()), nil) })
		router.POST("/:name/error", func(c *gin.Context) { c.Error(errDeclined) })
		router.POST("/:name/rendered", func(c *gin.Context) { c.Error(errDeclined); render(c) })
		router.POST("/:name/panic", func(*gin.Context) { panic("bug") })
		address := serve(t, router) + "/" + name

		s.expectEnvelope(t, address+"/error", true)
		s.expectEnvelope(t, address+"/rendered", true)
		s.expectEnvelope(t, address+"/panic", name != "outside")
	}
}

func TestEchoFailureWithTheStatus200RollsBack(t *testing.T) {
	s := startService(t, vow.Config{})
	swallow := func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c echo.Context) error {
			if err := next(c); err != nil {
				c.Error(err)
			}
			return nil
		}
	}

	join := vowecho.Middleware(s.Client, internal)
	for name, middlewares := range map[string][]echo.MiddlewareFunc{
		"outside": {join},
		"inside":  {join, middleware.Recover(), swallow},
		"nested":  {join, join, middleware.Recover()},
	} {
		router := newEcho(s, middlewares...)
		router.HTTPErrorHandler = func(_ error, c echo.Context) {
			if !c.Response().Committed {
				c.String(http.StatusOK, envelope)
			}
		}
		address := serve(t, router)

		s.expectEnvelope(t, address+"/error", true)
		s.expectEnvelope(t, address+"/panic", name != "outside")
	}
}

func TestPredicateOfARouteFailsTheRequestOfItsServer(t *testing.T) {
	s := startService(t, vow.Config{})
	route := s.Middleware(withEnvelopes)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		expectError(t, s.withdraw(r.Context()), nil)
		io.WriteString(w, envelope)
	}))
	s.expectEnvelope(t, s.route(t, vow.ServeOptions{}, route.ServeHTTP), true)

	// An end user gets the same response from a route that begins the transaction.
	address := s.route(t, vow.ServeOptions{Mode: vow.Required}, route.ServeHTTP)
	response := vow.Must(http.Post(address, "", nil))
	defer response.Body.Close()
	expectError(t, vow.CheckResponse(response), nil)
	expect(t, "the body", string(vow.Must(io.ReadAll(response.Body))), envelope)
	s.expectBalance(t, 100)
}

func TestRecoveryMiddlewareCannotHideAPanic(t *testing.T) {
	s := startService(t, vow.Config{})
	s.expectEnvelope(t, s.route(t, vow.ServeOptions{}, func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if recover() != nil {
				io.WriteString(w, envelope)
			}
		}()
		expectError(t, s.withdraw(r.Context()), nil)
		panic(errors.ErrUnsupported)
	}), true)
}
