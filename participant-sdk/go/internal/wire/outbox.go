package wire

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"hash/fnv"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"vow.invalid/vow/internal/errs"
)

const (
	maxKeyBytes     = 255
	maxPayloadBytes = 512 << 10
	maxHeaders      = 64
	maxHeaderBytes  = 8 << 10
	maxInboxBytes   = 128 // of a consumer, and of an ID

	keySlots = 250_000 // must be the same in all SDKs
)

var (
	topicPattern          = regexp.MustCompile(`^[\w.-]{1,249}$`)
	headerNamePattern     = regexp.MustCompile(`^[\w.-]{1,64}$`)
	reservedHeaderPattern = regexp.MustCompile(`^(id$|traceparent$|tx[_-]xid$|ce[_-]|vow-)`)
	traceparentPattern    = regexp.MustCompile(`^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$`)
)

// KeyLockName returns the name of the row of vow_fence that stands for a topic and key.
func KeyLockName(topic, key string) string {
	hash := fnv.New64a()
	fmt.Fprintf(hash, "%s/%s", topic, key)
	return fmt.Sprint("outbox/", hash.Sum64()%keySlots)
}

// invalidMessage returns the error for an argument of Publish or Once.
func invalidMessage(format string, args ...any) error {
	return errs.InvalidMessage.With(fmt.Sprintf(format, args...))
}

// CheckMessage returns an Error that names the first invalid argument, or nil.
func CheckMessage(topic, key string, payload []byte, headers map[string]string) error {
	if !topicPattern.MatchString(topic) || topic == "." || topic == ".." {
		return invalidMessage("the topic %.300q must have 1 to 249 letters, digits, '.', '_' and '-', "+
			"and must not be '.' or '..'", topic)
	}
	if len(payload) > maxPayloadBytes {
		return invalidMessage("the payload has %d bytes, but the limit is %d", len(payload), maxPayloadBytes)
	}
	return cmp.Or(checkText("key", key, maxKeyBytes), checkHeaders(headers))
}

// CheckInboxKey is like CheckMessage, for the arguments of Once.
func CheckInboxKey(consumer, id string) error {
	return cmp.Or(checkText("consumer", consumer, maxInboxBytes), checkText("ID", id, maxInboxBytes))
}

// checkText checks a key, a consumer or an ID.
func checkText(what, text string, maxBytes int) error {
	switch {
	case text == "" || len(text) > maxBytes:
		return invalidMessage("the %s has %d bytes, but must have 1 to %d", what, len(text), maxBytes)
	case !utf8.ValidString(text) || strings.ContainsRune(text, 0):
		return invalidMessage("the %s must be valid UTF-8 without U+0000", what)
	}
	return nil
}

func checkHeaders(headers map[string]string) error {
	isControl := func(r rune) bool { return r < ' ' || r == 0x7f }
	seen := map[string]bool{}
	size := 0

	for _, name := range slices.Sorted(maps.Keys(headers)) {
		value, lower := headers[name], strings.ToLower(name)
		switch {
		case !headerNamePattern.MatchString(name):
			return invalidMessage("the header name %.100q must have 1 to 64 letters, digits, '.', '_' and '-'", name)
		case reservedHeaderPattern.MatchString(lower):
			return invalidMessage("the header name %q is reserved", name)
		case seen[lower]:
			return invalidMessage("the header %q occurs twice, because names are not case-sensitive", name)
		case !utf8.ValidString(value) || strings.ContainsFunc(value, isControl):
			return invalidMessage("the header %q must be valid UTF-8 without control characters", name)
		}
		seen[lower] = true
		size += len(name) + len(value)
	}

	if len(headers) > maxHeaders || size > maxHeaderBytes {
		return invalidMessage("there are %d headers with %d bytes, but the limits are %d and %d",
			len(headers), size, maxHeaders, maxHeaderBytes)
	}
	return nil
}

// EncodeHeaders returns valid headers and the trace context as a JSON object in ASCII, or "" if there are none.
func EncodeHeaders(headers map[string]string, traceparent string) string {
	stored := map[string]string{}
	for name, value := range headers {
		stored[strings.ToLower(name)] = value
	}
	if traceparentPattern.MatchString(traceparent) {
		stored["traceparent"] = traceparent
	}
	if len(stored) == 0 {
		return ""
	}

	encoded, _ := Marshal(stored) // strings cannot fail

	var ascii []byte
	for _, unit := range utf16.Encode([]rune(string(encoded))) {
		if unit < utf8.RuneSelf {
			ascii = append(ascii, byte(unit))
		} else {
			ascii = fmt.Appendf(ascii, `\u%04x`, unit)
		}
	}
	return string(ascii)
}

// NewUUID returns a random UUID of version 4.
func NewUUID() string {
	var b [16]byte
	rand.Read(b[:])
	b[6] = b[6]&0x0f | 0x40
	b[8] = b[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
