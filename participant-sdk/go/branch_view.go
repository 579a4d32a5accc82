package vow

// branchView implements the interface database.Transaction for one request's use of an xa branch.
type branchView struct {
	txn             *transaction
	resource        *Resource
	responsesBefore int // the responses that had arrived when the use began
}

func (v branchView) CheckStatement() error {
	v.txn.mu.Lock()
	defer v.txn.mu.Unlock()
	return v.txn.uses.checkStatement(v.resource, v.txn.mode, v.responsesBefore)
}

func (v branchView) CallCount() uint32 {
	v.txn.mu.Lock()
	defer v.txn.mu.Unlock()
	return v.txn.calls
}

func (v branchView) HasBranchAfter(count uint32) bool {
	v.txn.mu.Lock()
	defer v.txn.mu.Unlock()
	return v.txn.callsUntilBranch > count
}

func (v branchView) LogLateWork(err error) { v.txn.logLateWork(err) }
