package vow_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"

	"vow.invalid/vow"
)

var services = &http.Client{Transport: &vow.Transport{Hosts: []string{"payments:8080"}}}

// charge calls the payments service.
func charge(ctx context.Context) error {
	response, err := services.Do(vow.Must(http.NewRequestWithContext(ctx, "POST", "http://payments:8080/charges", nil)))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return vow.CheckResponse(response)
}

// envelope is a request or a response of an application's own protocol.
type envelope struct {
	Headers map[string]string
	Problem *vow.Problem
}

// exchange sends a request of that protocol, and returns the response.
var exchange func(context.Context, envelope) (envelope, error)

func ExampleClient_Middleware() {
	routes := http.NewServeMux()
	routes.HandleFunc("POST /orders", func(w http.ResponseWriter, r *http.Request) {
		if err := placeOrder(r.Context()); err != nil {
			vow.WriteError(w, r, err)
		}
	})

	options := vow.ServeOptions{Trusted: vow.TrustHeader("X-Service-Token", os.Getenv("SERVICE_TOKEN"))}
	log.Fatal(http.ListenAndServe(":8080", client.Middleware(options)(routes)))
}

func ExampleTrustHeader() {
	trusted := vow.TrustHeader("X-Service-Token", "secret")

	fmt.Println(trusted(&http.Request{Header: http.Header{"X-Service-Token": {"secret"}}}))
	fmt.Println(trusted(&http.Request{}))
	// Output:
	// true
	// false
}

func ExampleWriteError() {
	http.HandleFunc("POST /reservations", func(w http.ResponseWriter, r *http.Request) {
		result, err := stock.ExecContext(r.Context(),
			"UPDATE item SET quantity = quantity - 1 WHERE name = 'lamp' AND quantity > 0")
		if err == nil && vow.Must(result.RowsAffected()) == 0 {
			err = &vow.Problem{Status: http.StatusConflict, Detail: "sold out"}
		}
		if err != nil {
			vow.WriteError(w, r, err)
		}
	})
}

func ExampleProblemOf() {
	problem := vow.ProblemOf(context.Background(), vow.Refuse("sold out"))

	fmt.Println(string(vow.Must(json.Marshal(problem))))
	// Output: {"status":422,"title":"Unprocessable Entity","detail":"sold out","retryable":false}
}

func ExampleTransport() {
	services := &http.Client{Transport: &vow.Transport{Hosts: []string{"payments:8080"}}}

	err := client.Run(ctx, "place-order", func(ctx context.Context) error {
		request := vow.Must(http.NewRequestWithContext(ctx, "POST", "http://payments:8080/charges", nil))
		request.Header.Set("X-Service-Token", os.Getenv("SERVICE_TOKEN"))

		response, err := services.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		return vow.CheckResponse(response)
	})
	fmt.Println(err)
}

func ExampleCheckResponse() {
	response := &http.Response{StatusCode: http.StatusServiceUnavailable, Status: "503 Service Unavailable"}

	problem := vow.CheckResponse(response).(*vow.Problem)
	fmt.Println(problem.Status, problem.Retryable)
	// Output: 503 true
}

func ExampleExpect() {
	err := client.Run(ctx, "place-order", func(ctx context.Context) error {
		// The order commits even if the service declines the charge with 402.
		err := charge(vow.Expect(ctx, http.StatusPaymentRequired))
		if problem, ok := err.(*vow.Problem); ok && problem.Status == http.StatusPaymentRequired {
			log.Print("the customer pays on delivery")
		} else if err != nil {
			return err
		}
		return placeOrder(ctx)
	})
	fmt.Println(err)
}

func ExampleSeata() {
	err := client.RunWith(ctx, "place-order", vow.RunOptions{Registered: true}, func(ctx context.Context) error {
		if err := charge(vow.Seata(ctx)); err != nil {
			return err
		}
		return placeOrder(ctx)
	})
	fmt.Println(err)
}

func ExampleCall() {
	err := client.Run(ctx, "checkout", func(ctx context.Context) error {
		return vow.Call(ctx, "orders", func(ctx context.Context, headers map[string]string) (map[string]string, error) {
			response, err := exchange(ctx, envelope{Headers: headers})
			if err != nil {
				return nil, err
			}
			if response.Problem != nil {
				return nil, response.Problem
			}
			return response.Headers, nil
		})
	})
	fmt.Println(err)
}

func ExampleClient_Serve() {
	var request envelope // as received from a connection with an authenticated service

	in := vow.Incoming{
		Name:    "place-order",
		Header:  func(name string) string { return request.Headers[name] },
		Trusted: func() bool { return true },
	}
	headers, err := client.Serve(ctx, in, placeOrder)

	response := envelope{Headers: headers}
	if err != nil {
		response.Problem = vow.ProblemOf(ctx, err)
	}
	fmt.Println(response)
}
