// Pauses commit decisions while a client opens a snapshot in each of its databases. docs/protocol.md#holds
// has the numbered rules and the safety argument.
//
//              earlier commits        its turn, and the          commits in flight
//              have confirmed         last pause is rationed     have confirmed           release
//    waiting ───────────────▶ ready ─────────────────────▶ pausing ─────────────▶ granted ───────▶ intact
//       │                       │                             │                      │
//       └───────────────────────┴─▶ rejected                  └──────────────────────┴─▶ expired, broken
//
// At most one request is pausing or granted. Nothing is replicated, so all holds end with the term.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <optional>
#include <string>
#include <utility>

#include "common/base/random.h"
#include "coordinator/service/snapshot_hold/commit_drain.h"
#include "coordinator/service/types/duration_histogram.h"
#include "coordinator/service/types/interfaces.h"

namespace vow::services {

class HoldService final : public HoldApi {
 public:
  // The references must outlive this object.
  HoldService(LeaderContext& leader, const TxnService& native, const RegisteredService& registered_service,
              Random random);

  void acquire_hold(const wire::AcquireHoldRequest& request, Callback<wire::Hold> done) override;
  void release_hold(const wire::ReleaseHoldRequest& request,
                    Callback<wire::ReleaseHoldResponse> done) override;
  [[nodiscard]] Owner owner(const std::string& hold) const;

  // Returns true if there is no request. The next three functions then have no work.
  [[nodiscard]] bool is_idle() const { return requests_.empty(); }
  // Handles a command that has taken effect.
  void on_applied(const machine::Command& command);
  // Moves the requests on, and ends those that are overdue. Must follow the processing of the other services'
  // output, so that it sees their confirmations.
  void advance();
  // Returns true if advance() has work for another loop iteration.
  [[nodiscard]] bool has_more() const;
  // Returns the time until advance() must be called, if there is a request.
  [[nodiscard]] std::optional<std::uint64_t> timer_delay_ms() const;
  void shutdown();

  // The results of all requests.
  struct Counters {
    std::uint64_t intact = 0;
    std::uint64_t broken = 0;
    std::uint64_t expired = 0;
    std::uint64_t rejected = 0;  // without pausing any commit
  };
  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] const DurationHistogram& pauses() const { return pauses_; }

 private:
  enum class Stage : std::uint8_t { waiting, ready, pausing, granted };
  struct Request {
    Request(const CommitDrain::Sources& sources, const std::vector<std::string>& resources)
        : drain(sources, resources) {}

    CommitDrain drain;
    Stage stage = Stage::waiting;
    std::string id;  // set by the grant
    std::string owner;
    std::string client;             // for fair turns
    std::uint64_t ready_order = 0;  // among the requests of all clients
    std::uint64_t limit_ms = 0;
    std::uint64_t deadline_ms = 0;  // of the wait, and then of the pause
    Callback<wire::Hold> done;      // empty after the grant
    Charge charge;
  };
  struct EndedHold {
    std::string id;
    wire::ReleaseHoldResponse response;
  };

  [[nodiscard]] std::uint64_t now_ms() const { return leader_.monotonic_ms(); }
  [[nodiscard]] std::size_t batch_size() const { return sources_.native.options().resume_batch_size; }
  [[nodiscard]] bool is_granted(const std::string& hold) const {
    return active_ != nullptr && active_->stage == Stage::granted && active_->id == hold;
  }

  [[nodiscard]] std::optional<Error> check_admission(const wire::AcquireHoldRequest& request,
                                                     const Account* account);
  [[nodiscard]] bool is_known(const std::string& resource) const;
  void advance_waiting();
  // Returns the position of a ready request in the queue. The lowest is the next.
  [[nodiscard]] std::pair<std::ptrdiff_t, std::uint64_t> turn_of(const Request& request) const;
  void start_next_pause();
  void advance_pausing();
  void end_overdue_pause();
  void reject_overdue();
  [[nodiscard]] Error timeout_error(const Request& request) const;

  void on_registered_record(const registered::Record& record);
  // Handles a commit that the active hold covers.
  void on_commit(const txn::Xid& xid);
  // Fails every request for which `is_affected(resources)` is true.
  template <class Predicate>
  void on_forced(const txn::Xid& xid, Predicate is_affected);

  // Rejects the requests that have not paused anything, and for which `error_of` returns an error.
  template <class Function>
  void reject_waiting(Function error_of);
  // Ends the active hold, counts it, and proposes the queued commits. `reason` is empty if the hold is
  // intact.
  wire::ReleaseHoldResponse end_pause(std::uint64_t Counters::* result, const std::string& reason);
  // Ends the hold after the leadership has been confirmed.
  [[nodiscard]] wire::ReleaseHoldResponse release(const std::string& hold);
  [[nodiscard]] wire::ReleaseHoldResponse describe_ended(const std::string& hold) const;

  LeaderContext& leader_;
  const CommitDrain::Sources sources_;
  Random random_;
  bool has_resumed_ = false;  // the tables contain all unfinished commits of earlier terms
  std::list<Request> requests_;
  Request* active_ = nullptr;  // the request that is pausing or granted
  std::uint64_t paused_since_ms_ = 0;
  std::uint64_t next_pause_ms_ = 0;  // the earliest start of another pause
  std::uint64_t ready_count_ = 0;
  std::deque<std::string> served_;  // the clients of the recent pauses, each once, the latest first
  std::deque<EndedHold> ended_;     // the latest holds that have ended before their release
  Counters counters_;
  DurationHistogram pauses_;
};

}  // namespace vow::services
