// Package callstack inspects the callers of a function. Web frameworks reveal some events in no other way.
package callstack

import (
	"iter"
	"runtime"
	"strings"
)

const maxDepth = 64

// Frames yields the nearest callers, starting with the innermost.
func Frames() iter.Seq[runtime.Frame] {
	var callers [maxDepth]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])

	return func(yield func(runtime.Frame) bool) {
		for {
			frame, hasMore := frames.Next()
			if !yield(frame) || !hasMore {
				return
			}
		}
	}
}

// Has reports whether the qualified name of one of the nearest callers ends with the suffix.
func Has(suffix string) bool {
	for frame := range Frames() {
		if strings.HasSuffix(frame.Function, suffix) {
			return true
		}
	}
	return false
}

// IsHandlingPanic reports whether a panic has invoked the deferred function that is running, even if that function
// has recovered.
func IsHandlingPanic() bool { return Has("runtime.gopanic") }
