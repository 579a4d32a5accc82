// A process that serves a resource as the SDK does: it prepares branches, retries its vote until it gets a
// response, executes commands, and queries the outcome of in-doubt branches. A crash loses everything except
// the contents of its database.
//
//    called ──▶ working ──▶ prepared, voting ──accepted──▶ prepared, in doubt ──▶ committed or rolled back
//                  │            │                               │
//                  └────────────┴── final response: this preparation is rolled back
//
// A branch shared by several calls is enlisted while it is active, and prepares on the coordinator's command.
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
};

class Participant final : public Client {
 public:
  struct Manners {
    Time work = 0;
    // Age at which a prepared branch is queried; the next six fields are probabilities.
    Time in_doubt = 0;
    double prepare_again = 0;  // a duplicate request is treated as a new one
    double ask_instead = 0;    // after a vote times out, also queries the outcome
    double change_mind = 0;    // a repeated vote changes to `refused`
    double fail_command = 0;
    double get_stuck = 0;
    double crash_prepared = 0;  // crashes right after prepare
    std::uint32_t weight = 1;
    Rare policy = Rare::policy_round_robin;  // coverage event of the delivery policy in use
  };

  Participant(const Surroundings& around, NodeId id, std::string name, const Habits& habits,
              const Manners& manners, Database& database, Random random)
      : Client(around, id, std::move(name), habits, random), manners_(manners), database_(database) {}

  // Handles a request. `reply` is called on completion, which may never happen.
  void work(const WorkRequest& request, std::function<void(WorkReply)> reply);

  [[nodiscard]] Database& database() { return database_; }
  // Describes a branch in progress, or returns nullopt if there is none.
  [[nodiscard]] std::optional<std::string> busy_with() const;
  // Stops the participant's own fault injection.
  void behave() { behaves_ = true; }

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
  struct Held {
    WorkRequest request;
    Stage stage = Stage::working;
    txn::Nonce nonce;
    std::uint64_t enlistment = 0;
    std::uint64_t epoch = 0;  // database epoch of the connection
    std::uint32_t votes_sent = 0;
    bool refusing = false;
    std::optional<services::Command> told_to_prepare;  // acknowledged when the vote is accepted
    std::vector<std::function<void(WorkReply)>> waiting;
  };
  using Attempt = std::uint64_t;

  void started() override;
  void crashed() override;
  void commanded(const services::Command& command) override;

  // Phase one (participant.cc).
  [[nodiscard]] bool answer_from_earlier(const WorkRequest& request,
                                         const std::function<void(WorkReply)>& reply);
  [[nodiscard]] Held* find(Attempt attempt);
  [[nodiscard]] Attempt attempt_at(const txn::Xid& xid, const txn::BranchName& branch) const;
  void worked(Attempt attempt);
  void enlist_until_taken(Attempt attempt);
  void prepare(Attempt attempt);
  void recover(const BranchKey& key, const std::optional<services::Command>& told_to_prepare);
  void die();
  void vote_until_answered(Attempt attempt);
  void vote_answered(Attempt attempt, const std::optional<txn::Answer>& answer);
  [[nodiscard]] bool misread(const BranchKey& key, const std::optional<txn::Answer>& answer);
  void reply(Held& held, bool done);
  void drop(Attempt attempt, bool done);
  void end_what_is_over();
  void enlist_again();
  [[nodiscard]] bool is_past(const txn::Xid& xid) const;

  // Phase two and in-doubt resolution (participant_phase_two.cc).
  void carry_out(const services::Command& command);
  // Saga steps (participant_sagas.cc).
  void carry_out_step(const services::Command& command);
  void do_as_transaction(const services::Command& command);
  void commit_step(const services::Command& command, const txn::Xid& xid,
                   const std::vector<txn::Preparation>& named);
  void prepare_on_command(const services::Command& command);
  void tell(const services::Command& command, bool done, bool elsewhere = false);
  void doubt();
  [[nodiscard]] bool vote_once_more(const BranchKey& key);
  void ask_about(const BranchKey& key);
  void outcome_known(const BranchKey& key, const std::optional<txn::Answer>& answer);
  void finish(const BranchKey& key, bool committed);
  // Drops the in-memory state of a branch whose outcome is being written to the database.
  void let_go(const BranchKey& key);

  const Manners manners_;
  Database& database_;
  bool behaves_ = false;
  std::map<Attempt, Held> held_;
  Attempt next_attempt_ = 1;
  std::set<BranchKey> asking_;
};

}  // namespace vow::sim::coordinator
