#include "coordinator/service/delivery/load_balancer.h"

#include <algorithm>
#include <array>
#include <utility>

namespace vow::services {
namespace {

constexpr std::array<std::pair<Policy, std::string_view>, 6> names = {{
    {Policy::round_robin, "round_robin"},
    {Policy::weighted, "weighted"},
    {Policy::random, "random"},
    {Policy::least_outstanding, "least_outstanding"},
    {Policy::consistent_hash, "consistent_hash"},
    {Policy::least_latency, "least_latency"},
}};

// A round-robin cursor that tolerates the removal of instances.
class Turns {
 public:
  [[nodiscard]] std::size_t next(const Instances& instances) const {
    if (at_ >= instances.size()) return 0;
    const bool has_gone = instances[at_].session != last_;  // another instance now has its index
    return has_gone ? at_ : (at_ + 1) % instances.size();
  }
  void took(const Instances& instances, std::size_t at) {
    at_ = at;
    last_ = instances[at].session;
  }

 private:
  std::size_t at_ = 0;
  txn::SessionNumber last_;
};

class RoundRobin final : public Balancer {
 public:
  std::size_t pick(const Instances& instances, const txn::Xid&) override {
    const std::size_t at = turns_.next(instances);
    turns_.took(instances, at);
    return at;
  }

 private:
  Turns turns_;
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
    std::uint64_t drawn = random_.below(total);
    std::size_t at = 0;
    while (drawn >= instances[at].weight) drawn -= instances[at++].weight;
    return at;
  }

 private:
  Random random_;
};

// Picks the instance with the lowest cost. Ties rotate, so that idle instances are used evenly.
template <class Cost>
class Least final : public Balancer {
 public:
  std::size_t pick(const Instances& instances, const txn::Xid&) override {
    const std::size_t from = turns_.next(instances);
    std::size_t best = from;
    double lowest = Cost{}(*instances[from].load);
    for (std::size_t n = 1; n < instances.size(); ++n) {
      const std::size_t at = (from + n) % instances.size();
      const double cost = Cost{}(*instances[at].load);
      if (cost < lowest) {
        lowest = cost;
        best = at;
      }
    }
    turns_.took(instances, best);
    return best;
  }

 private:
  Turns turns_;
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
    const std::uint64_t key = std::hash<txn::Xid>{}(xid);
    // Processes with the same name share the transactions that the name would get.
    const auto rank = [key](const Instance& instance) {
      return std::pair(mixed(key, instance.process), mixed(key, instance.session.value()));
    };
    const auto best =
        std::max_element(instances.begin(), instances.end(),
                         [&](const Instance& a, const Instance& b) { return rank(a) < rank(b); });
    return static_cast<std::size_t>(best - instances.begin());
  }

 private:
  static std::uint64_t mixed(std::uint64_t a, std::uint64_t b) {
    std::uint64_t v = a ^ (b * 0x9e3779b97f4a7c15ull);
    v = (v ^ v >> 32) * 0xd6e8feb86659fd93ull;
    v = (v ^ v >> 32) * 0xd6e8feb86659fd93ull;
    return v ^ v >> 32;
  }
};

}  // namespace

std::string_view name(Policy policy) {
  for (const auto& [each, text] : names) {
    if (each == policy) return text;
  }
  return "?";
}

std::optional<Policy> policy_named(std::string_view name) {
  for (const auto& [policy, text] : names) {
    if (text == name) return policy;
  }
  return std::nullopt;
}

std::unique_ptr<Balancer> make_balancer(Policy policy, Random random) {
  switch (policy) {
    case Policy::round_robin:
      return std::make_unique<RoundRobin>();
    case Policy::weighted:
      return std::make_unique<Weighted>(random);
    case Policy::random:
      return std::make_unique<UniformRandom>(random);
    case Policy::least_outstanding:
      return std::make_unique<Least<Outstanding>>();
    case Policy::consistent_hash:
      return std::make_unique<ConsistentHash>();
    case Policy::least_latency:
      return std::make_unique<Least<Latency>>();
  }
  VOW_CHECK(false, "invalid policy {}", static_cast<int>(policy));
}

}  // namespace vow::services
