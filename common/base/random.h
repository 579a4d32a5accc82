// A deterministic random number generator (xoshiro256**): a seed yields the same sequence on every machine.
// Components receive a Random instead of reading a random device.
#pragma once

#include <array>
#include <cstdint>

#include "common/base/check.h"

namespace vow {

class Random {
 public:
  explicit Random(std::uint64_t seed);

  std::uint64_t next();
  // Returns a uniform value in [0, bound).
  std::uint64_t below(std::uint64_t bound);
  // Returns a uniform value in [low, high].
  std::uint64_t between(std::uint64_t low, std::uint64_t high);
  // Returns true with the given probability.
  bool chance(double probability);
  // Returns an independent generator, unaffected by later use of this one.
  Random fork() { return Random(next()); }

 private:
  std::array<std::uint64_t, 4> state_;
};

// Returns 64 bits from the random device. Code that runs in the simulator must not call this.
[[nodiscard]] std::uint64_t random_seed();

}  // namespace vow
