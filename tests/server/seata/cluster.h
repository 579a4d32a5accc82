// A cluster of `vow serve` processes with the Seata listener and its metadata port.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "bench/processes.h"
#include "tests/support/eventually.h"
#include "tests/support/free_ports.h"
#include "tests/support/read_file.h"
#include "tests/support/seata_client.h"
#include "tests/support/temporary_directory.h"

namespace vow::seata_client {

using namespace std::chrono_literals;
using ::testing::AnyOf;
using ::testing::HasSubstr;
using Clock = std::chrono::steady_clock;

// The time for which a test observes that something does not happen.
inline constexpr Client::Timeout quiet_period = 300ms;

inline const Branch account_row{.rows = "account:1"};
inline const Branch reservation{.mode = Mode::tcc, .resource = "reserve", .data = R"({"quantity":2})"};
inline const Branch booking{.mode = Mode::saga_annotation, .resource = "book", .data = R"({"seat":12})"};
inline const Branch ledger_entry{.mode = Mode::xa, .resource = "ledger-db"};

class Cluster {
 public:
  explicit Cluster(std::size_t nodes, std::vector<std::string> flags = {},
                   bench::Credentials* credentials = nullptr,
                   const bench::ProcessCluster::NodeFlags& node_flags = {})
      : size_(nodes),
        ports_(testing::free_ports(2 * nodes)),
        processes_(directory_.path(), nodes, {}, credentials, std::move(flags),
                   [this, node_flags](std::size_t node) {
                     std::vector<std::string> own =
                         node_flags ? node_flags(node) : std::vector<std::string>();
                     own.push_back(fmt::format("--seata.listen=127.0.0.1:{}", port(node)));
                     own.push_back(fmt::format("--seata.metadata_listen=127.0.0.1:{}", metadata_port(node)));
                     return own;
                   }) {
    const auto has_joined = [&](std::size_t node) {
      return processes_.metric(node, "vow_applied_index") > 0;
    };
    for (std::size_t node = 0; node < nodes; ++node) {
      if (!eventually([&] { return has_joined(node); }, 10ms))
        throw std::runtime_error("a node did not start: " + log(node));
    }
    (void)leader();
  }
  ~Cluster() {
    if (!::testing::Test::HasFailure() && std::uncaught_exceptions() == 0) return;
    for (std::size_t node = 0; node < size_; ++node)
      fmt::print(stderr, "Log of node {}:\n{}\n", node, log(node));
  }
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  [[nodiscard]] bench::ProcessCluster& processes() { return processes_; }
  [[nodiscard]] std::uint16_t port(std::size_t node) const { return ports_[2 * node]; }
  [[nodiscard]] std::uint16_t metadata_port(std::size_t node) const { return ports_[2 * node + 1]; }
  [[nodiscard]] std::size_t leader() const { return processes_.leader(); }
  // Returns the only node if there is no follower.
  [[nodiscard]] std::size_t follower() const { return (leader() + 1) % size_; }

  [[nodiscard]] std::unique_ptr<Client> initiator(std::size_t node,
                                                  const std::string& application = "orders") const {
    auto client = std::make_unique<Client>(port(node));
    client->register_initiator(application, "vgroup=default\n");
    return client;
  }
  [[nodiscard]] std::unique_ptr<Client> participant(
      std::size_t node, const std::string& application = "orders",
      const std::string& resources = "orders-db,reserve,book,ledger-db") const {
    auto client = std::make_unique<Client>(port(node));
    client->register_participant(application, resources);
    return client;
  }

  // Calls the HTTP API of the leader, which must not use TLS.
  [[nodiscard]] http::Reply call(std::string_view method, const std::string& target,
                                 std::string_view json = "") const {
    return http::call(processes_.http_port(leader()), method, target, json);
  }
  // Returns the number of transactions on the leader that are in this state.
  [[nodiscard]] std::size_t count(const std::string& state) const {
    return call("GET", "/v1/transactions?state=" + state).json()->getArray("transactions")->size();
  }
  // Returns the TransactionInfo of an unfinished transaction.
  [[nodiscard]] Poco::JSON::Object::Ptr show(const std::string& xid) const {
    return call("GET", "/v1/transactions/" + xid).json();
  }
  void transfer_leadership(std::size_t node) const {
    const std::string id = http::call(processes_.http_port(node), "GET", "/v1/cluster").member("node");
    const auto transfer = [&] {
      if (leader() == node) return true;
      (void)call("POST", "/v1/cluster/transfer-leadership",
                 fmt::format(R"({{"node":"{}","operator_name":"ann","reason":"test"}})", id));
      return false;
    };
    if (!eventually(transfer, 50ms)) throw std::runtime_error("cannot transfer leadership");
  }

  [[nodiscard]] std::string log(std::size_t node) const { return read_file(processes_.log_file(node)); }
  // Waits for the text to appear in the node's log.
  [[nodiscard]] bool logs(std::size_t node, std::string_view text) const {
    return eventually([&] { return log(node).find(text) != std::string::npos; }, 10ms, 10s);
  }

 private:
  const testing::TemporaryDirectory directory_{testing::TemporaryDirectory::Location::memory};
  const std::size_t size_;
  const std::vector<std::uint16_t> ports_;
  bench::ProcessCluster processes_;
};

// An application with one connection for each role, as the Java client has. It connects to a follower, if there is one.
class Application {
 protected:
  explicit Application(std::size_t nodes, std::vector<std::string> flags = {},
                       const bench::ProcessCluster::NodeFlags& node_flags = {})
      : cluster_(nodes, std::move(flags), nullptr, node_flags) {}

  // Returns a new transaction with this branch.
  std::string begin_with(const Branch& branch, std::int32_t timeout_ms = 60'000) {
    std::string xid = initiator_->begin(timeout_ms);
    participant_->add_branch(xid, branch);
    return xid;
  }
  // Confirms all commands until the initiator gets the response to `request`, and returns that response.
  Message serve_until(std::int32_t request) {
    for (const auto deadline = Clock::now() + Client::default_timeout; Clock::now() < deadline;) {
      if (const auto response = initiator_->try_await(request, 5ms)) return *response;
      while (const auto command = participant_->try_next_command(0ms)) {
        confirmed_.push_back(*command);
        participant_->confirm(*command);
      }
    }
    throw std::runtime_error("the request got no response");
  }
  int commit(const std::string& xid) { return serve_until(initiator_->send(body::commit(xid))).status; }
  int rollback(const std::string& xid) { return serve_until(initiator_->send(body::rollback(xid))).status; }
  // Confirms all commands until the transaction has this status.
  [[nodiscard]] bool reaches(const std::string& xid, int status) {
    return eventually([&] {
      while (const auto command = participant_->try_next_command(5ms)) participant_->confirm(*command);
      return initiator_->status(xid) == status;
    });
  }

  Cluster cluster_;
  const std::size_t node_ = cluster_.follower();
  std::unique_ptr<Client> initiator_ = cluster_.initiator(node_);
  std::unique_ptr<Client> participant_ = cluster_.participant(node_);
  std::vector<Message> confirmed_;  // by serve_until()
};

}  // namespace vow::seata_client
