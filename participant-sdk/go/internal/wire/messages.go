package wire

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"vow.invalid/vow/internal/errs"
)

// Object is the body of a request.
type Object map[string]any

// Set adds an optional field.
func (o Object) Set(present bool, name string, value any) {
	if present {
		o[name] = value
	}
}

// Marshal encodes JSON without Go's HTML escapes, so that other SDKs produce the same text.
func Marshal(value any) (json.RawMessage, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSpace(buffer.Bytes()), err
}

// Unmarshal leaves the target unchanged if there is no data or no target.
func Unmarshal(data []byte, target any) error {
	if len(data) == 0 || target == nil {
		return nil
	}
	return json.Unmarshal(data, target)
}

// Vote is the statement of a participant about one branch.
type Vote struct {
	XID string `json:"xid,omitempty"`
	Preparation
	Resource string `json:"resource"`
	Kind     string `json:"vote_kind"`
	Session  string `json:"session"`

	Enlistment uint64   `json:"enlistment,string,omitempty"` // of a shared branch
	Error      *Refusal `json:"error,omitempty"`
}

// Refusal is the error that a refused vote passes on to the initiator.
type Refusal struct {
	Code      string `json:"code"`
	Message   string `json:"message"`
	Remedy    string `json:"remedy"`
	Retryable bool   `json:"retryable"`
}

// NewRefusal describes the failure of a prepare.
func NewRefusal(err error) *Refusal {
	e := errs.As[*errs.Error](err)
	if e == nil {
		return &Refusal{Code: errs.Reasons["vote_refused"].Code, Message: errs.Brief(err)}
	}
	return &Refusal{e.Code, e.Message, e.Remedy, e.Retryable || e.Outcome == errs.Unknown}
}

// Action is the instruction in a command, or in the resolution of a branch that recovery has listed. A later
// coordinator may send others.
type Action string

// The actions of commands and resolutions.
const (
	Commit   Action = "commit"
	Rollback Action = "rollback"
)

// The actions of commands alone.
const (
	Prepare        Action = "prepare"
	ExecuteStep    Action = "execute_step"
	CompensateStep Action = "compensate_step"
	RunSaga        Action = "run_saga"
)

// The actions of resolutions alone.
const (
	NeedsOperator Action = "needs_operator"
	DeleteRows    Action = "delete_rows"
)

// Command is an instruction from the leader.
type Command struct {
	BranchID
	Action                Action
	Resource, Traceparent string
	Step                  StepTask
	Run                   RunTask
}

// StepTask is the step that a command executes or compensates.
type StepTask struct {
	Saga, Name          string
	Input, Output       json.RawMessage
	MayRefuse           bool `json:"may_refuse"`
	Compensable, Manual bool
}

// RunTask is the saga whose function a command runs.
type RunTask struct {
	Saga, Name string
	Input      json.RawMessage
	Steps      int
}

// Report is the result of a command.
type Report struct {
	BranchID
	Action    Action          `json:"action"`
	Completed bool            `json:"completed"`
	Error     string          `json:"error,omitempty"`
	Reassign  bool            `json:"reassign,omitempty"`
	Refused   bool            `json:"refused,omitempty"`
	Output    json.RawMessage `json:"output,omitempty"`
}

const (
	maxLabels     = 15
	maxLabelBytes = 128
)

var labelPattern = regexp.MustCompile(`^([\w.-]+)=[^\x00-\x1f\x7f]*$`)

// FormatLabels returns the labels as name=value, sorted by name.
func FormatLabels(labels map[string]string) (formatted []string, err error) {
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		label := name + "=" + labels[name]
		match := labelPattern.FindStringSubmatch(label)
		isValid := match != nil && match[1] == name && len(label) <= maxLabelBytes
		if !isValid || len(formatted) == maxLabels {
			return nil, errs.BadOptions.With(fmt.Sprintf("invalid label %q", label),
				"use at most 15 labels of up to 128 bytes, with names of letters, digits, '_', '.' and '-'")
		}
		formatted = append(formatted, label)
	}
	return formatted, nil
}
