package session

import (
	"context"
	"sync"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/wire"
)

const (
	maxQueuedReports = 10_000
	reportPause      = 3 * time.Millisecond
	ReportDelay      = 20 * time.Millisecond // delays a report that nothing waits for
	NoDelay          = 0

	maxBatchBytes  = 400 << 10 // the estimated size at which a batch of reports is full
	reportOverhead = 200       // bytes of a report without its output and its error
	maxEscapeBytes = 6         // the longest encoding of one byte in a JSON string
)

type reportQueue struct {
	ready  chan struct{}
	urgent chan struct{} // ends the pause after a batch
	mu     sync.Mutex
	items  []wire.Report
}

// Report queues a result for at most the delay. A full queue drops it, and the leader resends its command.
func (c *Client) Report(r wire.Report, delay time.Duration) {
	q := &c.reports
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.items) < maxQueuedReports {
		q.items = append(q.items, r)
	}

	// The first report in the queue starts the timer for all that follow.
	if delay == NoDelay {
		async.Notify(q.ready)
	} else if len(q.items) == 1 {
		time.AfterFunc(delay, func() { async.Notify(q.ready) })
	}
}

// ReportUrgently is like Report, for a result that a caller waits for. It also skips the pause between two batches.
func (c *Client) ReportUrgently(r wire.Report) {
	c.Report(r, NoDelay)
	async.Notify(c.reports.urgent)
}

// keepReporting sends the queued reports until the client is closed.
func (c *Client) keepReporting() {
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.reports.ready:
		}

		s, err := c.Session(c.ctx)
		if err != nil {
			continue
		}

		// Close lets the last batch arrive, because no process may be left to repeat its commands.
		sent := c.sendReports(context.Background(), s)
		if !sent {
			continue
		}

		select {
		case <-c.ctx.Done():
		case <-c.reports.urgent:
		case <-time.After(reportPause):
		}
	}
}

// sendReports sends one batch, and reports whether there was one.
func (c *Client) sendReports(ctx context.Context, s *Session) bool {
	batch := c.reports.takeBatch()
	if len(batch) == 0 {
		return false
	}

	// A lost batch is not retried, because the leader resends its commands.
	r := Request{Path: "/v1/sessions/" + s.ID + "/reports", Body: wire.Object{"reports": batch}}
	if err := c.CallOn(ctx, s, r, nil); IsRejected(err) {
		c.config.Log.Warn("the coordinator rejected reports", "error", err)
	}
	return true
}

// takeBatch removes and returns the oldest reports, as many as fit into a request.
func (q *reportQueue) takeBatch() []wire.Report {
	q.mu.Lock()
	defer q.mu.Unlock()

	// This batch has the urgent reports so far.
	select {
	case <-q.urgent:
	default:
	}

	count, size := 0, 0
	for count < len(q.items) && size < maxBatchBytes {
		r := &q.items[count]
		size += reportOverhead + len(r.Output) + maxEscapeBytes*len(r.Error)
		count++
	}

	batch := q.items[:count]
	q.items = q.items[count:]
	if len(q.items) > 0 {
		async.Notify(q.ready)
	}
	return batch
}

// FlushReports sends the queued reports without their delay.
func (c *Client) FlushReports() { async.Notify(c.reports.ready) }
