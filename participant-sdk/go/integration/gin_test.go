package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/gin-gonic/gin"

	"vow.invalid/vow"
	"vow.invalid/vow/vowgin"
)

func init() { gin.SetMode(gin.TestMode) }

// renderErrors is the usual middleware that turns the errors of a handler into a response.
func renderErrors(c *gin.Context) {
	c.Next()
	if len(c.Errors) > 0 && !c.Writer.Written() {
		c.String(http.StatusPaymentRequired, c.Errors[0].Error())
	}
}

// ginEndings are the ways in which a handler ends after its write.
var ginEndings = map[string]struct {
	end     gin.HandlerFunc
	commits bool
	status  string // as an end user sees it
}{
	"json":           {func(c *gin.Context) { c.JSON(201, gin.H{"id": 1}) }, true, `201 {"id":1}`},
	"empty":          {func(c *gin.Context) {}, true, "200"},
	"changed-status": {func(c *gin.Context) { c.Status(500); c.String(200, "ok") }, true, "200 ok"},
	"only-status":    {func(c *gin.Context) { c.Status(402) }, false, "402"},
	"abort":          {func(c *gin.Context) { c.AbortWithStatusJSON(409, "taken") }, false, `409 "taken"`},
	"late-status":    {func(c *gin.Context) { c.String(200, "ok"); c.AbortWithStatus(404) }, false, "500"},
	"error":          {func(c *gin.Context) { c.Error(errors.New("declined")) }, false, "402 declined"},
	"render-failure": {func(c *gin.Context) { c.JSON(200, func() {}) }, false, "402 json: unsupported"},
	"panic":          {func(c *gin.Context) { panic("bug") }, false, "500"},
	"late-panic":     {func(c *gin.Context) { c.String(200, "ok"); panic("bug") }, false, "500"},
}

// The handlers use the *gin.Context as their context, which hides the request's unless the adapter helps.
func TestGinCommitsOnlyASuccess(t *testing.T) {
	s := startService(t, vow.Config{})
	router := gin.New()
	router.Use(gin.RecoveryWithWriter(io.Discard), renderErrors, vowgin.Middleware(s.Client, internal))
	orders := router.Group("/", vowgin.Middleware(s.Client, vow.ServeOptions{Mode: vow.Required}))
	orders.POST("/:ending", func(c *gin.Context) {
		vow.Must(s.db.Exec(c, withdraw))
		ginEndings[c.Param("ending")].end(c)
	})
	address := serve(t, router)

	balance := 100
	for name, ending := range ginEndings {
		if ending.commits {
			balance -= 20
		}

		response := vow.Must(send(background, services, "POST", address+"/"+name, ""))
		expect(t, "the start of "+response, response[:min(len(response), len(ending.status))], ending.status)

		_, err := s.post(address+"/"+name, once)
		expect(t, "the caller's commit after "+name, err == nil, ending.commits)
		s.expectBalance(t, balance)
	}
}

func TestGinRollsBackAFailureThatLaterMiddlewareHandles(t *testing.T) {
	s := startService(t, vow.Config{})
	router := gin.New()
	router.Use(vowgin.Middleware(s.Client, internal), renderErrors, gin.RecoveryWithWriter(io.Discard))
	router.POST("/:ending", func(c *gin.Context) {
		vow.Must(s.db.Exec(c.Request.Context(), withdraw))
		ginEndings[c.Param("ending")].end(c)
	})
	address := serve(t, router)

	balance := 100
	for name, ending := range ginEndings {
		if ending.commits {
			balance -= 10
		}

		_, err := s.post(address+"/"+name, once)
		expect(t, "the caller's commit after "+name, err == nil, ending.commits)
		s.expectBalance(t, balance)
	}
}

func TestGinDoesNotRunTheHandlerForAnUntrustedCaller(t *testing.T) {
	s := startService(t, vow.Config{})
	router := gin.New()
	router.Use(vowgin.Middleware(s.Client, vow.ServeOptions{}))
	router.POST("/", func(*gin.Context) { t.Error("the handler has run") })

	_, err := s.post(serve(t, router), once)
	expectText(t, fmt.Sprint(err), "VOW-5063")
}

func TestGinContextCarriesTheTransactionToOtherServices(t *testing.T) {
	orders, payments := startService(t, vow.Config{}), startService(t, vow.Config{})
	paymentsURL := serve(t, paymentsHandler(payments.Client, payments.db))
	var attempts atomic.Int32

	router := gin.New()
	options := vow.ServeOptions{Mode: vow.Required, MaxAttempts: 2}
	router.POST("/", vowgin.Handler(orders.Client, options, func(c *gin.Context) {
		body := vow.Must(c.GetRawData())
		vow.Must(send(c, services, "POST", paymentsURL, ""))
		if attempts.Add(1) == 1 {
			_, err := orders.db.Exec(c, serializationFailure)
			c.AbortWithError(http.StatusInternalServerError, err)
			return
		}
		c.Data(http.StatusCreated, "text/plain", body)
	}))

	expect(t, "the response", vow.Must(send(background, services, "POST", serve(t, router), "order")), "201 order")
	payments.expectBalance(t, 110)
}

func TestGinMarksARequestWithoutATransaction(t *testing.T) {
	s := startService(t, vow.Config{})
	router := gin.New()
	router.Use(vowgin.Middleware(s.Client, internal))
	router.GET("/", func(c *gin.Context) {
		// AfterCommit rejects an unmarked context.
		_ = vow.AfterCommit(c, func(context.Context) error {
			c.String(http.StatusOK, "marked")
			return nil
		})
	})

	expect(t, "the response", vow.Must(send(background, services, "GET", serve(t, router), "")), "200 marked")
}
