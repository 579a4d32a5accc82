#include "coordinator/service/delivery/load_balancer.h"

#include <algorithm>
#include <utility>

namespace vow::services {
namespace {

// A round-robin cursor that tolerates the removal of instances.
class Rotation {
 public:
  [[nodiscard]] std::size_t next(const Instances& instances) const {
    if (index_ >= instances.size()) return 0;
    const bool was_removed = instances[index_].session != last_;  // another instance now has its index
    return was_removed ? index_ : (index_ + 1) % instances.size();
  }
  void advance(const Instances& instances, std::size_t index) {
    index_ = index;
    last_ = instances[index].session;
  }

 private:
  std::size_t index_ = 0;
  txn::SessionNumber last_;
};

class RoundRobin final : public Balancer {
 public:
  std::size_t pick(const Instances& instances, const txn::Xid&) override {
    const std::size_t index = rotation_.next(instances);
    rotation_.advance(instances, index);
    return index;
  }

 private:
  Rotation rotation_;
};

class UniformRandom final : public Balancer {
 public:
  explicit UniformRandom(Random random) : random_(random) {}
  std::size_t pick(const Instances& instances, const txn::Xid&) override {
    return random_.below(instances.size());
  }

 private:
  Random random_;
};

class Weighted final : public Balancer {
 public:
  explicit Weighted(Random random) : random_(random) {}
  std::size_t pick(const Instances& instances, const txn::Xid&) override {
    std::uint64_t total = 0;
    for (const Instance& instance : instances) total += instance.weight;
    if (total == 0) return random_.below(instances.size());

    std::uint64_t remaining = random_.below(total);
    std::size_t index = 0;
    while (remaining >= instances[index].weight) {
      remaining -= instances[index].weight;
      ++index;
    }
    return index;
  }

 private:
  Random random_;
};

// Picks the instance with the lowest cost. Ties rotate, so that idle instances are used evenly.
template <class Cost>
class LeastCost final : public Balancer {
 public:
  std::size_t pick(const Instances& instances, const txn::Xid&) override {
    const std::size_t start = rotation_.next(instances);
    std::size_t best = start;
    double lowest = Cost{}(*instances[start].load);
    for (std::size_t n = 1; n < instances.size(); ++n) {
      const std::size_t index = (start + n) % instances.size();
      const double cost = Cost{}(*instances[index].load);
      if (cost < lowest) {
        lowest = cost;
        best = index;
      }
    }

    rotation_.advance(instances, best);
    return best;
  }

 private:
  Rotation rotation_;
};

struct Outstanding {
  double operator()(const Load& load) const { return static_cast<double>(load.outstanding); }
};

struct Latency {
  // Adding one millisecond makes sub-millisecond differences negligible, and gives an unmeasured instance a
  // low but nonzero cost.
  double operator()(const Load& load) const {
    return (load.latency_ms + 1) * static_cast<double>(load.outstanding + 1);
  }
};

// Rendezvous hashing: picks the instance with the highest hash of transaction and instance.
class ConsistentHash final : public Balancer {
 public:
  std::size_t pick(const Instances& instances, const txn::Xid& xid) override {
    // Every leader must pick the same instance, so this cannot use std::hash, which differs between processes.
    const std::uint64_t key = mix(mix(xid.begin_ms, xid.session), xid.sequence);

    // Processes with the same name share the transactions that the name would get.
    const auto rank = [key](const Instance& instance) {
      return std::pair(mix(key, instance.process_hash), mix(key, instance.session.value()));
    };
    const auto best =
        std::max_element(instances.begin(), instances.end(),
                         [&](const Instance& a, const Instance& b) { return rank(a) < rank(b); });
    return static_cast<std::size_t>(best - instances.begin());
  }

 private:
  static std::uint64_t mix(std::uint64_t a, std::uint64_t b) {
    std::uint64_t v = a ^ (b * 0x9e3779b97f4a7c15ull);
    v = (v ^ v >> 32) * 0xd6e8feb86659fd93ull;
    v = (v ^ v >> 32) * 0xd6e8feb86659fd93ull;
    return v ^ v >> 32;
  }
};

}  // namespace

std::unique_ptr<Balancer> make_balancer(Policy policy, Random random) {
  switch (policy) {
    case Policy::round_robin:
      return std::make_unique<RoundRobin>();
    case Policy::weighted:
      return std::make_unique<Weighted>(random);
    case Policy::random:
      return std::make_unique<UniformRandom>(random);
    case Policy::least_outstanding:
      return std::make_unique<LeastCost<Outstanding>>();
    case Policy::consistent_hash:
      return std::make_unique<ConsistentHash>();
    case Policy::least_latency:
      return std::make_unique<LeastCost<Latency>>();
  }
  VOW_CHECK(false, "invalid policy {}", static_cast<int>(policy));
}

}  // namespace vow::services
