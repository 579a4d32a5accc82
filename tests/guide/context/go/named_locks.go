package fragments

import (
	"context"

	"vow.invalid/vow/vowpgx"
)

var (
	orders       *vowpgx.Pool
	scheduleJobs func(context.Context) error
)
