package session

import (
	"context"
	"strconv"
	"sync"
	"time"

	"vow.invalid/vow/internal/wire"
)

// Session is a verified connection to the leader, through one endpoint.
type Session struct {
	ID          string   `json:"session"`
	ClusterID   uint64   `json:"cluster_id"`
	Incarnation uint64   `json:"incarnation"`
	Term        uint64   `json:"term"`
	MaxTimeoutS uint64   `json:"max_timeout_s"`
	Superseded  []uint64 `json:"superseded_incarnations"`

	SupportsLateVotes bool `json:"supports_late_votes"`

	mu       sync.Mutex // guards the fields of this paragraph
	Epoch    uint64     `json:"epoch"`
	ClockMs  int64      `json:"clock_ms"`
	received time.Time  // when ClockMs arrived
	sequence uint64

	endpoint string
	Ctx      context.Context    `json:"-"`
	End      context.CancelFunc `json:"-"` // makes the client replace the session
}

// nowMs estimates the time on the leader's clock. It requires s.mu.
func (s *Session) nowMs() int64 { return s.ClockMs + time.Since(s.received).Milliseconds() }

// LocalTime converts a time on the leader's clock.
func (s *Session) LocalTime(ms int64) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.received.Add(time.Duration(ms-s.ClockMs) * time.Millisecond)
}

// NextXID generates the xid of a native transaction.
func (s *Session) NextXID(timeout time.Duration) wire.XID {
	s.mu.Lock()
	defer s.mu.Unlock()

	id, _ := strconv.ParseUint(s.ID, 10, 64)
	s.sequence++
	return wire.XID{
		Cluster:  s.ClusterID,
		Term:     s.Term,
		BeginMs:  uint64(s.nowMs()),
		TimeoutS: s.TimeoutSeconds(timeout),
		Epoch:    s.Epoch,
		Session:  id,
		Sequence: s.sequence,
	}
}

// TimeoutSeconds rounds the timeout of a transaction up to seconds, within the cluster's limit.
func (s *Session) TimeoutSeconds(timeout time.Duration) uint64 {
	seconds := max((timeout+time.Second-1)/time.Second, 1)
	return min(uint64(seconds), s.MaxTimeoutS)
}

// observe takes the epoch and the leader's time from the response to a poll. The estimate of the clock only
// moves forward, because a response that was delayed shows an earlier time.
func (s *Session) observe(epoch uint64, clockMs int64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.Epoch = epoch
	if clockMs > s.nowMs() {
		s.ClockMs = clockMs
		s.received = time.Now()
	}
}

// knownEpoch returns the part of the cluster's history that the next session must continue.
func (s *Session) knownEpoch() wire.Object {
	s.mu.Lock()
	defer s.mu.Unlock()
	return wire.Object{"incarnation": s.Incarnation, "term": s.Term, "epoch": s.Epoch}
}
