package fragments

import "context"

var (
	subscription        int
	charge, sendReceipt func(context.Context, int) error
	renew               func(context.Context) error
)
