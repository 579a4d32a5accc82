package vow

import (
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"math/bits"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
)

const (
	digits   = "0123456789abcdefghijklmnopqrstuv"
	maxNonce = 1<<40 - 1

	xidBytes          = 25
	xidDigits         = 40
	maxSequence       = 1<<28 - 1
	maxHeaderBranches = 1000
)

var (
	xidEncoding = base32.NewEncoding(digits)
	xidWidths   = [...]int{32, 28, 42, 18, 24, 28, 28} // in bits, in the order of xidFields

	contextPattern  = regexp.MustCompile(`^1\.([0-9a-v]{40})\.([0-9a-f]{16})(?:\..*)?$`)
	branchPattern   = regexp.MustCompile(`^1\.([0-9a-z_-]{1,10})\.([0-9]{1,13})$`)
	preparedPattern = regexp.MustCompile(`^vow\.([0-9a-v]{40})\.([0-9a-z_-]{1,10})\.([0-9a-v]{8})$`)
)

// xidFields are the parts of a transaction ID.
type xidFields struct{ cluster, term, beginMs, timeoutS, epoch, session, sequence uint64 }

// String packs the fields, most significant bit first, and encodes them in base 32.
func (x xidFields) String() string {
	values := [...]uint64{x.cluster, x.term, x.beginMs, x.timeoutS, x.epoch, x.session, x.sequence}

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

func parseXID(text string) (x xidFields, ok bool) {
	raw, err := xidEncoding.DecodeString(text)
	if err != nil || len(text) != xidDigits || len(raw) != xidBytes {
		return x, false
	}

	at := 0
	fields := [...]*uint64{&x.cluster, &x.term, &x.beginMs, &x.timeoutS, &x.epoch, &x.session, &x.sequence}
	for i, field := range fields {
		for range xidWidths[i] {
			bit := raw[at/8] >> (7 - at%8) & 1
			*field = *field<<1 | uint64(bit)
			at++
		}
	}
	return x, true
}

func (x xidFields) deadlineMs() int64 { return int64(x.beginMs + 1000*x.timeoutS) }
func (x xidFields) registered() bool  { return x.session>>27 == 1 }

// preparation identifies one attempt to prepare a branch of a transaction.
type preparation struct {
	Branch string `json:"branch"`
	Nonce  uint64 `json:"nonce"`
}

func newNonce() uint64 { return 1 + rand.Uint64N(maxNonce) }

// branchID identifies a preparation globally.
type branchID struct {
	XID         string `json:"xid"`
	preparation `json:"preparation"`
}

func (id branchID) isBarrier() bool { return strings.HasPrefix(id.Branch, "-") }

// key is the same for all preparations of the branch.
func (id branchID) key() string { return id.XID + "." + id.Branch }

// String returns the prepared name.
func (id branchID) String() string {
	nonce := binary.BigEndian.AppendUint64(nil, id.Nonce)[3:] // the low 40 bits
	return "vow." + id.key() + "." + xidEncoding.EncodeToString(nonce)
}

func parsePreparedName(name string) (id branchID, ok bool) {
	parts := preparedPattern.FindStringSubmatch(name)
	if parts == nil {
		return id, false
	}
	nonce, _ := strconv.ParseUint(parts[3], 32, 64)
	return branchID{parts[1], preparation{parts[2], nonce}}, nonce != 0
}

func formatContext(xid string, path uint64) string { return fmt.Sprintf("1.%s.%016x", xid, path) }

func parseContext(header string) (xid string, path uint64, ok bool) {
	parts := contextPattern.FindStringSubmatch(header)
	if parts == nil {
		return "", 0, false
	}
	path, _ = strconv.ParseUint(parts[2], 16, 64)
	return parts[1], path, true
}

func formatBranches(list []preparation) string {
	if len(list) == 0 {
		return "1"
	}

	var items []string
	for _, p := range list {
		items = append(items, fmt.Sprintf("1.%s.%d", p.Branch, p.Nonce))
	}
	return strings.Join(items, ",")
}

func parseBranches(header string) (list []preparation, ok bool) {
	if header == "1" {
		return nil, true
	}

	for item := range strings.SplitSeq(header, ",") {
		parts := branchPattern.FindStringSubmatch(item)
		if parts == nil || number(parts[2]) > maxNonce || len(list) == maxHeaderBranches {
			return nil, false
		}
		list = append(list, preparation{parts[1], uint64(number(parts[2]))})
	}
	return list, true
}

// number returns the value of a decimal integer, or 0.
func number(text string) int64 {
	value, _ := strconv.ParseInt(text, 10, 64)
	return value
}

// callPath returns the path of the call with this index, made by the service at path.
func callPath(path uint64, index uint32) uint64 {
	data := binary.LittleEndian.AppendUint64(nil, path)
	data = binary.LittleEndian.AppendUint32(data, index)
	return xxh3(data, 0)
}

// branchName returns the name of the resource's xa branch in the service at path.
func branchName(path uint64, resource string) string {
	var name [10]byte
	hash := xxh3([]byte(resource), path)
	for i := range name {
		name[i] = digits[hash>>(5*i)&31]
	}
	return string(name[:])
}

// barrierName returns the name of the try with this index. The dash distinguishes it from an xa branch.
func barrierName(path uint64, resource string, index uint32) string {
	return "-" + branchName(callPath(path, index), resource)[:9]
}

func fnv1a(text string) uint64 {
	hash := fnv.New64a()
	hash.Write([]byte(text))
	return hash.Sum64()
}

// xxh3 computes XXH3_64bits_withSeed for 1 to 64 bytes.
func xxh3(data []byte, seed uint64) uint64 {
	// The start of the algorithm's default secret.
	key := [...]uint64{
		0xbe4ba423396cfeb8, 0x1cad21f72c81017c, 0xdb979083e96dd4de, 0x1f67b3b7a4a44072,
		0x78e5c0cc4ee679cb, 0x2172ffcc7dd05a82, 0x8e2443f7744608b8, 0x4c263a81e69035e0,
	}
	n := uint64(len(data))

	u32 := func(at uint64) uint64 { return uint64(binary.LittleEndian.Uint32(data[at:])) }
	u64 := func(at uint64) uint64 { return binary.LittleEndian.Uint64(data[at:]) }
	mix := func(h uint64, shift int, factor uint64) uint64 { return (h ^ h>>shift) * factor }
	fold := func(a, b uint64) uint64 {
		high, low := bits.Mul64(a, b)
		return high ^ low
	}

	// The algorithm has a separate formula for each range of lengths.
	var h uint64
	switch {
	case n <= 3:
		h = uint64(data[0])<<16 | uint64(data[n>>1])<<24 | uint64(data[n-1]) | n<<8
		h ^= (key[0]&0xffffffff ^ key[0]>>32) + seed
		h = mix(h, 33, 0xc2b2ae3d27d4eb4f)
		h = mix(h, 29, 0x165667b19e3779f9)
		return h ^ h>>32
	case n <= 8:
		seed ^= uint64(bits.ReverseBytes32(uint32(seed))) << 32
		h = (u32(0)<<32 | u32(n-4)) ^ ((key[1] ^ key[2]) - seed)
		h = (h ^ bits.RotateLeft64(h, 49) ^ bits.RotateLeft64(h, 24)) * 0x9fb21c651e98df25
		h = (h ^ (h>>35 + n)) * 0x9fb21c651e98df25
		return h ^ h>>28
	case n <= 16:
		low := u64(0) ^ ((key[3] ^ key[4]) + seed)
		high := u64(n-8) ^ ((key[5] ^ key[6]) - seed)
		h = n + bits.ReverseBytes64(low) + high + fold(low, high)
	default:
		h = n * 0x9e3779b185ebca87
		for i, at := range []uint64{0, n - 16, 16, n - 32} {
			if i < 2 || n > 32 {
				h += fold(u64(at)^(key[2*i]+seed), u64(at+8)^(key[2*i+1]-seed))
			}
		}
	}

	h = mix(h, 37, 0x165667919e3779f9)
	return h ^ h>>32
}
