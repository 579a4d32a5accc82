package fragments

import "context"

var buy func(context.Context) error
