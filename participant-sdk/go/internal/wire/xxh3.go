package wire

import (
	"encoding/binary"
	"math/bits"
)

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
