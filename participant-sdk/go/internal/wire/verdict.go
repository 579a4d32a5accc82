package wire

import (
	"cmp"
	"slices"

	"vow.invalid/vow/internal/errs"
)

// Verdict is the coordinator's response about a transaction.
type Verdict struct {
	Verdict, Reason, Message string
	Unfinished               int // branches that have not confirmed the outcome

	// These are the error of a branch that has refused, if there is a message.
	Code, Remedy string
	Retryable    bool
}

func (v Verdict) String() string {
	cause := v.Reason
	if cause == "" || cause == "none" {
		cause = v.Verdict
	}
	if v.Message != "" {
		cause += " (" + v.Message + ")"
	}
	return cause
}

// IsFinal reports whether repeating the request would not change the verdict.
func (v Verdict) IsFinal() bool {
	return v.IsOutcome() || v.Verdict == "accepted" || v.isRejection()
}

// isRejection reports whether the coordinator has rejected the request, which says nothing about the outcome.
func (v Verdict) isRejection() bool {
	return slices.Contains([]string{"overloaded", "invalid", "denied", "wrong_cluster"}, v.Verdict)
}

// IsOutcome reports whether the verdict shows that the transaction has ended.
func (v Verdict) IsOutcome() bool {
	return slices.Contains([]string{"committed", "rolled_back", "nothing_to_commit", "forgotten"}, v.Verdict)
}

// AsError returns the error for a transaction that is not known to have committed.
func (v Verdict) AsError(name string, outcome errs.Outcome) *errs.Error {
	reason := errs.Reasons[v.Reason]
	t := errs.Template{Outcome: outcome}

	// The reason has a more specific code than the verdict.
	if outcome == errs.RolledBack {
		verdict := "rolled_back"
		if v.isRejection() {
			verdict = v.Verdict
		}
		t.Code = cmp.Or(reason.Code, errs.VerdictCodes[verdict])
		t.Class = errs.ErrRolledBack
		t.Retryable = reason.Retryable || v.Verdict == "overloaded"
		t.Message = "'%v' was not committed: %v"
	} else {
		t.Code = errs.InDoubt.Code
		if v.Verdict == "forgotten" {
			t.Code = cmp.Or(reason.Code, errs.VerdictCodes[v.Verdict])
		}
		t.Class = errs.ErrOutcomeUnknown
		t.Message = "the outcome of '%v' is unknown: the last response was %v"
		t.Remedy = "do not retry; call Client.WaitForOutcome to get the outcome; "
	}

	t.Remedy += "see `vow explain " + t.Code + "`"
	err := t.With(name, v)

	// The texts of a participant must not pass through the template.
	if outcome == errs.RolledBack && v.Reason == "vote_refused" && v.Message != "" {
		err.Code, err.Remedy, err.Retryable = v.Code, v.Remedy, v.Retryable
	} else if v.Reason == "vote_missing" || v.Reason == "vote_not_listed" {
		err.Remedy = cmp.Or(v.Remedy, err.Remedy)
	}
	return err
}
