// The data of a Delivery, with its read-only queries and invariants. Only Delivery (delivery.h) modifies it.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/common/base/backoff.h"
#include "coordinator/service/delivery/pending_commands.h"
#include "coordinator/service/delivery/resources.h"
#include "coordinator/service/delivery/sessions.h"
#include "coordinator/service/delivery/timer_wheel.h"
#include "coordinator/service/types/requests.h"

namespace vow::services {

struct DeliveryOptions {
  std::uint64_t session_expires_ms = 10'000;  // of silence
  std::uint64_t cut_off_expires_ms = 1'000;   // once its connection has closed
  std::uint64_t poll_wait_ms_max = 60'000;    // a held poll counts as a sign of life for at most this long
  std::uint64_t report_timeout_ms = 5'000;
  std::uint64_t queued_ms_max = 10'000;  // for a session that does not take it; then another one gets it
  BackoffOptions backoff;
  std::size_t in_flight_max = 10'000;  // for one session
  std::size_t assigned_max = 20'000;   // for one session, with what is queued for it
  std::size_t backlog_max = 1'000'000;
  std::uint32_t voter_failures_max = 3;  // then the other instances are tried
  std::size_t error_size_max = 500;
  // How many commands to move or hand out, and resources to look at, in each part of a turn; the next one
  // continues there.
  std::size_t steps_at_once = 5'000;
  Policy policy = Policy::round_robin;
  std::map<std::string, Policy> policies;  // of single resources
};

class DeliveryState {
 public:
  [[nodiscard]] const DeliveryOptions& options() const { return options_; }
  // The resource has as many undelivered commands as is allowed, so new votes for it should be refused.
  [[nodiscard]] bool is_overloaded(const std::string& resource) const;
  [[nodiscard]] std::size_t undelivered() const { return table_.size(); }
  [[nodiscard]] std::size_t session_count() const { return sessions_.size(); }
  // Whether a process is here that runs sagas under this number.
  [[nodiscard]] bool has_owner(std::uint64_t owner) const { return owners_.contains(owner); }
  [[nodiscard]] bool has_session(txn::SessionNumber session) const { return sessions_.has(session); }

  // What the session's process calls itself; empty: there is no such session.
  [[nodiscard]] std::string process_of(txn::SessionNumber session) const;

  struct Progress {
    Place place = Place::waiting;
    txn::Action action = txn::Action::commit;
    std::uint32_t attempts = 0;
    std::string last_error;
    std::uint64_t next_attempt_in_ms = 0;  // backing off
    txn::SessionNumber session;            // queued, in flight: who has it
    bool operator==(const Progress&) const = default;
  };
  // Returns nothing if no command is pending for this branch or step.
  [[nodiscard]] std::optional<Progress> progress_of(const txn::Xid& xid, const WorkKey& key) const;
  [[nodiscard]] std::size_t instances_of(const std::string& resource) const;
  [[nodiscard]] std::size_t resource_count() const { return resources_.size(); }
  // How many of them have an instance, and how many would have one with these.
  [[nodiscard]] std::size_t served_count() const { return served_; }
  [[nodiscard]] std::size_t served_count_with(const std::vector<Served>& serves) const;
  // By number. All lists of served resources together have at most `served_shown_max` names.
  static constexpr std::size_t served_shown_max = 50'000;
  [[nodiscard]] std::vector<SessionShown> sessions(std::uint64_t now_ms) const;
  [[nodiscard]] std::vector<ResourceShown> resources(std::uint64_t now_ms) const;  // by name
  void check_invariants() const;

 protected:
  explicit DeliveryState(const DeliveryOptions& options)
      : options_(options), wheel_(options.backoff.cap_ms) {}
  [[nodiscard]] bool has_room(const Load& load) const { return load.outstanding < options_.assigned_max; }

  const DeliveryOptions options_;
  std::uint64_t now_ms_ = 0;  // as last told
  UndeliveredTable table_;
  Resources resources_;
  std::size_t served_ = 0;  // of them, those with an instance
  Sessions sessions_;
  std::map<std::uint64_t, std::size_t> owners_;  // how many sessions each has
  BackoffWheel wheel_;
  // The commands of sessions that have ended, until they are passed on.
  struct Orphans {
    PlaceList in_flight;
    PlaceList queue;
    std::optional<std::string> lost;  // the process, if it fell silent; none: it has closed the session
  };
  std::map<txn::SessionNumber, Orphans> orphans_;
  std::deque<txn::SessionNumber> freed_;  // may take more

 private:
  void check_places() const;
  void check_instances() const;
};

}  // namespace vow::services
