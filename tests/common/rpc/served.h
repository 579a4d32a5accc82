// A test server with a scripted coordinator, and a client connected to it.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "common/base/check.h"
#include "common/net/server.h"
#include "common/rpc/channel.h"
#include "common/rpc/client.h"
#include "coordinator/api/thrift/handler.h"
#include "tests/support/eventually.h"
#include "tests/support/scripted_coordinator.h"

namespace vow::rpc {

using namespace std::chrono_literals;  // NOLINT(google-build-using-namespace): used throughout the tests

// A thread-safe collector of log lines.
class LogLines {
 public:
  void add(std::string line) {
    const std::lock_guard lock(mutex_);
    lines_.push_back(std::move(line));
  }
  [[nodiscard]] std::vector<std::string> all() const {
    const std::lock_guard lock(mutex_);
    return lines_;
  }

 private:
  mutable std::mutex mutex_;
  std::vector<std::string> lines_;
};

class TestServer {
 public:
  explicit TestServer(net::ServerOptions options = {}, const HandlerOptions& handler = {},
                      std::size_t max_tasks = 65'536)
      : loop(coordinator, max_tasks) {
    options.log = [this](std::string line) { lines.add(std::move(line)); };
    server =
        std::make_unique<net::Server>(options, std::make_shared<Handler>(handler, loop, options.io_threads));
  }
  ~TestServer() {
    if (server) server->stop();
    loop.stop();
  }

  // Starts the server. Script the coordinator first.
  void start() {
    loop.start();
    const auto listening = server->start();
    VOW_CHECK(listening.ok(), "{}", listening.error());
    port = *listening;
    channel = std::make_unique<Channel>(io_loop, ChannelOptions{.port = port});
    client = std::make_unique<Client>(*channel);
  }

  testing::ScriptedCoordinator coordinator;
  LogLines lines;
  testing::ThreadLoop loop;
  std::unique_ptr<net::Server> server;
  std::uint16_t port = 0;
  net::EventLoop io_loop;
  std::unique_ptr<Channel> channel;
  std::unique_ptr<Client> client;
};

inline txn::Xid sample_xid(std::uint32_t sequence = 1) {
  txn::Xid xid;
  xid.cluster_id = 7;
  xid.epoch = 3;
  xid.term = 2;
  xid.timeout_s = 30;
  xid.begin_ms = 1'700'000'000'000;
  xid.session = 5;
  xid.sequence = sequence;
  return xid;
}

inline wire::Vote sample_vote(std::uint32_t sequence = 1) {
  wire::Vote vote;
  vote.xid = txn::to_string(sample_xid(sequence));
  vote.branch = "pay-1";
  vote.nonce = 99;
  vote.resource = "payments-db";
  vote.vote_kind = wire::VoteKind::prepared;
  vote.session = 5;
  return vote;
}

inline wire::BeginRequest sample_begin() {
  wire::BeginRequest begin;
  begin.timeout_s = 30;
  return begin;
}

inline wire::Preparation sample_preparation() {
  wire::Preparation preparation;
  preparation.branch = sample_vote().branch;
  preparation.nonce = sample_vote().nonce;
  return preparation;
}

}  // namespace vow::rpc
