// Policies for choosing the instance of a resource that receives a command without a preferred session.
//
//    round_robin        in rotation
//    weighted           at random, in proportion to the weights that the instances announced
//    random             uniformly at random
//    least_outstanding  fewest unreported commands
//    consistent_hash    by transaction; adding or removing an instance moves only its share. Instances are
//                       identified by process name, which is stable across sessions
//    least_latency      lowest product of average latency and outstanding commands
//
// round_robin and random take constant time. The others are linear in the number of the resource's instances.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>

#include "common/base/random.h"
#include "common/types/named_enum.h"
#include "common/types/xid.h"

namespace vow::services {

VOW_NAMED_ENUM(Policy, round_robin, weighted, random, least_outstanding, consistent_hash, least_latency);

// The load of a session.
struct Load {
  std::size_t outstanding = 0;  // commands queued or in flight
  double latency_ms = 0;        // moving average, from dispatch to report

  void record_latency(std::uint64_t ms) { latency_ms += (static_cast<double>(ms) - latency_ms) / 8; }
};

struct Instance {
  txn::SessionNumber session;
  std::uint32_t weight = 1;
  std::uint32_t resource_index = 0;  // index of this resource in Session::resources
  std::uint64_t process_hash = 0;    // hash of the process name
  const Load* load = nullptr;        // owned by the session
};
// Instances in insertion order, except that the last one replaces a removed one. Insertion does not
// invalidate references.
using Instances = std::deque<Instance>;

class Balancer {
 public:
  virtual ~Balancer() = default;
  // Returns an index into `instances`, which must not be empty.
  [[nodiscard]] virtual std::size_t pick(const Instances& instances, const txn::Xid& xid) = 0;
};

[[nodiscard]] std::unique_ptr<Balancer> make_balancer(Policy policy, Random random);

}  // namespace vow::services
