// A process that serves a resource as the SDK does: it prepares branches, retries its vote until it gets a
// response, executes commands, and reconciles the branches in its database. A crash loses everything except
// the contents of its database.
//
//    called ──▶ working ──▶ prepared, voting ──accepted──▶ prepared, in doubt ──▶ committed or rolled back
//                  │            │                               │
//                  └────────────┴── final response: this preparation is rolled back
//
// A branch shared by several calls is enlisted while it is active, and prepares on the coordinator's command.
// Another branch may vote late: it enlists its nonce while it works, and responds before it prepares.
//
// Two other roles each do a part of this. A stateless participant leaves a branch to others once it has voted. Its
// session serves no resource, and receives only the commands for shared branches. An agent does no work, and only
// finishes the prepared branches of others.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/coordinator/client.h"
#include "tests/sim/coordinator/database.h"

namespace vow::sim::coordinator {

// A request from an initiator to a participant.
struct WorkRequest {
  enum class Kind : std::uint8_t { writes, reads_only, refuses, shared };
  txn::Xid xid;
  txn::BranchName branch;
  Kind kind = Kind::writes;
  bool early_reply = false;  // reply after prepare, before the vote is accepted
};
struct WorkReply {
  bool done = false;
  txn::Preparation preparation;  // no nonce for a shared branch, which votes later
  bool reads_only = false;
  bool is_withdrawn = false;  // the request has failed, and the initiator may commit without it
};

class Participant final : public Client {
 public:
  enum class Role : std::uint8_t { service, stateless, agent };
  struct Behavior {
    Role role = Role::service;
    Time work_time = 0;
    // Age at which a prepared branch is queried; the next six fields are probabilities.
    Time in_doubt_timeout = 0;
    double prepare_again = 0;        // a duplicate request is treated as a new one
    double query_after_timeout = 0;  // after a vote times out, also queries the outcome
    double change_vote = 0;          // a repeated vote changes to `refused`
    double fail_command = 0;
    double get_stuck = 0;
    double crash_prepared = 0;  // crashes right after prepare
    std::uint32_t weight = 1;
    Rare policy = Rare::policy_round_robin;  // coverage event of the delivery policy in use
  };

  Participant(const Environment& env, NodeId id, std::string name, const Timeouts& timeouts,
              const Behavior& behavior, Database& database, Random random)
      : Client(env, id, std::move(name), timeouts, random), behavior_(behavior), database_(database) {}

  // Handles a request. `reply` is called on completion, which may never happen.
  void work(const WorkRequest& request, std::function<void(WorkReply)> reply);

  [[nodiscard]] Database& database() { return database_; }
  // Describes a branch in progress, or returns nullopt if there is none.
  [[nodiscard]] std::optional<std::string> pending_work() const;
  // Stops the participant's own fault injection.
  void disable_faults() { faults_disabled_ = true; }

 private:
  enum class Stage : std::uint8_t {
    working,
    enlisting,  // shared branch: the enlistment is in flight
    enlisted,
    preparing,  // waiting for the database
    voting,
    voted,
  };
  // The in-memory state of one attempt at a branch.
  struct Branch {
    WorkRequest request;
    Stage stage = Stage::working;
    txn::Nonce nonce;
    std::uint64_t enlistment = 0;
    txn::SessionNumber session;  // in which a shared branch has begun
    std::uint64_t epoch = 0;     // database epoch of the connection
    std::uint32_t votes_sent = 0;
    bool refusing = false;
    bool may_respond_first = false;                    // the leader has accepted the enlistment of its nonce
    std::optional<services::Command> prepare_command;  // acknowledged when the vote is accepted
    std::vector<std::function<void(WorkReply)>> waiting;
  };
  using Attempt = std::uint64_t;

  void on_start() override;
  void on_crash() override;
  void on_command(const services::Command& command) override;

  [[nodiscard]] txn::SessionNumber current_session() const {
    return session() ? session()->session : txn::SessionNumber();
  }
  [[nodiscard]] bool can_share() const;
  [[nodiscard]] bool can_vote_late() const;
  [[nodiscard]] bool is_stateless() const { return behavior_.role == Role::stateless; }
  [[nodiscard]] bool is_agent() const { return behavior_.role == Role::agent; }

  // Phase one (participant.cc).
  [[nodiscard]] bool handle_duplicate(const WorkRequest& request,
                                      const std::function<void(WorkReply)>& reply);
  [[nodiscard]] Branch* find(Attempt attempt);
  [[nodiscard]] Attempt find_attempt(const txn::Xid& xid, const txn::BranchName& branch) const;
  void finish_work(Attempt attempt);
  void enlist_with_retry(Attempt attempt);
  void prepare(Attempt attempt);
  void recover(const BranchKey& key, const std::optional<services::Command>& prepare_command);
  void crash_and_restart(Time max_downtime);
  void vote_with_retry(Attempt attempt);
  void handle_vote_response(Attempt attempt, const std::optional<txn::Response>& response);
  [[nodiscard]] bool maybe_roll_back_wrongly(const BranchKey& key,
                                             const std::optional<txn::Response>& response);
  void reply(Branch& branch_state, bool done);
  void drop(Attempt attempt, bool done);
  void drop_stale_branches();
  void repeat_enlistments();
  [[nodiscard]] bool is_expired(const txn::Xid& xid) const;

  // Late votes (participant_late_votes.cc).
  void maybe_enlist_nonce(Attempt attempt);
  // Ends the work of a branch that has enlisted its nonce.
  void finish_enlisted_work(Attempt attempt);
  // Sends the vote of a branch without work until it has a response, and then replies if that is still due.
  void send_failure(const txn::Vote& failure, std::vector<std::function<void(WorkReply)>> waiting);

  // Phase two and in-doubt resolution (participant_phase_two.cc).
  void execute(const services::Command& command);
  // Saga steps (participant_sagas.cc).
  void execute_step(const services::Command& command);
  void execute_as_transaction(const services::Command& command);
  void commit_step(const services::Command& command, const txn::Xid& xid,
                   const std::vector<txn::Preparation>& listed);
  void prepare_on_command(const services::Command& command);
  void report_result(const services::Command& command, bool done, bool reassign = false);
  void maybe_repeat_vote(const BranchKey& key);
  void resolve(const BranchKey& key);
  void handle_outcome(const BranchKey& key, const std::optional<txn::Response>& response);
  void finish(const BranchKey& key, bool committed);
  // Drops the in-memory state of a branch whose outcome is being written to the database.
  void release(const BranchKey& key);

  // The other roles (participant_roles.cc).
  [[nodiscard]] bool maybe_roll_back_before_vote(Attempt attempt, const BranchKey& key);
  // Returns false if the vote must be sent again.
  [[nodiscard]] bool end_stateless_vote(Attempt attempt, const BranchKey& key, txn::Verdict verdict);
  void repeat_vote_later(const BranchKey& key);
  void check_agent_command(const services::Command& command);
  void schedule_agent_crash();

  // Recovery (participant_recovery.cc).
  void schedule_recovery();
  [[nodiscard]] wire::FoundBranch describe(const BranchKey& key) const;
  // Sends some of the branches, and the others after the response.
  void send_scan_page(std::vector<BranchKey> remaining, std::int32_t page);
  void execute_resolution(const BranchKey& key, const wire::BranchResolution& resolution);

  const Behavior behavior_;
  Database& database_;
  bool faults_disabled_ = false;
  std::map<Attempt, Branch> branches_;
  Attempt next_attempt_ = 1;
  std::set<BranchKey> resolving_;
};

}  // namespace vow::sim::coordinator
