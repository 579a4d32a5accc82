package vowecho_test

import (
	"context"
	"net/http"
	"os"

	"github.com/labstack/echo/v4"

	"vow.invalid/vow"
	"vow.invalid/vow/vowecho"
)

// The parts of an application that the example uses.
var (
	client     *vow.Client
	placeOrder func(context.Context) error
)

func ExampleMiddleware() {
	trusted := vow.TrustHeader("X-Service-Token", os.Getenv("SERVICE_TOKEN"))

	e := echo.New()
	e.Use(vowecho.Middleware(client, vow.ServeOptions{Trusted: trusted}))
	e.POST("/orders", func(c echo.Context) error {
		if err := placeOrder(c.Request().Context()); err != nil {
			return err
		}
		return c.NoContent(http.StatusCreated)
	})
}
