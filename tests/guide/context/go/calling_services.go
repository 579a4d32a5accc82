package fragments

import (
	"context"
	"net/http"

	"google.golang.org/grpc"
	"vow.invalid/vow/vowgrpc"
)

var (
	services        *http.Client
	mux             *http.ServeMux
	createOrder     http.Handler
	trusted         func(*http.Request) bool
	address, secret string
	credentials     grpc.DialOption
	send            func(context.Context, map[string]string) (map[string]string, error)
	requestHeader   func(string) string
	isTrusted       func() bool
	reserve         func(context.Context) error
)
