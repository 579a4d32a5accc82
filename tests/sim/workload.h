// The clients of the register scenario. Each runs one operation at a time against the presumed leader and
// retries if it is rejected. After a timeout, the operation counts as unknown and the client continues under
// a new id.
#pragma once

#include <map>
#include <vector>

#include "tests/sim/cluster.h"
#include "tests/sim/history.h"
#include "tests/sim/ledger.h"
#include "tests/sim/register_machine.h"

namespace vow::sim {

class Workload {
 public:
  Workload(World& world, Cluster& cluster, Ledger& ledger, Random random);

  void start_clients();
  // Starts the final phase, in which each client must complete this many more operations.
  void finish_with(std::uint64_t operations);
  [[nodiscard]] bool is_finished() const;

  // Throws Violation if the history is not linearizable.
  void check_history();

 private:
  struct Client {
    std::uint64_t name = 0;
    std::uint64_t sequence = 0;  // incremented per operation, to detect late responses
    Operation operation;
    History::Id id = 0;
    bool busy = false;
    bool in_doubt = false;  // an attempt has no response yet
    std::vector<std::uint64_t> attempts;
    NodeId target;
    std::map<Key, Value> last_seen;
    std::uint64_t remaining = 0;
  };
  struct Reply {
    node::Outcome outcome = node::Outcome::unknown;
    Operation result;
    NodeId leader;  // on rejection: the leader, if known
  };

  void next_operation(std::size_t client_index, Time delay);
  void start(std::size_t client_index);
  [[nodiscard]] Operation draw_operation(const Client& client);
  void choose_target(Client& client);
  void attempt(std::size_t client_index);
  void retry(std::size_t client_index, Time delay);
  void submit(std::size_t client_index, node::Node& node, NodeId node_id);
  void read(std::size_t client_index, node::Node& node, NodeId node_id);
  void send_reply(std::size_t client_index, std::uint64_t sequence, const Reply& reply);
  void handle_reply(std::size_t client_index, std::uint64_t sequence, const Reply& reply);
  void abandon(std::size_t client_index, std::uint64_t sequence);
  void finish_operation(std::size_t client_index);
  [[nodiscard]] Time latency();

  World& world_;
  Cluster& cluster_;
  Ledger& ledger_;
  Random random_;
  History history_;
  std::vector<Client> clients_;
  bool finishing_ = false;
  std::uint64_t next_name_ = 1;
  Value next_value_ = 1;
  std::vector<std::vector<std::uint64_t>> unknown_attempts_;
  std::uint64_t last_read_event_ = 0;
};

}  // namespace vow::sim
