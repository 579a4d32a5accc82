// The enlistments that let a called service respond before it prepares.
//
// The leader must know each branch before the caller can request the commit. So a branch enlists its nonce while the
// handler works, and the service responds first only if every enlistment was accepted. Otherwise it prepares first,
// and sends the same vote. docs/internals/participant-protocol.md, "Late votes", has the conditions.
#pragma once

#include <exception>
#include <future>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "participant-sdk/cpp/transaction/parts/branches.h"

namespace vow::sdk {

// Only enlist() is thread-safe.
class LateVotes {
 public:
  explicit LateVotes(const TransactionContext& context) : context_(context) {}
  ~LateVotes() { release(); }
  LateVotes(const LateVotes&) = delete;
  LateVotes& operator=(const LateVotes&) = delete;

  // Sends the enlistment of a new branch if it could vote late. Does not wait for the response.
  void enlist(const std::string& resource, const preparation& id);
  // Returns true if the service may respond now. The vote then counts as pending, and its resources stay registered,
  // until release().
  [[nodiscard]] bool reserve(const std::vector<Enlisted>& branches);
  [[nodiscard]] bool is_pending() const { return is_pending_; }
  void release();

  // Lets the caller commit without the branches, after the request has failed without a vote.
  void withdraw();
  // Fails the caller's commit with this error, after the response.
  void refuse(const std::exception_ptr& cause);

 private:
  struct Enlistment {
    preparation id;
    std::shared_future<bool> acceptance;
  };
  [[nodiscard]] bool is_accepted(const Enlistment& enlistment) const;
  void send(wire::Vote vote, const std::string& resource, Instant until) const;

  const TransactionContext& context_;
  std::mutex mutex_;                               // guards `enlistments_` while the handler runs
  std::map<std::string, Enlistment> enlistments_;  // by resource
  bool is_pending_ = false;
  std::string last_resource_;  // of the pending branch that votes last
  std::vector<ResourceRegistry::Pin> pins_;
};

}  // namespace vow::sdk
