package vowsql

// This file calls a driver as database/sql would, through whichever of its optional interfaces it has.

import (
	"context"
	"database/sql/driver"
	"fmt"
)

// execDirectly returns driver.ErrSkip if the driver requires a prepared statement.
func execDirectly(ctx context.Context, conn driver.Conn, query string, args []driver.NamedValue,
) (driver.Result, error) {
	execer, ok := conn.(driver.ExecerContext)
	if !ok {
		return nil, driver.ErrSkip
	}

	args, err := convert(conn, nil, args)
	if err != nil {
		return nil, err
	}
	return execer.ExecContext(ctx, query, args)
}

// queryDirectly returns driver.ErrSkip if the driver requires a prepared statement.
func queryDirectly(ctx context.Context, conn driver.Conn, query string, args []driver.NamedValue,
) (driver.Rows, error) {
	queryer, ok := conn.(driver.QueryerContext)
	if !ok {
		return nil, driver.ErrSkip
	}

	args, err := convert(conn, nil, args)
	if err != nil {
		return nil, err
	}
	return queryer.QueryContext(ctx, query, args)
}

func prepare(ctx context.Context, conn driver.Conn, query string) (driver.Stmt, error) {
	if preparer, ok := conn.(driver.ConnPrepareContext); ok {
		return preparer.PrepareContext(ctx, query)
	}
	return conn.Prepare(query)
}

func execPrepared(ctx context.Context, conn driver.Conn, stmt driver.Stmt, args []driver.NamedValue,
) (driver.Result, error) {
	args, err := convert(conn, stmt, args)
	if err != nil {
		return nil, err
	}

	if execer, ok := stmt.(driver.StmtExecContext); ok {
		return execer.ExecContext(ctx, args)
	}
	return stmt.Exec(valuesOf[driver.Value](args))
}

func queryPrepared(ctx context.Context, conn driver.Conn, stmt driver.Stmt, args []driver.NamedValue,
) (driver.Rows, error) {
	args, err := convert(conn, stmt, args)
	if err != nil {
		return nil, err
	}

	if queryer, ok := stmt.(driver.StmtQueryContext); ok {
		return queryer.QueryContext(ctx, args)
	}
	return stmt.Query(valuesOf[driver.Value](args))
}

func valuesOf[V any](args []driver.NamedValue) []V {
	values := make([]V, len(args))
	for i, arg := range args {
		values[i], _ = arg.Value.(V) // fails only for nil
	}
	return values
}

// convert returns the application's arguments as values that the driver accepts. stmt may be nil.
func convert(conn driver.Conn, stmt driver.Stmt, args []driver.NamedValue) ([]driver.NamedValue, error) {
	checker, ok := stmt.(driver.NamedValueChecker)
	if !ok {
		checker, _ = conn.(driver.NamedValueChecker)
	}

	converted := make([]driver.NamedValue, 0, len(args))
	for _, original := range args {
		converted = append(converted, original)
		arg := &converted[len(converted)-1]
		arg.Ordinal = len(converted)

		err := driver.ErrSkip
		if checker != nil {
			err = checker.CheckNamedValue(arg)
		}
		if err == driver.ErrSkip {
			arg.Value, err = driver.DefaultParameterConverter.ConvertValue(arg.Value)
		}

		if err == driver.ErrRemoveArgument {
			converted = converted[:len(converted)-1]
		} else if err != nil {
			return nil, fmt.Errorf("sql: converting argument $%d type: %w", original.Ordinal, err)
		}
	}
	return converted, nil
}
