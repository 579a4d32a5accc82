#include "tests/sim/workload.h"

#include <algorithm>
#include <utility>

#include "tests/sim/linearizability.h"
#include "tests/sim/violation.h"

namespace vow::sim {
namespace {

const RegisterMachine& registers_of(Host& host) {
  return dynamic_cast<RegisterMachine&>(host.program().machine());
}

}  // namespace

Workload::Workload(World& world, Cluster& cluster, Ledger& ledger, Random random)
    : world_(world), cluster_(cluster), ledger_(ledger), random_(random) {}

void Workload::start_clients() {
  clients_.resize(world_.options.workload.clients);
  for (std::size_t client_index = 0; client_index < clients_.size(); ++client_index) {
    clients_[client_index].name = next_name_++;
    next_operation(client_index, random_.below(second));
  }
}

void Workload::finish_with(std::uint64_t operations) {
  finishing_ = true;
  for (Client& client : clients_) client.remaining = operations;
}

bool Workload::is_finished() const {
  return std::all_of(clients_.begin(), clients_.end(),
                     [](const Client& client) { return client.remaining == 0 && !client.busy; });
}

void Workload::next_operation(std::size_t client_index, Time delay) {
  world_.clock.after(delay, [this, client_index] { start(client_index); });
}

void Workload::start(std::size_t client_index) {
  Client& client = clients_[client_index];
  if (finishing_ && client.remaining == 0) return;
  client.operation = draw_operation(client);
  client.id = history_.invoke(client.name, client.operation);
  client.busy = true;
  client.in_doubt = false;
  client.attempts.clear();
  ++client.sequence;
  const Time timeout = finishing_ ? 5 * second : world_.options.workload.timeout;
  world_.clock.after(timeout,
                     [this, client_index, sequence = client.sequence] { abandon(client_index, sequence); });
  attempt(client_index);
}

Operation Workload::draw_operation(const Client& client) {
  Operation operation;
  operation.key = static_cast<Key>(random_.below(world_.options.workload.keys));
  const std::uint64_t kind = random_.below(100);
  operation.kind = kind < 40 ? OperationKind::get : kind < 75 ? OperationKind::put : OperationKind::cas;
  if (operation.kind != OperationKind::get) operation.value = next_value_++;
  if (operation.kind == OperationKind::cas) {
    const auto it = client.last_seen.find(operation.key);
    operation.expected = it == client.last_seen.end() ? 0 : it->second;
  }
  return operation;
}

void Workload::choose_target(Client& client) {
  const Host* known = cluster_.host(client.target);
  if (known != nullptr && known->is_alive() && !random_.chance(0.1)) return;
  const std::vector<Host*> hosts = cluster_.hosts();
  if (!hosts.empty()) client.target = hosts[random_.below(hosts.size())]->id();
}

void Workload::attempt(std::size_t client_index) {
  Client& client = clients_[client_index];
  choose_target(client);
  client.in_doubt = true;
  world_.clock.after(latency(), [this, client_index, sequence = client.sequence, node_id = client.target] {
    if (clients_[client_index].sequence != sequence) return;
    Host* host = cluster_.host(node_id);
    const bool accepted =
        host != nullptr && host->call([this, client_index, sequence, node_id](node::Node& node) {
          if (clients_[client_index].sequence != sequence) return;
          if (clients_[client_index].operation.kind == OperationKind::get)
            read(client_index, node, node_id);
          else
            submit(client_index, node, node_id);
        });
    if (accepted) return;
    clients_[client_index].in_doubt = false;
    retry(client_index, jitter(random_, 50 * millisecond));
  });
}

void Workload::retry(std::size_t client_index, Time delay) {
  world_.clock.after(delay, [this, client_index, sequence = clients_[client_index].sequence] {
    if (clients_[client_index].busy && clients_[client_index].sequence == sequence) attempt(client_index);
  });
}

void Workload::submit(std::size_t client_index, node::Node& node, NodeId node_id) {
  Client& client = clients_[client_index];
  const std::uint64_t attempt = ledger_.begin();
  client.attempts.push_back(attempt);
  const Operation operation = client.operation;
  world_.trace.line("client {} sends node {} attempt {}", client.name, node_id.value(), attempt);
  const std::uint32_t padding =
      static_cast<std::uint32_t>(random_.below(world_.options.workload.max_padding + 1));
  node.submit(Payload(encode(Command{attempt, operation, padding})),
              [this, client_index, sequence = client.sequence, attempt, operation,
               &node](const node::CommandResult& result) {
                Reply reply{result.outcome, operation, node.raft().leadership().leader};
                if (result.outcome == node::Outcome::rejected) {
                  ledger_.rejected(attempt);
                  world_.record_event(Rare::register_command_rejected);
                } else if (result.outcome == node::Outcome::unknown) {
                  world_.record_event(Rare::command_unknown);
                } else {
                  ledger_.done(attempt, result.position);
                  const auto decoded = decode_result(result.response);
                  if (!decoded)
                    throw Violation("the state machine's result reaches the client",
                                    "cannot decode the result");
                  reply.result.swapped = decoded->swapped;
                  reply.result.found = decoded->found;
                }
                send_reply(client_index, sequence, reply);
              });
}

void Workload::read(std::size_t client_index, node::Node& node, NodeId node_id) {
  const Client& client = clients_[client_index];
  world_.trace.line("client {} reads {} at node {}", client.name, client.operation.key, node_id.value());
  const Index committed = cluster_.checker().committed();
  node.read([this, client_index, sequence = client.sequence, operation = client.operation, &node, node_id,
             committed](auto rejection) {
    Reply reply{node::Outcome::applied, operation, node.raft().leadership().leader};
    if (rejection) {
      world_.record_event(Rare::register_read_rejected);
      reply.outcome = node::Outcome::rejected;
    } else {
      world_.record_event(Rare::read_answered);
      cluster_.checker().check_read(node, node_id, committed);
      if (std::exchange(last_read_event_, world_.clock.executed()) == world_.clock.executed())
        world_.record_event(Rare::reads_shared_round);
      reply.result.value = registers_of(*cluster_.host(node_id)).get(operation.key);
    }
    send_reply(client_index, sequence, reply);
  });
}

// Sends the reply from the node to the client.
void Workload::send_reply(std::size_t client_index, std::uint64_t sequence, const Reply& reply) {
  if (clients_[client_index].sequence != sequence) return;
  if (!finishing_ && random_.chance(world_.options.network.loss)) return;
  world_.clock.after(latency(),
                     [this, client_index, sequence, reply] { handle_reply(client_index, sequence, reply); });
}

void Workload::handle_reply(std::size_t client_index, std::uint64_t sequence, const Reply& reply) {
  Client& client = clients_[client_index];
  if (client.sequence != sequence || !client.busy) return;
  switch (reply.outcome) {
    case node::Outcome::applied: {
      const Operation& op = reply.result;
      history_.done(client.id, op);
      const bool wrote = op.kind == OperationKind::put || op.swapped;
      client.last_seen[op.key] = wrote || op.kind == OperationKind::get ? op.value : op.found;
      world_.trace.line("client {}: {} of {} is done: {} {}", client.name,
                        op.kind == OperationKind::get   ? "get"
                        : op.kind == OperationKind::put ? "put"
                                                        : "cas",
                        op.key, op.value, op.swapped);
      ++world_.counters.operations;
      if (client.remaining > 0) --client.remaining;
      return finish_operation(client_index);
    }
    case node::Outcome::rejected:
      client.in_doubt = false;
      if (!reply.leader.is_zero() && reply.leader != client.target) {
        client.target = reply.leader;
        return retry(client_index, 0);
      }
      client.target = NodeId();
      return retry(client_index, jitter(random_, 100 * millisecond));
    case node::Outcome::unknown:
      return abandon(client_index, sequence);
  }
}

void Workload::abandon(std::size_t client_index, std::uint64_t sequence) {
  Client& client = clients_[client_index];
  if (client.sequence != sequence || !client.busy) return;
  if (client.in_doubt) {
    history_.unknown(client.id);
    unknown_attempts_.push_back(client.attempts);
    client.name = next_name_++;
  } else {
    history_.failed(client.id);
  }
  client.target = NodeId();
  finish_operation(client_index);
}

void Workload::finish_operation(std::size_t client_index) {
  Client& client = clients_[client_index];
  client.busy = false;
  ++client.sequence;
  next_operation(client_index,
                 jitter(random_, finishing_ ? 10 * millisecond : world_.options.workload.think_time));
}

Time Workload::latency() {
  return world_.options.network.min_latency + random_.below(world_.options.network.latency_spread + 1);
}

void Workload::check_history() {
  for (const auto& attempts : unknown_attempts_) {
    const bool applied = std::any_of(attempts.begin(), attempts.end(), [&](std::uint64_t attempt_id) {
      return ledger_.was_applied(attempt_id);
    });
    if (!attempts.empty())
      world_.record_event(applied ? Rare::unknown_took_effect : Rare::unknown_had_no_effect);
  }
  for (const auto& [key, operations] : history_.by_key()) {
    const Verdict verdict = check_linearizable(operations);
    if (verdict == Verdict::linearizable) continue;
    throw Violation("the history of each register is linearizable",
                    fmt::format("{} operations on register {}: {}", operations.size(), key,
                                verdict == Verdict::violation ? "no valid order exists"
                                                              : "the search reached its step limit"));
  }
}

}  // namespace vow::sim
