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

constexpr std::int32_t a_day_s = 86'400;

struct Options {
  std::chrono::milliseconds each;
  double p99_ms_max;
  std::size_t memory_mb_max;
  std::string dir;
  std::string json;
};

Options parse(int count, char** arguments) {
  const Flags flags(count, arguments,
                    {{"seconds", "60"}, {"max-p99-ms", "100"}, {"max-memory-mb", "1500"}, {"dir", "."}});
  return {std::chrono::milliseconds(static_cast<std::int64_t>(flags.seconds() * 1000 / 11)),
          static_cast<double>(flags.count("max-p99-ms")), flags.count("max-memory-mb"), flags.text("dir"),
          flags.text("json")};
}

// The node under attack, and the flag that ends the attack.
struct Victim {
  const Processes& processes;
  const NodeId node;
  const std::atomic<bool>& stopping;

  [[nodiscard]] std::uint16_t client_port() const { return processes.client_port(0); }
};

// A client with a session. Errors are ignored.
class Caller {
 public:
  explicit Caller(const Victim& at, const std::vector<std::string>& serves = {})
      : channel_(reactor_, {.port = at.client_port()}), client(channel_) {
    wire::OpenSession request;
    request.process = "hostile";
    for (const std::string& resource : serves) request.serves.emplace_back().resource = resource;
    if (const auto answer = client.open_session(request, call_timeout)) opened = *answer;
  }

 private:
  rpc::Reactor reactor_;
  rpc::Channel channel_;

 public:
  rpc::Client client;
  wire::SessionOpened opened;
};

std::vector<std::string> names(std::size_t count, std::uint64_t from) {
  std::vector<std::string> all;
  for (std::size_t i = 0; i < count; ++i) all.push_back(fmt::format("pod-{}", from + i));
  return all;
}

// Each rollback leaves a tombstone that must be kept until the transaction's deadline.
void roll_back_what_never_was(const Victim& at) {
  Caller caller(at);
  Minter minter(caller.opened);
  while (!at.stopping) {
    std::vector<wire::Rollback> many(1'000);
    for (wire::Rollback& each : many) each.xid = minter.next(a_day_s);
    (void)caller.client.rollbacks(many, call_timeout);
  }
}

// Creates decisions that are retained for a day, with branches that no participant ever commits.
void commit_for_a_day(const Victim& at) {
  Caller caller(at);
  Minter minter(caller.opened);
  while (!at.stopping) {
    std::vector<wire::Vote> votes(500);
    std::vector<wire::Commit> commits(votes.size());
    for (std::size_t i = 0; i < votes.size(); ++i) {
      wire::Vote& vote = votes[i];
      vote.xid = commits[i].xid = minter.next(a_day_s);
      vote.branch = "a";
      vote.nonce = 1;
      vote.resource = "unserved";
      vote.ballot = wire::Ballot::prepared;
      wire::Preparation& preparation = commits[i].preparations.emplace_back();
      preparation.branch = vote.branch;
      preparation.nonce = vote.nonce;
    }
    (void)caller.client.votes(votes, call_timeout);
    (void)caller.client.commits(commits, call_timeout);
  }
}

void serve_ever_new_resources(const Victim& at) {
  for (std::uint64_t next = 0; !at.stopping; next += 10) {
    Caller caller(at, names(10, next));
    wire::CloseSession close;
    close.session = caller.opened.session;
    (void)caller.client.close_session(close, call_timeout);
  }
}

// The sessions all expire at about the same time.
void open_large_sessions(const Victim& at) {
  const std::vector<std::string> all = names(10'000, 0);
  while (!at.stopping) Caller(at, all);
}

void say_nothing(const Victim& at) {
  std::vector<RawSocket> sockets;
  while (!at.stopping && sockets.size() < 5'000) sockets.push_back(RawSocket::connect(at.client_port()));
  while (!at.stopping) std::this_thread::sleep_for(10ms);
}

void send_garbage(const Victim& at) {
  Random random(7);
  while (!at.stopping) {
    RawSocket socket = RawSocket::connect(at.client_port());
    std::string bytes(random.between(1, 5'000), '\0');
    for (char& c : bytes) c = static_cast<char>(random.next());
    socket.send(random.chance(0.5) ? rpc::framed(bytes) : bytes);
    socket.is_closed_within(20ms);
  }
}

// Sends requests continuously and never reads a response.
void read_no_answers(const Victim& at) {
  std::string pings;
  for (int i = 0; i < 1'000; ++i) pings += rpc::a_ping(i);
  std::vector<std::pair<RawSocket, std::size_t>> sockets;
  for (int i = 0; i < 8; ++i) sockets.emplace_back(RawSocket::connect_with_little_room(at.client_port()), 0);
  for (std::size_t nth = 0; !at.stopping; ++nth) {
    auto& [socket, sent] = sockets[nth % sockets.size()];
    sent = (sent + socket.send_some(std::string_view(pings).substr(sent))) % pings.size();
  }
}

// Sends Raft votes from a non-member, with an implausibly high term.
void speak_as_a_stranger(const Victim& at) {
  const NodeId stranger(4'711);
  const CellId cell(static_cast<std::uint64_t>(Caller(at).opened.cell));
  for (std::uint64_t term = 1ull << 28; !at.stopping; ++term) {
    peers::FrameWriter frame({.cell = cell, .from = stranger, .to = at.node, .address = ""});
    frame.add(raft::Message{.from = stranger, .to = at.node, .term = Term(term), .body = raft::VoteReply{}});
    const std::string bytes = frame.take();
    wire::peer::Peer_deliver_pargs arguments;
    arguments.frame = &bytes;
    RawSocket socket = RawSocket::connect(at.processes.peer_port(0));
    socket.send(rpc::CallFrame::encode("deliver", arguments).bytes());
    socket.receive(20ms);
  }
}

void begin_requests_over_http(const Victim& at) {
  std::vector<RawSocket> sockets;
  while (!at.stopping && sockets.size() < 1'000) {
    sockets.push_back(RawSocket::connect(at.processes.http_port(0)));
    sockets.back().send("GET /v1/transactions HTTP/1.1\r\nHost: local");
  }
  while (!at.stopping) std::this_thread::sleep_for(10ms);
}

void list_without_end(const Victim& at) {
  while (!at.stopping) {
    RawSocket socket = RawSocket::connect(at.processes.http_port(0));
    socket.send("GET /v1/transactions?limit=10000 HTTP/1.0\r\nHost: localhost\r\n\r\n");
    while (!at.stopping && socket.receive(1s)) {
    }
  }
}

struct Attack {
  const char* name;
  void (*act)(const Victim& at);
  std::size_t threads = 1;
};

constexpr Attack attacks[] = {
    {"no attack", [](const Victim&) {}},
    {"rollbacks of unknown transactions", roll_back_what_never_was, 2},
    {"day-long commits, unserved resource", commit_for_a_day, 2},
    {"unique resource names", serve_ever_new_resources, 2},
    {"sessions with 10,000 resources", open_large_sessions, 2},
    {"5,000 idle connections", say_nothing},
    {"random bytes", send_garbage, 4},
    {"unread responses", read_no_answers},
    {"non-members on the peer port", speak_as_a_stranger},
    {"1,000 incomplete HTTP requests", begin_requests_over_http},
    {"continuous list requests", list_without_end, 4},
};

void raise_descriptor_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  (void)::setrlimit(RLIMIT_NOFILE, &limit);
}

NodeId id_of(const Processes& processes) {
  RawSocket socket = RawSocket::connect(processes.http_port(0));
  socket.send("GET /v1/cluster HTTP/1.0\r\nHost: localhost\r\n\r\n");
  const std::string answer = socket.receive().value_or("");
  const std::string before = "\"node\":\"";
  const std::size_t at = answer.find(before);
  if (at == std::string::npos) stop("no node id in the response: " + answer);
  return NodeId(std::stoull(answer.substr(at + before.size())));
}

int run(const Options& options) {
  raise_descriptor_limit();
  Processes processes(options.dir, 1);
  while (processes.metric(0, "vow_leading").value_or(0) != 1) std::this_thread::sleep_for(10ms);
  const Shape shape;
  Participant participant(processes.client_port(0), shape.branches);
  SynchronousCommit honest(processes.client_port(0), shape, participant.session());

  const NodeId node = id_of(processes);
  double worst_ms = 0;
  std::size_t largest = 0;
  for (const Attack& attack : attacks) {
    std::atomic<bool> stopping{false};
    const Victim victim{processes, node, stopping};
    std::vector<std::thread> threads;
    for (std::size_t i = 0; i < attack.threads; ++i) threads.emplace_back(attack.act, std::cref(victim));
    Latencies latencies;
    for (const auto until = Clock::now() + options.each; Clock::now() < until;) {
      const auto begin = Clock::now();
      honest.commit();
      latencies.add(std::chrono::duration<double, std::micro>(Clock::now() - begin).count());
    }
    stopping = true;
    for (std::thread& thread : threads) thread.join();
    const std::size_t resident = processes.resident_bytes(0) >> 20;
    const double p99_ms = latencies.quantile(0.99) / 1000;
    fmt::print("{:<38} {:>6} commits, p50 {:5.1f} ms, p99 {:6.1f} ms; RSS {:>4} MB\n",
               attack.name, latencies.size(), latencies.quantile(0.5) / 1000, p99_ms, resident);
    std::fflush(stdout);
    worst_ms = std::max(worst_ms, p99_ms);
    largest = std::max(largest, resident);
  }
  const bool is_well = processes.metric(0, "vow_leading").value_or(0) == 1 &&
                       worst_ms <= options.p99_ms_max && largest <= options.memory_mb_max;
  finish(fmt::format("{{\"bench\":\"hostile\",\"p99_ms\":{:.1f},\"memory_mb\":{},\"ok\":{}}}", worst_ms,
                     largest, is_well),
         options.json);
  return is_well ? 0 : 1;
}

}  // namespace
}  // namespace vow::bench

int main(int count, char** arguments) { return vow::bench::run(vow::bench::parse(count, arguments)); }
