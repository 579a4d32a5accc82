package fragments

import (
	"context"

	"github.com/jackc/pgx/v5/pgxpool"
)

var (
	pool   *pgxpool.Pool
	report func(context.Context) error
)
