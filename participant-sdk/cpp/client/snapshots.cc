// Implements client::snapshot(), which reads several databases at one point between transactions.
//
// The branches of a transaction commit at different moments. A transfer has committed in database A and is
// still prepared in B; a reader that opens a snapshot of each now sees the debit without the credit. Opening
// both at the same instant would not help.
//
// The client therefore requests a *hold*: the leader pauses new commit decisions for these resources, and
// grants the hold once the decided transactions have committed there. The client opens an ordinary snapshot
// in each database, and releases the hold. But the leader resumes commits after a time limit, and a new
// leader knows no hold, so a slow client may have opened a snapshot too late. The application's function runs
// only if the response to the release says that the hold was intact throughout. Otherwise the attempt is
// discarded and repeated. docs/internals/participant-snapshots.md is the specification.
#include <algorithm>
#include <deque>
#include <set>
#include <stdexcept>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/types/xid.h"
#include "participant-sdk/cpp/core/client_core.h"
#include "participant-sdk/cpp/databases/sql/schema.h"
#include "participant-sdk/cpp/databases/sql/session.h"
#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/support/work_scope.h"

#include "vow/client.h"
#include "vow/snapshot.h"

namespace vow {
namespace sdk {
namespace {

// The longest wait that the coordinator allows. A new request would queue behind the others of its principal.
constexpr std::chrono::milliseconds max_hold_wait{60'000};
constexpr std::chrono::milliseconds max_pause_limit{1'500};
constexpr retry snapshot_backoff{.max_backoff = std::chrono::milliseconds(500)};
constexpr std::size_t max_snapshot_causes = 3;

// The failure of one attempt, after which the next may succeed.
struct AttemptFailure : std::runtime_error {
  using std::runtime_error::runtime_error;
};

std::string describe_reader(const reader& source) {
  return fmt::format("{}", fmt::join(source.names(), ", "));
}

// Returns the description of a reader's exception, without the remedy of a vow::error.
std::string describe_read_error(const std::exception& cause) {
  const auto* const known = dynamic_cast<const error*>(&cause);
  return sql::trimmed(known != nullptr ? known->info().message : std::string(cause.what()));
}

// Returns the request for the hold, or throws misuse.
wire::AcquireHoldRequest make_hold_request(const reader_list& readers, const snapshot_options& options) {
  if (readers.empty()) throw snapshot_rejected("there is no reader", "pass a reader for each database");
  if (options.pause_limit.count() < 1 || options.pause_limit > max_pause_limit) {
    throw snapshot_rejected("the pause limit is out of range", "set pause_limit to between 1 and 1,500 ms");
  }

  std::set<std::string> names;
  for (const reader& source : readers) {
    if (source.names().empty()) {
      throw snapshot_rejected("a reader has no name", "name the resources that write its database");
    }
    for (const std::string& name : source.names()) {
      const bool is_new = names.insert(name).second;
      if (!is_new) throw snapshot_rejected(name + " is named twice", "use one reader for each database");
    }
  }

  wire::AcquireHoldRequest request;
  request.resources.assign(names.begin(), names.end());
  request.limit_ms = static_cast<std::int32_t>(options.pause_limit.count());
  request.allow_unknown = options.allow_unknown;
  return request;
}

[[noreturn]] void throw_hold_error(const rpc::CallError& failure) {
  const wire::Error* const cause = failure.server_error();
  if (cause == nullptr) throw AttemptFailure(failure.message());

  if (is_denial(cause)) throw access_denied("snapshot", cause->message);
  if (cause->code == wire::ErrorCode::not_found) {
    throw snapshot_rejected(cause->message,
                            "correct the reader's name; if its service is stopped, set allow_unknown");
  }
  if (cause->code == wire::ErrorCode::invalid) {
    throw snapshot_rejected(cause->message, "correct the readers' names");
  }
  throw AttemptFailure(cause->message);
}

// One attempt to open a snapshot. Its destructor ends the transactions.
class SnapshotAttempt {
 public:
  SnapshotAttempt(ClientCore& core, const reader_list& readers, const snapshot_options& options)
      : core_(core), options_(options) {
    for (const reader& source : readers) parts_.push_back({&source, nullptr});
  }

  // Opens a consistent snapshot in each database. Throws AttemptFailure, or the error that ends the call.
  void open(const wire::AcquireHoldRequest& request, Instant until) {
    await_leader(until);
    for_each_part([&](Part& part) {
      const Instant timeout = core_.clock().to_steady(until);
      part.transaction = part.source->begin(timeout);
      require_held(part.transaction->recent_writers(timeout), request.resources);
    });

    const wire::Hold hold = acquire(request, until);
    const Instant deadline = std::chrono::steady_clock::now() + options_.pause_limit;
    const std::exception_ptr failure = capture_exception([&] {
      for_each_part([&](Part& part) {
        require_finished(part, hold.unconfirmed, deadline);
        part.transaction->open(deadline);
      });
    });

    // Release the hold after a failure too, because commits are paused.
    const auto released = release(hold.hold);
    if (failure) std::rethrow_exception(failure);
    if (!released) throw AttemptFailure("the release of the hold failed: " + released.error().message());
    if (!released->intact) throw AttemptFailure("the hold was not intact: " + released->reason);
    paused_ = std::chrono::milliseconds(released->paused_ms);
  }

  // Runs the application's function in the open snapshot. Throws if a transaction has ended meanwhile.
  void run(const std::function<void(snapshot&)>& body) {
    std::map<const reader*, void*> handles;
    for (const Part& part : parts_) handles.emplace(part.source, part.transaction->begin_work());
    snapshot view(std::move(handles), paused_);
    body(view);

    for (const Part& part : parts_) {
      try {
        part.transaction->finish();
      } catch (const std::exception& cause) {
        throw snapshot_ended(describe_reader(*part.source), describe_read_error(cause));
      }
    }
  }

 private:
  struct Part {
    const reader* source;
    std::unique_ptr<read_transaction> transaction;
  };

  // Waits only briefly, so that a denial of access is reported without waiting for the timeout.
  void await_leader(Instant until) {
    const Instant next_check = std::min<Instant>(until, core_.clock().now() + std::chrono::seconds(1));
    if (session_.connection(next_check, options_.stop, OnOutage::fail) != nullptr) return;

    session_.throw_if_denied("snapshot");
    if (session_.is_unreachable()) throw no_coordinator("snapshot", session_.last_error());
    throw AttemptFailure("no leader is reachable: " + session_.last_error());
  }

  // Runs `work` for all databases in parallel.
  void for_each_part(const std::function<void(Part&)>& work) {
    std::vector<std::function<void()>> functions;
    for (Part& part : parts_) functions.emplace_back([&work, &part] { run_for_part(work, part); });
    core_.run_parallel(std::move(functions));
  }

  // Adds the reader's names to an exception, and decides whether another attempt follows.
  static void run_for_part(const std::function<void(Part&)>& work, Part& part) {
    try {
      work(part);
    } catch (const misuse& cause) {
      error::details fields = cause.info();
      fields.message += " (" + describe_reader(*part.source) + ")";
      throw misuse(std::move(fields));
    } catch (const std::exception& cause) {
      const auto* const known = dynamic_cast<const error*>(&cause);
      if (known != nullptr && !known->retryable()) throw;
      throw AttemptFailure(describe_reader(*part.source) + ": " + describe_read_error(cause));
    }
  }

  // Throws if a database has a recent commit of the cluster that the hold would not have paused.
  void require_held(std::map<std::int64_t, std::string> writers, const std::vector<std::string>& held) const {
    const std::uint32_t cluster_id = session_.cluster_id();
    for (const std::string& name : held) writers.erase(sql::scope_of(cluster_id, name));

    for (const auto& [scope, text] : writers) {
      const std::optional<txn::Xid> xid = txn::parse_xid(text);
      if (!xid || xid->cluster_id != cluster_id) continue;
      throw snapshot_rejected(
          fmt::format("transaction {} has written the database under a name that no reader has", text),
          fmt::format("give the reader each name of its database; `vow tx show {}` lists the resources",
                      text));
    }
  }

  // Throws if the database still lists a branch whose commit the coordinator cannot confirm.
  static void require_finished(const Part& part, const std::vector<wire::UnconfirmedBranch>& unconfirmed,
                               Instant deadline) {
    const std::vector<std::string>& names = part.source->names();
    std::vector<seata_branch> decided;
    for (const wire::UnconfirmedBranch& item : unconfirmed) {
      const bool is_in_database = std::ranges::find(names, item.resource) != names.end();
      if (is_in_database) decided.push_back({item.xid, std::to_string(item.branch_id)});
    }
    if (decided.empty()) return;

    for (const seata_branch& prepared : part.transaction->prepared_seata_branches(deadline)) {
      if (std::ranges::find(decided, prepared) == decided.end()) continue;
      throw std::runtime_error(fmt::format("branch {} of the committed transaction {} is still prepared",
                                           prepared.branch_id, prepared.xid));
    }
  }

  [[nodiscard]] wire::Hold acquire(wire::AcquireHoldRequest request, Instant until) {
    const auto call = [&](rpc::Client rpc_client, rpc::Done<wire::Hold> done) {
      const auto remaining = std::chrono::ceil<std::chrono::milliseconds>(until - core_.clock().now());
      const auto wait = std::clamp(remaining, std::chrono::milliseconds(0), max_hold_wait);
      request.wait_ms = static_cast<std::int32_t>(wait.count());
      rpc_client.acquire_hold(request, wait + options_.pause_limit + call_timeout_,
                              release_if_stopped(rpc_client, std::move(done)));
    };

    auto granted = session_.request_idempotent<wire::Hold>(call, until, options_.stop, OnOutage::fail);
    if (!granted) throw_hold_error(granted.error());
    return *std::move(granted);
  }

  // Extends `done` to release a hold that is granted after a stop, when no thread waits for the response.
  [[nodiscard]] rpc::Done<wire::Hold> release_if_stopped(rpc::Client rpc_client,
                                                         rpc::Done<wire::Hold> done) const {
    return [rpc_client, done = std::move(done), stop = options_.stop,
            timeout = call_timeout_](rpc::CallResult<wire::Hold> granted) mutable {
      if (granted && stop.stop_requested()) {
        wire::ReleaseHoldRequest request;
        request.hold = granted->hold;
        rpc_client.release_hold(request, timeout, [](const auto&) {});
      }
      done(std::move(granted));
    };
  }

  // Sends the release once, regardless of a stop. A retry could not find the hold intact.
  [[nodiscard]] rpc::CallResult<wire::ReleaseHoldResponse> release(const std::string& hold) {
    wire::ReleaseHoldRequest request;
    request.hold = hold;
    const auto call = [&](rpc::Client rpc_client, rpc::Done<wire::ReleaseHoldResponse> done) {
      rpc_client.release_hold(request, call_timeout_, std::move(done));
    };
    return session_.request_idempotent<wire::ReleaseHoldResponse>(call, core_.clock().now(), {});
  }

  ClientCore& core_;
  const snapshot_options& options_;
  CoordinatorSession& session_ = core_.clusters().sessions().front();
  const std::chrono::milliseconds call_timeout_ = core_.options().call_timeout;
  std::vector<Part> parts_;
  std::chrono::milliseconds paused_{0};
};

// Returns the first attempt that succeeds. Throws unavailable after the timeout.
std::unique_ptr<SnapshotAttempt> open_snapshot(ClientCore& core, const reader_list& readers,
                                               const snapshot_options& options) {
  const wire::AcquireHoldRequest request = make_hold_request(readers, options);
  const Instant until = core.clock().now() + sdk::bounded(options.timeout);

  // The last attempt is often cut short by the timeout, so the error names the causes before it too.
  std::deque<std::string> causes;
  for (std::uint32_t failures = 1; !options.stop.stop_requested(); ++failures) {
    try {
      auto attempt = std::make_unique<SnapshotAttempt>(core, readers, options);
      attempt->open(request, until);
      return attempt;
    } catch (const AttemptFailure& cause) {
      core.log(log_level::info, fmt::format("an attempt to open a snapshot failed: {}", cause.what()));
      std::erase(causes, std::string(cause.what()));
      causes.emplace_front(cause.what());
      if (causes.size() > max_snapshot_causes) causes.pop_back();
    }

    const Instant::duration delay = core.backoff(snapshot_backoff, failures);
    const Instant::duration remaining = std::max(until - core.clock().now(), Instant::duration::zero());
    if (!core.sleep_for(std::min(delay, remaining), options.stop)) break;
    if (core.clock().now() >= until) {
      throw snapshot_unavailable(options.timeout.count(),
                                 fmt::format("{}", fmt::join(causes, "; before that: ")));
    }
  }
  throw stopped("snapshot");
}

}  // namespace
}  // namespace sdk

void* snapshot::handle(const reader& source) const {
  const auto it = handles_.find(&source);
  if (it == handles_.end()) {
    throw sdk::bad_options("the reader of " + sdk::describe_reader(source) + " is not part of this snapshot",
                           "pass that reader to client::snapshot()");
  }
  return it->second;
}

void client::snapshot_erased(const reader_list& readers, const snapshot_options& options,
                             const std::function<void(vow::snapshot&)>& body) {
  core_->throw_if_forked();
  if (sdk::WorkScope::is_in_transaction()) {
    sdk::WorkScope::reject(sdk::snapshot_rejected("the caller is in a transaction or a step",
                                                  "take the snapshot before the transaction or after it"));
  }
  if (core_->clusters().has_several()) {
    throw sdk::snapshot_rejected("the client has several clusters, and a hold pauses only one",
                                 "use a client of the one cluster that writes these databases");
  }

  sdk::open_snapshot(*core_, readers, options)->run(body);
}

}  // namespace vow
