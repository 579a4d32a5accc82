// Measures how malicious or faulty clients affect a well-behaved one.
//
// Runs a series of attacks against a real node with default settings, while one client commits transactions
// and records their latency. The node must remain the leader, and latency and memory must stay within the
// limits.
#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include <fmt/format.h>
#include <sys/resource.h>

#include "bench/commit_load.h"
#include "bench/options.h"
#include "bench/processes.h"
#include "coordinator/cluster/peers/codec.h"
#include "coordinator/common/base/random.h"
#include "coordinator/common/rpc/channel.h"
#include "coordinator/common/rpc/client.h"
#include "tests/common/rpc/frames.h"
#include "tests/common/rpc/raw_socket.h"
#include "thrift/gen/peer/Peer.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
using rpc::RawSocket;

constexpr std::int32_t one_day_s = 86'400;

struct Options {
  std::chrono::milliseconds attack_duration;
  double max_p99_ms;
  std::size_t max_memory_mb;
  std::string dir;
  std::string json;
};

Options parse(int argc, char** argv) {
  const Flags flags(argc, argv,
                    {{"seconds", "60"}, {"max-p99-ms", "100"}, {"max-memory-mb", "1500"}, {"dir", "."}});
  return {std::chrono::milliseconds(static_cast<std::int64_t>(flags.seconds() * 1000 / 11)),
          static_cast<double>(flags.count("max-p99-ms")), flags.count("max-memory-mb"), flags.text("dir"),
          flags.text("json")};
}

// The node under attack, and the flag that ends the attack.
struct Target {
  const ProcessCluster& processes;
  const NodeId node;
  const std::atomic<bool>& stopping;

  [[nodiscard]] std::uint16_t client_port() const { return processes.client_port(0); }
};

// A client with a session. Errors are ignored.
class Caller {
 public:
  explicit Caller(const Target& target, const std::vector<std::string>& resources = {})
      : channel_(io_loop_, {.port = target.client_port()}), client(channel_) {
    wire::OpenSessionRequest request;
    request.process = "hostile";
    for (const std::string& resource : resources) request.resources.emplace_back().resource = resource;
    if (const auto response = client.open_session(request, call_timeout)) opened = *response;
  }

 private:
  net::EventLoop io_loop_;
  rpc::Channel channel_;

 public:
  rpc::Client client;
  wire::OpenSessionResponse opened;
};

std::vector<std::string> names(std::size_t count, std::uint64_t from) {
  std::vector<std::string> resources;
  for (std::size_t i = 0; i < count; ++i) resources.push_back(fmt::format("pod-{}", from + i));
  return resources;
}

// Each rollback leaves a tombstone that must be kept until the transaction's deadline.
void roll_back_unknown(const Target& target) {
  Caller caller(target);
  XidGenerator xids(caller.opened);
  while (!target.stopping) {
    std::vector<wire::RollbackRequest> rollbacks(1'000);
    for (wire::RollbackRequest& rollback : rollbacks) rollback.xid = xids.next(one_day_s);
    (void)caller.client.rollbacks(rollbacks, call_timeout);
  }
}

// Creates decisions that are retained for a day, with branches that no participant ever commits.
void commit_long_lived(const Target& target) {
  Caller caller(target);
  XidGenerator xids(caller.opened);
  while (!target.stopping) {
    std::vector<wire::Vote> votes(500);
    std::vector<wire::CommitRequest> commits(votes.size());
    for (std::size_t i = 0; i < votes.size(); ++i) {
      wire::Vote& vote = votes[i];
      vote.xid = commits[i].xid = xids.next(one_day_s);
      vote.branch = "a";
      vote.nonce = 1;
      vote.resource = "unserved";
      vote.vote_kind = wire::VoteKind::prepared;
      wire::Preparation& preparation = commits[i].preparations.emplace_back();
      preparation.branch = vote.branch;
      preparation.nonce = vote.nonce;
    }
    (void)caller.client.votes(votes, call_timeout);
    (void)caller.client.commits(commits, call_timeout);
  }
}

void churn_resources(const Target& target) {
  for (std::uint64_t next = 0; !target.stopping; next += 10) {
    Caller caller(target, names(10, next));
    wire::CloseSessionRequest close;
    close.session = caller.opened.session;
    (void)caller.client.close_session(close, call_timeout);
  }
}

// The sessions all expire at about the same time.
void open_large_sessions(const Target& target) {
  const std::vector<std::string> resources = names(10'000, 0);
  while (!target.stopping) Caller(target, resources);
}

void open_idle_connections(const Target& target) {
  std::vector<RawSocket> sockets;
  while (!target.stopping && sockets.size() < 5'000)
    sockets.push_back(RawSocket::connect(target.client_port()));
  while (!target.stopping) std::this_thread::sleep_for(10ms);
}

void send_garbage(const Target& target) {
  Random random(7);
  while (!target.stopping) {
    RawSocket socket = RawSocket::connect(target.client_port());
    std::string bytes(random.between(1, 5'000), '\0');
    for (char& c : bytes) c = static_cast<char>(random.next());
    socket.send(random.chance(0.5) ? rpc::framed(bytes) : bytes);
    socket.is_closed_within(20ms);
  }
}

// Sends requests continuously and never reads a response.
void ignore_responses(const Target& target) {
  std::string pings;
  for (int i = 0; i < 1'000; ++i) pings += rpc::ping_frame(i);
  std::vector<std::pair<RawSocket, std::size_t>> sockets;
  for (int i = 0; i < 8; ++i)
    sockets.emplace_back(RawSocket::connect_with_small_buffer(target.client_port()), 0);
  for (std::size_t index = 0; !target.stopping; ++index) {
    auto& [socket, sent] = sockets[index % sockets.size()];
    sent = (sent + socket.send_some(std::string_view(pings).substr(sent))) % pings.size();
  }
}

// Sends Raft votes from a non-member, with an implausibly high term.
void send_foreign_votes(const Target& target) {
  const NodeId non_member(4'711);
  const ClusterId cluster_id(static_cast<std::uint64_t>(Caller(target).opened.cluster_id));
  for (std::uint64_t term = 1ull << 28; !target.stopping; ++term) {
    peers::FrameWriter frame(
        {.cluster_id = cluster_id, .from = non_member, .to = target.node, .address = ""});
    frame.add(
        raft::Message{.from = non_member, .to = target.node, .term = Term(term), .body = raft::VoteReply{}});
    const std::string bytes = frame.take();
    wire::peer::Peer_deliver_pargs args;
    args.frame = &bytes;
    RawSocket socket = RawSocket::connect(target.processes.peer_port(0));
    socket.send(rpc::CallFrame::encode("deliver", args).bytes());
    socket.receive(20ms);
  }
}

void send_partial_http(const Target& target) {
  std::vector<RawSocket> sockets;
  while (!target.stopping && sockets.size() < 1'000) {
    sockets.push_back(RawSocket::connect(target.processes.http_port(0)));
    sockets.back().send("GET /v1/transactions HTTP/1.1\r\nHost: local");
  }
  while (!target.stopping) std::this_thread::sleep_for(10ms);
}

void flood_list_requests(const Target& target) {
  while (!target.stopping) {
    RawSocket socket = RawSocket::connect(target.processes.http_port(0));
    socket.send("GET /v1/transactions?limit=10000 HTTP/1.0\r\nHost: localhost\r\n\r\n");
    while (!target.stopping && socket.receive(1s)) {
    }
  }
}

struct Attack {
  const char* name;
  void (*run)(const Target& target);
  std::size_t threads = 1;
};

constexpr Attack attacks[] = {
    {"no attack", [](const Target&) {}},
    {"rollbacks of unknown transactions", roll_back_unknown, 2},
    {"day-long commits, unserved resource", commit_long_lived, 2},
    {"unique resource names", churn_resources, 2},
    {"sessions with 10,000 resources", open_large_sessions, 2},
    {"5,000 idle connections", open_idle_connections},
    {"random bytes", send_garbage, 4},
    {"unread responses", ignore_responses},
    {"non-members on the peer port", send_foreign_votes},
    {"1,000 incomplete HTTP requests", send_partial_http},
    {"continuous list requests", flood_list_requests, 4},
};

void raise_descriptor_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  (void)::setrlimit(RLIMIT_NOFILE, &limit);
}

NodeId query_node_id(const ProcessCluster& processes) {
  RawSocket socket = RawSocket::connect(processes.http_port(0));
  socket.send("GET /v1/cluster HTTP/1.0\r\nHost: localhost\r\n\r\n");
  const std::string response = socket.receive().value_or("");
  const std::string prefix = "\"node\":\"";
  const std::size_t position = response.find(prefix);
  if (position == std::string::npos) fatal("no node id in the response: " + response);
  return NodeId(std::stoull(response.substr(position + prefix.size())));
}

int run(const Options& options) {
  raise_descriptor_limit();
  ProcessCluster processes(options.dir, 1);
  while (processes.metric(0, "vow_is_leader").value_or(0) != 1) std::this_thread::sleep_for(10ms);
  const Shape shape;
  Participant participant(processes.client_port(0), shape.branches);
  SynchronousCommit honest(processes.client_port(0), shape, participant.session());

  const NodeId node = query_node_id(processes);
  double worst_ms = 0;
  std::size_t largest = 0;
  for (const Attack& attack : attacks) {
    std::atomic<bool> stopping{false};
    const Target target{processes, node, stopping};
    std::vector<std::thread> threads;
    for (std::size_t i = 0; i < attack.threads; ++i) threads.emplace_back(attack.run, std::cref(target));
    Latencies latencies;
    for (const auto deadline = Clock::now() + options.attack_duration; Clock::now() < deadline;) {
      const auto begin = Clock::now();
      honest.commit();
      latencies.add(std::chrono::duration<double, std::micro>(Clock::now() - begin).count());
    }
    stopping = true;
    for (std::thread& thread : threads) thread.join();
    const std::size_t resident = processes.resident_bytes(0) >> 20;
    const double p99_ms = latencies.quantile(0.99) / 1000;
    fmt::print("{:<38} {:>6} commits, p50 {:5.1f} ms, p99 {:6.1f} ms; RSS {:>4} MB\n", attack.name,
               latencies.size(), latencies.quantile(0.5) / 1000, p99_ms, resident);
    std::fflush(stdout);
    worst_ms = std::max(worst_ms, p99_ms);
    largest = std::max(largest, resident);
  }
  const bool passed = processes.metric(0, "vow_is_leader").value_or(0) == 1 &&
                      worst_ms <= options.max_p99_ms && largest <= options.max_memory_mb;
  print_result(fmt::format("{{\"bench\":\"hostile\",\"p99_ms\":{:.1f},\"memory_mb\":{},\"ok\":{}}}", worst_ms,
                           largest, passed),
               options.json);
  return passed ? 0 : 1;
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) { return vow::bench::run(vow::bench::parse(argc, argv)); }
