// Package wire has the formats of the participant protocol: names, headers, and the bodies of requests and
// messages. It does no I/O.
package wire

import (
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
)

const (
	digits    = "0123456789abcdefghijklmnopqrstuv"
	nonceBits = 40
	maxNonce  = 1<<nonceBits - 1

	xidBytes          = 25
	xidDigits         = 40
	MaxTerm           = 1<<28 - 1
	MaxSequence       = 1<<28 - 1
	maxHeaderBranches = 1000
)

var (
	xidEncoding = base32.NewEncoding(digits)
	xidWidths   = [...]int{32, 28, 42, 18, 24, 28, 28} // in bits, in the order of XID

	contextPattern  = regexp.MustCompile(`^1\.([0-9a-v]{40})\.([0-9a-f]{16})(?:\..*)?$`)
	branchPattern   = regexp.MustCompile(`^1\.([0-9a-z_-]{1,10})\.([0-9]{1,13})$`)
	preparedPattern = regexp.MustCompile(`^vow\.([0-9a-v]{40})\.([0-9a-z_-]{1,10})\.([0-9a-v]{8})$`)
)

// XID is a transaction ID, as its parts.
type XID struct{ Cluster, Term, BeginMs, TimeoutS, Epoch, Session, Sequence uint64 }

// String packs the fields, most significant bit first, and encodes them in base 32.
func (x XID) String() string {
	values := [...]uint64{x.Cluster, x.Term, x.BeginMs, x.TimeoutS, x.Epoch, x.Session, x.Sequence}

	var raw [xidBytes]byte
	at := 0
	for i, value := range values {
		for bit := xidWidths[i] - 1; bit >= 0; bit-- {
			raw[at/8] |= byte(value>>bit&1) << (7 - at%8)
			at++
		}
	}
	return xidEncoding.EncodeToString(raw[:])
}

func ParseXID(text string) (x XID, ok bool) {
	raw, err := xidEncoding.DecodeString(text)
	if err != nil || len(text) != xidDigits || len(raw) != xidBytes {
		return x, false
	}

	at := 0
	fields := [...]*uint64{&x.Cluster, &x.Term, &x.BeginMs, &x.TimeoutS, &x.Epoch, &x.Session, &x.Sequence}
	for i, field := range fields {
		for range xidWidths[i] {
			bit := raw[at/8] >> (7 - at%8) & 1
			*field = *field<<1 | uint64(bit)
			at++
		}
	}
	return x, true
}

func (x XID) DeadlineMs() int64 { return int64(x.BeginMs + 1000*x.TimeoutS) }
func (x XID) Registered() bool  { return x.Session>>27 == 1 }

// Preparation identifies one attempt to prepare a branch of a transaction.
type Preparation struct {
	Branch string `json:"branch"`
	Nonce  uint64 `json:"nonce"`
}

// IsBarrier reports whether the branch is a try.
func (p Preparation) IsBarrier() bool { return strings.HasPrefix(p.Branch, "-") }

func NewNonce() uint64 { return 1 + rand.Uint64N(maxNonce) }

// BranchID identifies a preparation globally.
type BranchID struct {
	XID         string `json:"xid"`
	Preparation `json:"preparation"`
}

// NewBranchID returns the ID of a new attempt to prepare the branch.
func NewBranchID(xid, branch string) BranchID { return BranchID{xid, Preparation{branch, NewNonce()}} }

// IsValid reports whether the ID has the form of a prepared name, so that its parts are safe in SQL.
func (id BranchID) IsValid() bool {
	return preparedPattern.MatchString(id.String()) && id.Nonce <= maxNonce
}

// Key is the same for all preparations of the branch.
func (id BranchID) Key() string { return id.XID + "." + id.Branch }

// String returns the prepared name.
func (id BranchID) String() string {
	nonce := binary.BigEndian.AppendUint64(nil, id.Nonce)[3:] // the low 40 bits
	return "vow." + id.Key() + "." + xidEncoding.EncodeToString(nonce)
}

func ParsePreparedName(name string) (id BranchID, ok bool) {
	parts := preparedPattern.FindStringSubmatch(name)
	if parts == nil {
		return id, false
	}
	nonce, _ := strconv.ParseUint(parts[3], 32, 64)
	return BranchID{parts[1], Preparation{parts[2], nonce}}, nonce != 0
}

func FormatContext(xid string, path uint64) string { return fmt.Sprintf("1.%s.%016x", xid, path) }

func ParseContext(header string) (xid string, path uint64, ok bool) {
	parts := contextPattern.FindStringSubmatch(header)
	if parts == nil {
		return "", 0, false
	}
	path, _ = strconv.ParseUint(parts[2], 16, 64)
	return parts[1], path, true
}

func FormatBranches(list []Preparation) string {
	if len(list) == 0 {
		return "1"
	}

	var items []string
	for _, p := range list {
		items = append(items, fmt.Sprintf("1.%s.%d", p.Branch, p.Nonce))
	}
	return strings.Join(items, ",")
}

func ParseBranches(header string) (list []Preparation, ok bool) {
	if header == "1" {
		return nil, true
	}

	for item := range strings.SplitSeq(header, ",") {
		parts := branchPattern.FindStringSubmatch(item)
		if parts == nil || len(list) == maxHeaderBranches {
			return nil, false
		}
		nonce, err := strconv.ParseUint(parts[2], 10, nonceBits)
		if err != nil {
			return nil, false
		}
		list = append(list, Preparation{parts[1], nonce})
	}
	return list, true
}

// CallPath returns the path of the call with this index, made by the service at path.
func CallPath(path uint64, index uint32) uint64 {
	data := binary.LittleEndian.AppendUint64(nil, path)
	data = binary.LittleEndian.AppendUint32(data, index)
	return xxh3(data, 0)
}

// BranchName returns the name of the resource's xa branch in the service at path.
func BranchName(path uint64, resource string) string {
	var name [10]byte
	hash := xxh3([]byte(resource), path)
	for i := range name {
		name[i] = digits[hash>>(5*i)&31]
	}
	return string(name[:])
}

// BarrierName returns the name of the try with this index. The dash distinguishes it from an xa branch.
func BarrierName(path uint64, resource string, index uint32) string {
	return "-" + BranchName(CallPath(path, index), resource)[:9]
}

// ResourceScope separates the markers and the expiry bounds of the clusters and resources that share a table.
func ResourceScope(cluster uint64, resource string) int64 {
	hash := fnv.New64a()
	fmt.Fprintf(hash, "%d.%s", cluster, resource)
	return int64(hash.Sum64())
}

// LastXID returns the greatest xid of the term. The cluster ID and the term fill the first 12 digits.
func LastXID(cluster, term uint64) string {
	return XID{Cluster: cluster, Term: term}.String()[:12] + strings.Repeat("v", 28)
}
