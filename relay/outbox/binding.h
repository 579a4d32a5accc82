// Binds an outbox to the one cluster whose relays may deliver it.
//
// The lock `relay/RESOURCE` excludes only the relays of one cluster. If a staging agent is given production's URL,
// it receives that lock from the staging cluster. Its token does not stop it either: tokens follow the clock, so
// whichever relay has locked last has the higher one. The two relays would take turns, and staging's would send
// production's messages to its own sinks and delete them. The database itself therefore records the cluster, and a
// relay of any other cluster requests no lock.
//
// The binding consists of rows in vow_fence, which every relay may already write, and which earlier releases ignore.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "vow/sql.h"

namespace vow::sql {

struct OutboxBinding {
  // A rejected relay renews its note at a third of this interval.
  static constexpr std::chrono::milliseconds rejection_lifetime{30'000};

  std::uint32_t cluster_id = 0;  // 0 if the outbox is unbound
  bool is_development = false;   // the cluster is from `vow serve --dev`, whose successor may replace it
  // The cluster of a relay that was rejected within the rejection_lifetime, or 0.
  std::uint32_t rejected_cluster_id = 0;
  std::chrono::milliseconds rejection_age{0};
};

// Not thread-safe.
class BindingRows {
 public:
  using Run = std::function<query_result(const std::string& statement)>;

  // `write` must return only once its statement is durable. `now` is an expression for the Unix time in milliseconds.
  BindingRows(Run read, Run write, std::string now)
      : read_(std::move(read)), write_(std::move(write)), now_(std::move(now)) {}

  [[nodiscard]] OutboxBinding read() const;
  // Returns a query that has a row only while the outbox is bound to the cluster.
  [[nodiscard]] static std::string select_if_bound_to(std::uint32_t cluster_id);
  // Returns true if any relay has ever been active, including those that do not bind.
  [[nodiscard]] bool has_had_relay() const;
  // Binds an unbound outbox. Throws if it is bound, so that only one of two racing clusters succeeds.
  void bind_first(std::uint32_t cluster_id) const;
  // Binds the outbox, whatever its present binding is. A relay of the former cluster deletes nothing afterwards.
  void bind(std::uint32_t cluster_id, bool is_development) const;
  // Notes that a relay of this cluster was rejected, so that the outbox's own cluster can report it.
  void note_rejection(std::uint32_t cluster_id) const;

 private:
  void insert(std::string_view name, const std::string& value) const;
  void set(std::string_view name, const std::string& value) const;

  const Run read_;
  const Run write_;
  const std::string now_;
};

}  // namespace vow::sql
