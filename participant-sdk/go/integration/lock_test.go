package integration

// This file tests named locks that are acquired inside a transaction.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"vow.invalid/vow"
)

func TestLockCannotBeReleasedBeforeItsTransactionCommits(t *testing.T) {
	s := startService(t, vow.Config{})
	withdrawLocked := func(ctx context.Context) error {
		defer vow.Must(s.Lock(ctx, s.name, vow.LockOptions{})).Unlock()
		return s.withdraw(ctx)
	}

	err := s.Run(background, "locked", withdrawLocked)
	expectText(t, expectCode(t, err, "VOW-5004").Message, "'"+s.name+"' was released before")
	expectCode(t, s.db.Local(background, withdrawLocked), "VOW-5004")

	_, err = s.post(s.route(t, vow.ServeOptions{}, func(_ http.ResponseWriter, r *http.Request) {
		_ = withdrawLocked(r.Context())
	}), once)
	expectText(t, fmt.Sprint(err), "was released before")

	// The function captures the context of a request that has no transaction.
	captured := s.route(t, vow.ServeOptions{}, func(_ http.ResponseWriter, r *http.Request) {
		expectCode(t, s.Run(r.Context(), "captured", func(ctx context.Context) error {
			defer vow.Must(s.Lock(r.Context(), s.name, vow.LockOptions{})).Unlock()
			return s.withdraw(ctx)
		}), "VOW-5004")
	})
	vow.Must(send(background, http.DefaultClient, "POST", captured, ""))

	decline := func(ctx context.Context) error { return cmp.Or(withdrawLocked(ctx), errDeclined) }
	expect(t, "the error of Run", s.Run(background, "declined", decline), errDeclined)
	expect(t, "the error of Local", s.db.Local(background, decline), errDeclined)
	s.expectBalance(t, 100)
}

func TestFencedOrUnrelatedLockCanBeReleasedInATransaction(t *testing.T) {
	s := startService(t, vow.Config{})
	fn := func(ctx context.Context) error {
		defer vow.Must(s.Lock(vow.WithoutTransaction(ctx), s.name+"-unrelated", vow.LockOptions{})).Unlock()
		lock := vow.Must(s.Lock(ctx, s.name, vow.LockOptions{}))
		defer lock.Unlock()

		_, err := s.Lock(ctx, s.name, vow.LockOptions{Try: true})
		expectError(t, err, vow.ErrLockTimeout)
		return errors.Join(s.db.Fence(ctx, lock), s.withdraw(ctx))
	}

	expectError(t, s.Run(background, "fenced", fn), nil)
	expectError(t, s.db.Local(background, fn), nil)
	s.expectBalance(t, 80)
}
