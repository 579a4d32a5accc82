package fragments

import "context"

var checkout func(context.Context) error
