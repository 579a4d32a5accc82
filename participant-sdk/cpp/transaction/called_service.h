// The role of a process that serves a request in its caller's transaction.
//
// The caller may request the commit as soon as it has the response, and the coordinator then needs a vote for each
// branch that the response lists. So a service either waits until each vote is accepted before it responds, or has
// announced the votes by then (parts/late_votes.h). It never learns the outcome here: the coordinator's command finishes the branches later.
//
// In the call mode `shared`, a branch stays unprepared for later calls instead; see branch/shared_branches.h.
// docs/internals/participant-protocol.md specifies both, and the response to a failure.
#pragma once

#include <atomic>
#include <exception>
#include <memory>
#include <string>
#include <vector>

#include "participant-sdk/cpp/transaction/parts/late_votes.h"
#include "participant-sdk/cpp/transaction/transaction.h"

#include "vow/service.h"

namespace vow::sdk {

class CalledService final : public Transaction {
 public:
  // Joins the caller's transaction. Waits for a session. Throws unavailable or misuse.
  CalledService(ClientCore& core, std::string name, const run_options& options, const Context& received,
                const CallTerms& terms);
  ~CalledService() override { roll_back_if_active(); }

  // Records the path of the request in a registered transaction. Throws if it is a duplicate.
  void claim_path();
  // Prepares the branches and votes for them, unless that can follow the response. Returns the headers of the response.
  [[nodiscard]] headers vote();
  // Starts the work that vote() has left, if any. The request's thread must not use the transaction afterwards.
  static void start_late_vote(const std::shared_ptr<CalledService>& service);
  // Same as rollback_after(), but lets the caller continue after an expected error, and prefers an error that the
  // handler has caught to the handler's own.
  [[nodiscard]] std::exception_ptr fail_request(const std::exception_ptr& thrown);

 private:
  void before_call(const Gate::Lock&) override { must_refuse_ = context_.is_registered; }
  [[nodiscard]] bool shares_branch(const Gate::Lock& lock, const std::string& resource,
                                   access_mode mode) const override;
  [[nodiscard]] branch& open_branch(const BranchPlan& plan, const BeginBranch& begin) override;
  void roll_back(bool was_open) override;

  // Sets the session, and returns its connection. Throws if the cluster is unconfigured or unavailable.
  [[nodiscard]] std::shared_ptr<Connection> connect_to_cluster(std::uint32_t cluster_id);
  // Returns the branches that have voted.
  std::vector<Enlisted*> prepare_and_vote();
  void vote_late() noexcept;
  // Unless the vote is accepted, ends the transaction and throws.
  void vote_for(const Enlisted& prepared);
  void refuse();
  // Returns the exception that the caller should see after the handler has thrown this one.
  [[nodiscard]] std::exception_ptr choose_failure(const std::exception_ptr& thrown);

  // Takes the shared branch from earlier calls, or creates it, and records this request in it.
  [[nodiscard]] std::unique_ptr<SharedBranch> take_shared(const BranchPlan& plan, const BeginBranch& begin);
  [[nodiscard]] std::unique_ptr<SharedBranch> create_shared(const BranchPlan& plan, const BeginBranch& begin);
  void enlist_receipt(const std::string& resource);
  // Ends this request's savepoint in each shared branch.
  void end_shared_calls(bool keep);

  // Returns the uses of this request and of its calls. A branch that is neither prepared nor shared has left no work.
  [[nodiscard]] Uses list_uses();
  // Releases the shared branches, and returns the headers of a response that lists them after `listed`.
  [[nodiscard]] headers hand_over(std::vector<preparation> listed);

  // Returns `caught`, which the handler has replaced with its own error, if it is retryable. Otherwise null.
  [[nodiscard]] std::exception_ptr retryable_cause(const std::exception_ptr& caught) const;
  // Implements fail_request() for a handler that has chosen a status. Throws the error that replaces it, if any.
  void fail_with_status(service::http_error& response);
  [[nodiscard]] bool may_continue_after(int status) const;

  // The reason why this request shares its branches.
  enum class Sharing : std::uint8_t {
    none,
    by_mode,    // The caller has chosen it, and lists the shared branches that exist.
    by_option,  // The caller sends no mode and no uses, so only an enlistment can reveal a misrouted call.
  };
  [[nodiscard]] static Sharing choose_sharing(std::optional<call_mode> mode, std::optional<bool> share);

  const Sharing sharing_;
  bool may_vote_late_ = false;
  bool has_voted_ = false;
  bool is_rolled_back_by_leader_ = false;  // the verdict of a vote
  LateVotes late_votes_{context_};
  // Set once a failure must roll back the whole of a registered transaction: the request has made a call or may have
  // voted, or it is a duplicate.
  std::atomic<bool> must_refuse_{false};
};

}  // namespace vow::sdk
