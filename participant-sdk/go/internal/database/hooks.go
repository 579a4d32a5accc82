package database

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
)

// hookContext records the values that a pool reads from a context while it supplies a connection. A hook of the
// application may configure the connection with them, as by setting the search path of the current tenant.
type hookContext struct {
	context.Context

	mu     sync.Mutex // a pool may connect on another goroutine
	inputs []sqlconn.HookInput
}

func (c *hookContext) Value(key any) any {
	value := c.Context.Value(key)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.inputs = append(c.inputs, sqlconn.HookInput{Key: key, Value: value})
	return value
}

func (c *hookContext) recorded() []sqlconn.HookInput {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.inputs)
}

// checkHookInputs rejects a statement for which the pool's hooks may have configured the connection differently. tx
// is nil in autocommit mode.
func (a *Access) checkHookInputs(ctx context.Context, tx *Tx) error {
	if tx != nil {
		ctx = tx.Ctx // without Vow, its begin would have taken the connection
	}

	for _, input := range a.Conn.HookInputs {
		value := ctx.Value(input.Key)
		if (isData(value) || isData(input.Value)) && !reflect.DeepEqual(value, input.Value) {
			return errs.PoolHook.With(a.DB.Name)
		}
	}
	return nil
}

// isData reports whether the value could identify a tenant. Objects with private state cannot be compared. They are
// typically spans, loggers and parent contexts, which drivers read too, and which differ between statements.
func isData(value any) bool {
	t := reflect.TypeOf(value)
	if t == nil {
		return false
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}

	switch t.Kind() {
	case reflect.Func, reflect.Chan:
		return false
	case reflect.Struct:
		for i := range t.NumField() {
			if field := t.Field(i); !field.IsExported() || field.Type.Kind() == reflect.Func {
				return false
			}
		}
	}
	return true
}
