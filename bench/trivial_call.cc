// Measures the overhead of the RPC stack.
//
// Alternates between pings through Channel, Server and Handler, and the same frames echoed by plain libevent
// without Thrift. Server and clients share this machine. Reports the median of the ratios.
//
//   pipelined     a few connections, each with many unbatched calls in flight
//   synchronous   many threads, each with its own connection and one call at a time
//   via loop      pipelined outcome() calls, which cross to a thread that simulates the coordinator's loop
#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "bench/bare_echo.h"
#include "bench/calls.h"
#include "bench/measure.h"
#include "bench/options.h"
#include "common/net/server.h"
#include "common/rpc/channel.h"
#include "coordinator/api/thrift/handler.h"
#include "tests/support/scripted_coordinator.h"

namespace vow::bench {

namespace {

struct Options {
  double seconds;
  std::size_t connections;
  std::size_t in_flight;  // per connection
  std::size_t clients;    // synchronous clients
  std::string json;
};

Options parse(int argc, char** argv) {
  const Flags flags(argc, argv,
                    {{"seconds", "45"}, {"connections", "2"}, {"in-flight", "512"}, {"clients", "64"}});
  return {flags.seconds(), flags.count("connections"), flags.count("in-flight"), flags.count("clients"),
          flags.text("json")};
}

// The baseline: the same frames, echoed.
class PipelinedEcho {
 public:
  PipelinedEcho(std::uint16_t port, const Options& options, const std::string& frame)
      : in_flight_(options.in_flight), done_(options.connections) {
    for (std::size_t i = 0; i < options.connections; ++i)
      lanes_.push_back(std::make_unique<EchoPipeline>(port, frame));
  }
  Load load() {
    return {[this] {
              for (std::size_t i = 0; i < lanes_.size(); ++i)
                lanes_[i]->start(in_flight_, [this, i] { done_.increment(i); });
            },
            [this] {
              for (const auto& lane : lanes_) lane->stop();
            },
            [this] { return done_.sum(); }};
  }

 private:
  const std::size_t in_flight_;
  ShardedCounter done_;
  std::vector<std::unique_ptr<EchoPipeline>> lanes_;
};

// Returns one operation per thread, each created by `make`.
std::vector<std::function<void()>> per_thread(std::size_t threads,
                                              const std::function<std::function<void()>()>& make) {
  std::vector<std::function<void()>> operations(threads);
  std::generate(operations.begin(), operations.end(), make);
  return operations;
}

Comparison compare_for(double seconds, const Load& subject, const Load& bare) {
  const auto pairs = static_cast<std::size_t>(std::max(7.0, seconds / 2));
  const double interval_ms = seconds * 1000 / static_cast<double>(2 * pairs);
  return compare(subject, bare, pairs, std::chrono::milliseconds(static_cast<std::int64_t>(interval_ms)));
}

void print(std::string_view name, const Comparison& c) {
  fmt::print("{:<14}{:>14.0f}{:>14.0f}{:>10.3f}  ({:.3f} to {:.3f} over {} pairs)\n", name, c.first, c.second,
             c.ratio, c.lowest, c.highest, c.pairs);
}

// Returns an encoded ping, which the baseline sends too.
std::string ping_frame() {
  struct NoArguments {
    void write(apache::thrift::protocol::TProtocol* protocol) const { protocol->writeFieldStop(); }
  };
  return std::string(rpc::CallFrame::encode("ping", NoArguments()).bytes());
}

void run(const Options& options) {
  testing::ScriptedCoordinator coordinator;
  testing::ThreadLoop loop(coordinator);
  const net::ServerOptions server_options;
  net::Server server(server_options,
                     std::make_shared<rpc::Handler>(rpc::HandlerOptions{}, loop, server_options.io_threads));
  loop.start();
  const auto port = server.start();
  if (!port) fatal(port.error());
  EchoServer echo(server_options.io_threads);
  const std::string frame = ping_frame();

  PipelinedCalls pings(*port, options.connections, options.in_flight, PipelinedCalls::ping());
  PipelinedEcho echoes(echo.port(), options, frame);
  const Comparison pipelined = compare_for(options.seconds / 3, pings.load(), echoes.load());

  net::EventLoop io_loop("vow-bench-sync");
  SynchronousLoad sync_pings(per_thread(options.clients, [&] {
    const auto channel = std::make_shared<rpc::Channel>(io_loop, rpc::ChannelOptions{.port = *port});
    return [channel] {
      if (!rpc::Client(*channel).ping({}, call_timeout).ok()) bench::fatal("a call failed");
    };
  }));
  SynchronousLoad sync_echoes(per_thread(options.clients, [&] {
    const auto client = std::make_shared<EchoClient>(echo.port(), frame);
    return [client] { client->call(); };
  }));
  const Comparison synchronous = compare_for(options.seconds / 3, sync_pings.load(), sync_echoes.load());

  wire::OutcomeRequest query;
  query.xid = txn::to_string(txn::Xid{});
  PipelinedCalls queries(*port, options.connections, options.in_flight, [&](PipelinedCalls::Lane& lane) {
    lane.client.outcome(query, call_timeout, [&lane](const auto& result) { lane.on_response(result.ok()); });
  });
  const Comparison via_loop = compare_for(options.seconds / 3, queries.load(), echoes.load());
  server.stop();
  loop.stop();

  fmt::print("{:<14}{:>14}{:>14}{:>10}\n", "calls/s", "Vow", "bare echo", "ratio");
  print("pipelined", pipelined);
  print("synchronous", synchronous);
  print("via loop", via_loop);
  const std::string json = fmt::format(
      R"({{"bench":"trivial_call","throughput_per_s":{:.0f},"bare_per_s":{:.0f},"ratio":{:.4f},"pairs":{},)"
      R"("connections":{},"in_flight":{},"sync_clients":{},"sync_per_s":{:.0f},"sync_bare_per_s":{:.0f},)"
      R"("sync_ratio":{:.4f},"loop_per_s":{:.0f},"loop_ratio":{:.4f}}})",
      pipelined.first, pipelined.second, pipelined.ratio, pipelined.pairs, options.connections,
      options.in_flight, options.clients, synchronous.first, synchronous.second, synchronous.ratio,
      via_loop.first, via_loop.ratio);
  print_result(json, options.json);
}

}  // namespace

}  // namespace vow::bench

int main(int argc, char** argv) { vow::bench::run(vow::bench::parse(argc, argv)); }
