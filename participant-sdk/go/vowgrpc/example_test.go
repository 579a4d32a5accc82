package vowgrpc_test

import (
	"context"
	"fmt"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"vow.invalid/vow"
	"vow.invalid/vow/vowgrpc"
)

// The parts of an application that the examples use.
var (
	ctx    context.Context
	client *vow.Client

	// redeemCoupon calls a method of a generated client.
	redeemCoupon func(context.Context, ...grpc.CallOption) error
)

func ExampleUnaryClientInterceptor() {
	conn := vow.Must(grpc.NewClient("payments:9090",
		grpc.WithTransportCredentials(credentials.NewTLS(nil)),
		grpc.WithChainUnaryInterceptor(vowgrpc.UnaryClientInterceptor(vowgrpc.ClientOptions{}))))
	defer conn.Close()
}

func ExampleUnaryServerInterceptor() {
	options := vowgrpc.ServerOptions{Trusted: vowgrpc.TrustMetadata("x-service-token", os.Getenv("SERVICE_TOKEN"))}

	server := grpc.NewServer(grpc.ChainUnaryInterceptor(vowgrpc.UnaryServerInterceptor(client, options)))
	defer server.Stop()
}

func ExampleExpect() {
	err := client.Run(ctx, "place-order", func(ctx context.Context) error {
		err := redeemCoupon(ctx, vowgrpc.Expect(codes.NotFound))
		if status.Code(err) == codes.NotFound {
			return nil // the transaction commits without the coupon
		}
		return err
	})
	fmt.Println(err)
}
