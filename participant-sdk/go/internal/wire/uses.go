package wire

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const maxHeaderUses = 1000

var (
	usePattern    = regexp.MustCompile(`^((?:[A-Za-z0-9._-]|%[0-9A-F]{2})+)=(?:([rsw])|s:(.+))$`)
	holderPattern = regexp.MustCompile(`^[A-Za-z0-9._:/\[\]-]{1,300}$`)
	escapedByte   = regexp.MustCompile(`[^A-Za-z0-9._-]+`)
)

// UseKind is the way in which a transaction has used a resource. Of two kinds, the greater prevails.
type UseKind int

// The kinds of uses.
const (
	Unused  UseKind = iota
	Read            // only read, or the work was reverted
	Shared          // written or locked in the shared branch
	Written         // written or locked in any other branch
)

// useLetters has the letter of each kind at its index.
const useLetters = " rsw"

// Use is an element of the header vow-resources.
type Use struct {
	Name   string // a result of EscapeName
	Kind   UseKind
	Holder string // may be empty, and is so unless the kind is Shared
}

// Uses is the content of the header vow-resources. Each name occurs once.
type Uses []Use

// EscapeName returns the name of a resource as the header has it.
func EscapeName(resource string) string {
	return escapedByte.ReplaceAllStringFunc(resource, func(run string) string {
		var escaped strings.Builder
		for _, b := range []byte(run) {
			fmt.Fprintf(&escaped, "%%%02X", b)
		}
		return escaped.String()
	})
}

func (list Uses) index(name string) int {
	return slices.IndexFunc(list, func(use Use) bool { return use.Name == name })
}

// KindOf returns the use of the resource with this escaped name.
func (list Uses) KindOf(name string) UseKind {
	if i := list.index(name); i >= 0 {
		return list[i].Kind
	}
	return Unused
}

// With returns a copy that includes further uses. A use without a holder leaves the earlier holder.
func (list Uses) With(others ...Use) Uses {
	list = slices.Clone(list)
	for _, use := range others {
		switch i := list.index(use.Name); {
		case i < 0:
			list = append(list, use)
		case use.Kind > list[i].Kind, use.Kind == list[i].Kind && use.Holder != "":
			list[i] = use
		}
	}
	return list
}

// WithoutReads returns a copy that has only the uses for a request.
func (list Uses) WithoutReads() Uses {
	return slices.DeleteFunc(slices.Clone(list), func(use Use) bool { return use.Kind == Read })
}

// String returns the value of the header.
func (list Uses) String() string {
	elements := []string{"1"}
	for _, use := range list {
		element := use.Name + "=" + string(useLetters[use.Kind])
		if use.Holder != "" {
			element += ":" + use.Holder
		}
		elements = append(elements, element)
	}
	return strings.Join(elements, ",")
}

// ParseUses parses the header vow-resources. An empty one has no uses.
func ParseUses(header string) (list Uses, ok bool) {
	if header == "" || header == "1" {
		return nil, true
	}
	elements, hasVersion := strings.CutPrefix(header, "1,")
	if !hasVersion {
		return nil, false
	}

	for element := range strings.SplitSeq(elements, ",") {
		use, isValid := parseUse(element)
		if !isValid || len(list) == maxHeaderUses || list.index(use.Name) >= 0 {
			return nil, false
		}
		list = append(list, use)
	}
	return list, true
}

func parseUse(element string) (use Use, ok bool) {
	parts := usePattern.FindStringSubmatch(element)
	if parts == nil {
		return use, false
	}

	name, letter, holder := parts[1], parts[2], parts[3]
	if holder != "" {
		return Use{Name: name, Kind: Shared, Holder: holder}, IsValidHolder(holder)
	}
	return Use{Name: name, Kind: UseKind(strings.Index(useLetters, letter))}, true
}

// IsValidHolder reports whether the header vow-resources can carry the text as a holder.
func IsValidHolder(text string) bool { return holderPattern.MatchString(text) }

// Holder is the process that has a shared branch, with the address at which other instances reach it.
type Holder struct{ Process, Signature, URL string }

// ParseHolder splits a holder into its parts, which only a valid signature makes trustworthy.
func ParseHolder(text string) (h Holder, ok bool) {
	parts := strings.SplitN(text, ":", 3)
	if len(parts) != 3 {
		return h, false
	}
	return Holder{Process: parts[0], Signature: parts[1], URL: parts[2]}, true
}

func (h Holder) String() string { return h.Process + ":" + h.Signature + ":" + h.URL }

// Sign returns the signature of the holder for one transaction, service and escaped name of a resource.
func (h Holder) Sign(key, xid, service, name string) string {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(strings.Join([]string{xid, service, name, h.Process, h.URL}, "\n")))
	return fmt.Sprintf("%.16x", mac.Sum(nil))
}
