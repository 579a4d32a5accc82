// The resources known to Delivery, with their instances and backlogs.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/service/delivery/intrusive_list.h"
#include "coordinator/service/delivery/load_balancer.h"

namespace vow::services {

struct Resource {
  std::string name;
  Instances instances;
  std::size_t agents = 0;     // among the instances
  std::size_t stateless = 0;  // among the instances
  std::unique_ptr<Balancer> balancer;
  // The commands for which no instance has capacity. An agent executes only the first kind, and a stateless
  // participant only the second. With one list, the absence of either would hold up the commands for the other.
  StateList waiting_xa;
  StateList waiting_callbacks;
  AgeList backlog;  // all pending commands, oldest first
  std::size_t failing = 0;
  std::size_t stuck = 0;  // among the failing commands
  std::uint64_t completed = 0;
  // For display only.
  double confirm_latency_ms = 0;  // a moving average
  std::string last_error;
  std::string lost_process;  // the last instance to leave, if its session expired
  std::uint64_t lost_at_ms = 0;

  void record_completion(std::uint64_t duration_ms) {
    constexpr std::uint64_t window = 16;
    ++completed;
    const auto samples = static_cast<double>(std::min(completed, window));
    confirm_latency_ms += (static_cast<double>(duration_ms) - confirm_latency_ms) / samples;
  }

  [[nodiscard]] StateList& waiting_list(const WorkKey& key) {
    return key.is_prepared_xa() ? waiting_xa : waiting_callbacks;
  }
  [[nodiscard]] bool has_waiting() const { return !waiting_xa.empty() || !waiting_callbacks.empty(); }
  [[nodiscard]] bool is_unused() const { return instances.empty() && backlog.empty(); }
};

// Maps resource names to numbers, which are stable while the resource is in use.
class Resources {
 public:
  using Number = std::uint32_t;

  [[nodiscard]] Resource& operator[](Number number) { return *resources_[number]; }
  [[nodiscard]] const Resource& operator[](Number number) const { return *resources_[number]; }
  [[nodiscard]] std::optional<Number> find(const std::string& name) const {
    const auto it = numbers_.find(name);
    return it == numbers_.end() ? std::nullopt : std::optional(it->second);
  }
  [[nodiscard]] std::size_t size() const { return numbers_.size(); }
  // `make_balancer` is called if the name is new.
  template <class Factory>
  Number intern(const std::string& name, Factory make_balancer) {
    if (const auto number = find(name)) return *number;

    const auto number = free_.empty() ? static_cast<Number>(resources_.size()) : free_.back();
    if (free_.empty()) {
      resources_.emplace_back();
    } else {
      free_.pop_back();
    }

    resources_[number] = std::make_unique<Resource>();
    resources_[number]->name = name;
    resources_[number]->balancer = make_balancer();
    numbers_.emplace(name, number);
    return number;
  }
  // An unused resource that has completed commands is kept for diagnostics, up to this many resources. The
  // limit matters when resources are named after short-lived pods.
  static constexpr std::size_t max_unused = 1'000;
  void drop_if_unused(Number number) {
    const Resource& resource = *resources_[number];
    const bool is_kept = resource.completed > 0 && size() <= max_unused;
    if (!resource.is_unused() || is_kept) return;

    numbers_.erase(resources_[number]->name);
    resources_[number].reset();
    free_.push_back(number);
  }
  // Visits the resources in order of their numbers.
  template <class Visitor>
  void for_each(Visitor visit) const {
    for (const auto& resource : resources_) {
      if (resource) visit(*resource);
    }
  }

 private:
  std::vector<std::unique_ptr<Resource>> resources_;
  std::vector<Number> free_;
  std::map<std::string, Number> numbers_;
};

}  // namespace vow::services
