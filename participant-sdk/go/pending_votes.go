package vow

import "time"

// maxPendingVotes is the number at which a process is saturated. It then gains no time by responding first, and saves
// the enlistment.
const maxPendingVotes = 8

// pendingVotes has an element for each prepare that follows its response.
type pendingVotes chan struct{}

func (p pendingVotes) reserve() bool {
	select {
	case p <- struct{}{}:
		return true
	default:
		return false
	}
}

// drain waits for the pending votes, and admits no further one.
func (p pendingVotes) drain(timeout time.Duration) {
	expired := time.After(timeout)
	for range cap(p) {
		select {
		case p <- struct{}{}:
		case <-expired:
			return
		}
	}
}
