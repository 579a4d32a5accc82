package vow

// The holder of a shared branch is the process that has it. A response names the holder, and later requests repeat
// that name, so that another instance of the service can forward them.
//
// A caller could forge the name, and make the service send a request anywhere. So the holder signs its address with a
// key from the database, which only the instances of the service can read.

import (
	"context"
	"crypto/hmac"

	"vow.invalid/vow/internal/wire"
)

// instance is this process, as a request has reached it.
type instance struct {
	service string
	url     string // empty if other instances cannot forward to it
}

// signHolder returns this process's name as the holder of the transaction's shared branch, or "" if it has none.
func (r *Resource) signHolder(ctx context.Context, xid string, own instance) string {
	if own.url == "" {
		return ""
	}
	key, hasKey := r.holderKey(ctx)
	if !hasKey {
		return ""
	}

	holder := wire.Holder{Process: r.process.id, URL: own.url}
	holder.Signature = holder.Sign(key, xid, own.service, r.escapedName)
	if !wire.IsValidHolder(holder.String()) {
		return "" // the address has the zone of an interface, which means nothing on another host
	}
	return holder.String()
}

// isAuthentic reports whether an instance of the service has signed the holder for this transaction and resource.
func (r *Resource) isAuthentic(ctx context.Context, holder wire.Holder, xid, service string) bool {
	key, hasKey := r.holderKey(ctx)
	return hasKey && hmac.Equal([]byte(holder.Signature), []byte(holder.Sign(key, xid, service, r.escapedName)))
}

func (r *Resource) holderKey(ctx context.Context) (key string, ok bool) {
	key, err := r.db.HolderKey(ctx)
	if err != nil {
		r.process.log.WarnContext(ctx, "cannot get the holder key, so shared calls are not forwarded between instances",
			"resource", r.name, "error", err)
	}
	return key, err == nil
}
