package vowgin_test

import (
	"context"
	"net/http"
	"os"

	"github.com/gin-gonic/gin"

	"vow.invalid/vow"
	"vow.invalid/vow/vowgin"
)

// The parts of an application that the examples use.
var (
	client     *vow.Client
	placeOrder func(context.Context) error
)

func ExampleMiddleware() {
	trusted := vow.TrustHeader("X-Service-Token", os.Getenv("SERVICE_TOKEN"))

	router := gin.Default()
	router.Use(vowgin.Middleware(client, vow.ServeOptions{Trusted: trusted}))
	router.POST("/orders", func(c *gin.Context) {
		if err := placeOrder(c); err != nil {
			vow.WriteError(c.Writer, c.Request, err)
		}
	})
}

func ExampleHandler() {
	options := vow.ServeOptions{Mode: vow.Required, MaxAttempts: 3}

	router := gin.Default()
	router.POST("/orders", vowgin.Handler(client, options, func(c *gin.Context) {
		if err := placeOrder(c); err != nil {
			vow.WriteError(c.Writer, c.Request, err)
			return
		}
		c.Status(http.StatusCreated)
	}))
}
