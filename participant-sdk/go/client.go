package vow

import "sync"

// Client is the connection of a process to a cluster. Until it is closed, it finishes branches, recovers
// abandoned ones, and runs saga steps in the background.
type Client struct {
	*process
	resources map[string]*Resource
	leases    leaseKeeper
	running   sync.Map // the keys of the steps and sagas in progress
	closeOnce sync.Once
}
