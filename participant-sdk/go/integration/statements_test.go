package integration

// This file tests the statements that Vow rejects or amends because a Tx has no transaction of its own.

import (
	"context"
	"testing"

	"vow.invalid/vow"
)

func TestSQLThatEndsTheTransactionIsNotSent(t *testing.T) {
	forEachDriver(t, func(t *testing.T, client *vow.Client, db database) {
		for _, statement := range []string{"COMMIT", "SELECT 1; /* done */ end", "BEGIN; " + withdraw + "; COMMIT"} {
			fn := func(ctx context.Context) error {
				expectError(t, db.withdraw(ctx), nil)
				_, err := db.ExecContext(ctx, statement)
				expectText(t, expectCode(t, err, "VOW-5004").Remedy, "not with SQL")
				return nil
			}
			expectCode(t, client.Run(background, "commit", fn), "VOW-5004")
			expectCode(t, db.Local(background, fn), "VOW-5004")
			db.expectBalance(t, 100)
		}
	})
}
