package vow

import (
	"sync"

	"vow.invalid/vow/internal/wire"
)

const maxRemembered = 4096 // finished branches in one generation

// unfinished is the action with which a branch is released while its phase two is still open.
const unfinished wire.Action = ""

// branchTable keeps commands away from the branches that this process is working on.
type branchTable struct {
	mu              sync.Mutex
	inUse           map[string]func()      // by prepared name, with the function that waits for the release
	finished, older map[string]wire.Action // two generations of the action that finished each branch
}

// claim marks a branch as in use, and reports whether it was free. Otherwise a non-nil waiter runs after the
// release.
func (t *branchTable) claim(name string, waiter func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	_, used := t.inUse[name]
	if !used {
		t.inUse[name] = nil
	} else if waiter != nil {
		t.inUse[name] = waiter
	}
	return !used
}

func (t *branchTable) isEmpty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.inUse) == 0
}

func (t *branchTable) isInUse(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, used := t.inUse[name]
	return used
}

func (t *branchTable) wasFinished(name string, action wire.Action) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.finished[name] == action || t.older[name] == action
}

// release marks a branch as free, remembers how it was finished, and returns the function that waited for it.
func (t *branchTable) release(name string, finishedBy wire.Action) func() {
	t.mu.Lock()
	defer t.mu.Unlock()

	waiter := t.inUse[name]
	delete(t.inUse, name)

	if finishedBy != unfinished {
		if t.finished == nil || len(t.finished) == maxRemembered {
			t.older = t.finished
			t.finished = map[string]wire.Action{}
		}
		t.finished[name] = finishedBy
	}
	return waiter
}
