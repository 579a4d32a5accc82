package integration

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/labstack/echo/v4"
	"github.com/labstack/echo/v4/middleware"

	"vow.invalid/vow"
	"vow.invalid/vow/vowecho"
)

func decline(echo.Context) error { return echo.NewHTTPError(http.StatusPaymentRequired, "declined") }

// echoEndings are the ways in which a handler ends after its write.
var echoEndings = map[string]struct {
	end     echo.HandlerFunc
	commits bool
	status  string // as an end user sees it
}{
	"json":        {func(c echo.Context) error { return c.JSON(201, 1) }, true, "201 1"},
	"empty":       {func(c echo.Context) error { return nil }, true, "200"},
	"only-status": {func(c echo.Context) error { return c.NoContent(409) }, false, "409"},
	"http-error":  {decline, false, `402 {"message":"declined"}`},
	"error":       {func(c echo.Context) error { return errors.New("bug") }, false, "500"},
	"late-error":  {func(c echo.Context) error { c.String(200, "ok"); return decline(c) }, false, "500"},
	"panic":       {func(c echo.Context) error { panic("bug") }, false, "500"},
}

// newEcho returns a router whose handler writes, and then ends as its path says.
func newEcho(s service, middlewares ...echo.MiddlewareFunc) *echo.Echo {
	router := echo.New()
	router.Logger.SetOutput(io.Discard)
	router.Use(middleware.Recover())
	router.Use(middlewares...)
	router.POST("/:ending", func(c echo.Context) error {
		vow.Must(s.db.Exec(c.Request().Context(), withdraw))
		return echoEndings[c.Param("ending")].end(c)
	})
	return router
}

func TestEchoCommitsOnlyASuccess(t *testing.T) {
	s := startService(t, vow.Config{})
	unrelated := echo.WrapMiddleware(func(next http.Handler) http.Handler { return next })
	required := vowecho.Middleware(s.Client, vow.ServeOptions{Mode: vow.Required})
	address := serve(t, newEcho(s, unrelated, vowecho.Middleware(s.Client, internal), required))

	balance := 100
	for name, ending := range echoEndings {
		if ending.commits {
			balance -= 20
		}

		response := vow.Must(send(background, services, "POST", address+"/"+name, ""))
		expect(t, "the status in "+response, strings.HasPrefix(response, ending.status), true)

		_, err := s.post(address+"/"+name, once)
		expect(t, "the caller's commit after "+name, err == nil, ending.commits)
		s.expectBalance(t, balance)
	}
}

func TestPlainMiddlewareInsideEchoIsRejected(t *testing.T) {
	s := startService(t, vow.Config{})
	options := vow.ServeOptions{Trusted: internal.Trusted, Mode: vow.Required}
	address := serve(t, newEcho(s, echo.WrapMiddleware(s.Middleware(options)))) + "/http-error"

	_, err := s.post(address, once)
	s.expectBalance(t, 100)
	expectText(t, fmt.Sprint(err), "vowecho.Middleware")

	response := vow.Must(send(background, services, "POST", address, ""))
	s.expectBalance(t, 100)
	expectText(t, response, "vowecho.Middleware")
}

func TestPlainMiddlewareWorksAroundEchoAndAroundItsPlainHandlers(t *testing.T) {
	s := startService(t, vow.Config{})
	_, err := s.post(serve(t, s.Middleware(internal)(newEcho(s)))+"/http-error", once)
	expectText(t, fmt.Sprint(err), "Payment Required")
	s.expectBalance(t, 100)

	router := echo.New()
	router.POST("/", echo.WrapHandler(paymentsHandler(s.Client, s.db))) // writes no response
	_, err = s.post(serve(t, router), once)
	expectError(t, err, nil)
	s.expectBalance(t, 110)
}
