package vow

// This file forwards a shared call that a load balancer has sent to another instance than the one with the branch.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// hopByHopHeaders describe one connection, as do those that the header Connection names.
var hopByHopHeaders = []string{
	"Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Proxy-Connection",
	"Te", "Trailer", "Transfer-Encoding", "Upgrade",
}

// instanceOf returns this process as the request has reached it. The URL never comes from a header, which the caller
// could choose.
func (p *process) instanceOf(r *http.Request) instance {
	own := instance{service: cmp.Or(p.config.Service, strings.ToLower(r.Host)), url: p.config.InstanceURL}

	local, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	switch {
	case own.url != "" || !isTCP:
	case r.TLS != nil:
		own.url = "https://" + local.String()
	default:
		own.url = "http://" + local.String()
	}
	return own
}

// forwarding is a request on its way to the holder of its shared branch.
type forwarding struct {
	request  *http.Request
	txn      *transaction // supplies the name and the deadline, and never runs
	resource *Resource
	holder   *url.URL
}

// findHolder returns nil unless another process must run the request. It leaves all errors to [Client.Serve].
func (c *Client) findHolder(r *http.Request, in Incoming) *forwarding {
	ctx := r.Context()
	if in.Header(callsHeader) != SharedCalls.String() || in.Header(forwardedHeader) != "" || !in.HasTransaction() {
		return nil
	}
	if t := transactionOf(ctx); t != nil && t.isServing(in) {
		return nil // outer middleware has decided
	}

	uses, _ := wire.ParseUses(in.Header(resourcesHeader))
	p, err := in.position()
	if err != nil || p.xid.Registered() {
		return nil
	}

	for _, use := range uses {
		holder, hasHolder := wire.ParseHolder(use.Holder)
		resource := c.resourceByEscapedName(use.Name)
		if !hasHolder || resource == nil || holder.Process == c.id {
			continue
		}
		if !in.Trusted() {
			return nil
		}
		if !resource.isAuthentic(ctx, holder, p.xid.String(), in.instance.service) {
			continue
		}

		// This process's own address means that the holder has restarted, or shares its port.
		address, err := url.Parse(holder.URL)
		if err != nil || holder.URL == in.instance.url || (r.TLS != nil && address.Scheme != "https") {
			return nil
		}

		t, err := c.accept(ctx, in)
		if err != nil {
			return nil
		}
		return &forwarding{request: r, txn: t, resource: resource, holder: address}
	}
	return nil
}

func (c *Client) resourceByEscapedName(name string) *Resource {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, r := range c.resources {
		if r.escapedName == name {
			return r
		}
	}
	return nil
}

// relay sends the request to the holder, and writes its response to w. After an error, it has written nothing.
func (f *forwarding) relay(w http.ResponseWriter, maxBody int) error {
	ctx, cancel := context.WithDeadline(f.request.Context(), f.txn.deadline)
	defer cancel()

	body, err := f.readAll(f.request.Body, maxBody)
	if err != nil {
		return err
	}

	response, err := f.transport().RoundTrip(f.copyRequest(ctx, body))
	if err != nil {
		return errs.SharedBranchUnreachable.With(f.resource.name, err)
	}
	defer response.Body.Close()

	body, err = f.readAll(response.Body, maxBody)
	if err != nil {
		return err
	}

	maps.Copy(w.Header(), endToEnd(response.Header))
	w.WriteHeader(response.StatusCode)
	_, _ = w.Write(body) // a caller without the response rolls back
	return nil
}

func (f *forwarding) readAll(body io.Reader, limit int) ([]byte, error) {
	if body == nil {
		return nil, nil
	}

	data, err := io.ReadAll(io.LimitReader(body, int64(limit)+1))
	switch {
	case err != nil:
		return nil, errs.SharedBranchUnreachable.With(f.resource.name, err)
	case len(data) > limit:
		return nil, errs.BodyTooLarge.With(f.txn.name, limit)
	}
	return data, nil
}

// transport returns one that uses no proxy and a new connection. net/http repeats requests only on reused ones.
func (f *forwarding) transport() *http.Transport {
	transport := &http.Transport{DisableKeepAlives: true, DisableCompression: true}

	// A discovered address is an IP, for which the service's certificate is rarely valid.
	if f.txn.process.config.InstanceURL == "" {
		serviceURL := url.URL{Host: f.request.Host}
		transport.TLSClientConfig = &tls.Config{ServerName: serviceURL.Hostname()}
	}
	return transport
}

// copyRequest returns the request for the holder. Only the path and the query of its URL come from the caller.
func (f *forwarding) copyRequest(ctx context.Context, body []byte) *http.Request {
	r := f.request

	// The holder routes the request from the start, so undo changes such as those of http.StripPrefix.
	target, err := url.ParseRequestURI(r.RequestURI)
	if err != nil {
		target = r.URL
	}
	address := &url.URL{Scheme: f.holder.Scheme, Host: f.holder.Host}
	address.Path, address.RawPath, address.RawQuery = target.Path, target.RawPath, target.RawQuery

	header := endToEnd(r.Header)
	header.Set(forwardedHeader, "1")
	header.Set("User-Agent", r.UserAgent()) // an empty one suppresses that of net/http

	request := &http.Request{Method: r.Method, URL: address, Host: r.Host, Header: header}
	if len(body) > 0 {
		request.Body = io.NopCloser(bytes.NewReader(body))
		request.ContentLength = int64(len(body))
	}
	return request.WithContext(ctx)
}

// endToEnd returns a copy without the hop-by-hop headers.
func endToEnd(header http.Header) http.Header {
	kept := header.Clone()
	for name := range strings.SplitSeq(strings.Join(header.Values("Connection"), ","), ",") {
		kept.Del(strings.TrimSpace(name))
	}
	for _, name := range hopByHopHeaders {
		kept.Del(name)
	}
	return kept
}
