// Passes the leader's records to the log, and divides the backlog of the log among their proposers.
//
//    propose() ──▶ waiting ──────────▶ in flight ──▶ applied, or leadership is lost
//                     its proposer is    │     ▲
//                     within its share   ▼     │ next tick
//                                       rejected by a full log
//
// A record is never withdrawn, and may overtake another one. Only a large record with a proposer waits, and
// only for the earlier ones of that proposer. Its memory must already be admitted against some quota.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/payload.h"
#include "coordinator/node/node.h"
#include "coordinator/service/quota/ledger.h"

namespace vow::services {

class ProposalQueue {
 public:
  // The arguments must outlive this object.
  ProposalQueue(node::Node& local_node, Ledger& ledger) : node_(local_node), ledger_(ledger) {}

  // Proposes the record until it is applied or leadership is lost. `proposer` may be null.
  void propose(const Payload& command, Account* proposer);
  // Proposes a small record, whose memory the caller has charged, and calls `done` with its result. That is
  // never a rejection for overload.
  void propose_and_report(const Payload& command, node::CommandCallback done);

  // Submits the waiting records whose proposers are within their shares again.
  void submit_waiting();
  void retry_rejected();
  // Reports to the callers of the rejected records that leadership is lost.
  void shutdown();
  // Returns true if a record was submitted since the last call.
  [[nodiscard]] bool take_proposed_flag() { return std::exchange(has_proposed_, false); }

 private:
  struct Proposal {
    Payload command;
    Charge memory;
    Charge share;                // of Limit::proposals, while a large record is in flight or rejected
    node::CommandCallback done;  // may be empty
  };
  struct Backlog {
    std::shared_ptr<Account> proposer;
    std::deque<std::shared_ptr<Proposal>> waiting;
  };

  // Returns true if no record is left waiting.
  bool submit_within_share(Backlog& backlog);
  void submit(const std::shared_ptr<Proposal>& proposal);

  node::Node& node_;
  Ledger& ledger_;
  const std::shared_ptr<void> lifetime_ = std::make_shared<char>();
  std::map<std::string, Backlog> backlogs_;  // by the name of the proposer
  std::vector<std::shared_ptr<Proposal>> rejected_;
  bool has_proposed_ = false;
};

}  // namespace vow::services
