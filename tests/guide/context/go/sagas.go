package fragments

import "context"

var sendMail func(ctx context.Context, address, idempotencyKey string) error
