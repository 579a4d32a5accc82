package fragments

import "context"

var buyLamp func(context.Context) error
