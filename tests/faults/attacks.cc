#include "tests/faults/attacks.h"

#include <chrono>
#include <deque>
#include <string>
#include <thread>
#include <vector>

#include <fmt/format.h>
#include <openssl/ssl.h>

#include "bench/commit_load.h"
#include "common/base/random.h"
#include "common/rpc/channel.h"
#include "common/rpc/client.h"
#include "coordinator/cluster/peers/codec.h"
#include "tests/api/http/wire.h"
#include "tests/common/rpc/frames.h"
#include "tests/common/rpc/raw_socket.h"
#include "thrift/gen/peer/Peer.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;
using rpc::RawSocket;

constexpr std::int32_t one_day_s = 86'400;

void wait_for_end(const Target& target) {
  while (!target.stopping) std::this_thread::sleep_for(10ms);
}

// Connects with TLS if `tls` is set.
void add_connection(std::deque<http::RawClient>& connections, std::uint16_t port, const tls::Context* tls) {
  tls != nullptr ? connections.emplace_back(port, *tls) : connections.emplace_back(port);
}

// A client with a session. Errors are ignored.
class Caller {
 public:
  explicit Caller(const Target& target, const std::vector<std::string>& resources = {})
      : channel_(io_loop_, {.port = target.client_port, .tls = target.principal}), client(channel_) {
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

void prepare_unserved(const std::string& xid, wire::Vote& vote, wire::CommitRequest& commit) {
  vote.xid = commit.xid = xid;
  wire::Preparation& preparation = commit.preparations.emplace_back();
  vote.branch = preparation.branch = "a";
  vote.nonce = preparation.nonce = 1;
  vote.resource = "unserved";
  vote.vote_kind = wire::VoteKind::prepared;
}

// Creates decisions that are retained for a day, with branches that no participant ever commits.
void commit_long_lived(const Target& target) {
  Caller caller(target);
  XidGenerator xids(caller.opened);
  while (!target.stopping) {
    std::vector<wire::Vote> votes(500);
    std::vector<wire::CommitRequest> commits(votes.size());
    for (std::size_t i = 0; i < votes.size(); ++i)
      prepare_unserved(xids.next(one_day_s), votes[i], commits[i]);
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
    sockets.push_back(RawSocket::connect(target.client_port));
  wait_for_end(target);
}

// Opens as many sessions and leases as the node accepts.
void hoard_sessions_and_leases(const Target& target) {
  Caller caller(target);
  wire::OpenSessionRequest session;
  wire::OpenLeaseRequest lease;
  session.process = lease.process = "hostile";
  while (!target.stopping) {
    for (int i = 0; i < 100; ++i) {
      caller.client.open_session(session, call_timeout, [](const auto&) {});
      caller.client.open_lease(lease, call_timeout, [](const auto&) {});
    }
    (void)caller.client.open_lease(lease, call_timeout);
  }
}

// Waits for branches that never finish, and disconnects.
void abandon_waits(const Target& target) {
  while (!target.stopping) {
    Caller caller(target);
    std::vector<wire::Vote> votes(1);
    std::vector<wire::CommitRequest> commits(1);
    prepare_unserved(XidGenerator(caller.opened).next(60), votes[0], commits[0]);
    commits[0].wait_finished_ms = 3'600'000;
    commits.resize(1'000, commits[0]);
    (void)caller.client.votes(votes, call_timeout);
    for (int i = 0; i < 200; ++i) caller.client.commits(commits, call_timeout, [](const auto&) {});
    (void)caller.client.ping({}, 1s);
  }
}

// Abandons as many waits, but stays within the limit of each transaction.
void abandon_waits_of_many_transactions(const Target& target) {
  Caller owner(target);
  XidGenerator xids(owner.opened);
  std::vector<std::vector<wire::CommitRequest>> batches(13);
  for (std::vector<wire::CommitRequest>& commits : batches) {
    std::vector<wire::Vote> votes(1'000);
    for (wire::Vote& vote : votes) {
      wire::CommitRequest& commit = commits.emplace_back();
      prepare_unserved(xids.next(60), vote, commit);
      commit.wait_finished_ms = 3'600'000;
    }
    (void)owner.client.votes(votes, call_timeout);
  }

  while (!target.stopping) {
    Caller caller(target);
    for (std::size_t i = 0; i < 200; ++i)
      caller.client.commits(batches[i % batches.size()], call_timeout, [](const auto&) {});
    (void)caller.client.ping({}, 1s);
  }
}

// Pipelines requests for a large response.
void list_many_locks(const Target& target) {
  Caller caller(target);
  wire::OpenLeaseRequest open;
  open.process = "hostile";
  const auto lease = caller.client.open_lease(open, call_timeout);
  wire::AcquireLockRequest acquire;
  acquire.lease = lease ? lease->lease : 1;
  acquire.wait_ms = 0;
  acquire.note.assign(256, 'x');
  for (acquire.number = 1; acquire.number <= 10'000; ++acquire.number) {
    acquire.name = fmt::format("lock-{}", acquire.number % 1'000);
    caller.client.acquire_lock(acquire, call_timeout, [](const auto&) {});
    if (acquire.number % 500 == 0) (void)caller.client.acquire_lock(acquire, call_timeout);
  }
  wire::ListLocksRequest list;
  list.limit = 1'000;
  while (!target.stopping) {
    for (int i = 0; i < 1'000; ++i) caller.client.list_locks(list, 1s, [](const auto&) {});
    (void)caller.client.list_locks(list, 1s);
  }
}

void search_continuously(const Target& target) {
  Caller caller(target);
  wire::SearchHistoryRequest search;
  search.__set_text("matches nothing");
  while (!target.stopping) (void)caller.client.search_history(search, call_timeout);
}

// Each poll has its own connection and session.
void hold_http_polls(const Target& target) {
  Caller caller(target);
  wire::OpenSessionRequest open;
  open.process = "hostile";
  std::deque<http::RawClient> connections;
  while (!target.stopping && connections.size() < 2'500) {
    const auto session = caller.client.open_session(open, call_timeout);
    add_connection(connections, target.http_port, target.principal.get());
    connections.back().send(
        http::request_text("POST", fmt::format("/v1/sessions/{}/poll", session ? session->session : 0)));
  }
  wait_for_end(target);
}

// Keeps sending all but the end of large requests, on both ports.
template <std::shared_ptr<tls::Context> Target::* identity>
void send_partial_requests(const Target& target) {
  const std::string body(1'000'000, ' '), frame = rpc::framed(body),
                                          request = http::request_text("POST", "/v1/sessions", body);
  std::deque<http::RawClient> connections;
  for (bool is_http = false; !target.stopping; is_http = !is_http) {
    add_connection(connections, is_http ? target.http_port : target.client_port, (target.*identity).get());
    connections.back().send(std::string_view(is_http ? request : frame).substr(0, 999'000));
    if (connections.size() > 1'000) connections.pop_front();
  }
}

void flood_silent_connections(const Target& target) {
  std::deque<RawSocket> sockets;
  while (!target.stopping) {
    for (const std::uint16_t port : {target.client_port, target.http_port, target.peer_port})
      sockets.push_back(RawSocket::connect(port));
    while (sockets.size() > 6'000) sockets.pop_front();
    std::this_thread::sleep_for(
        100us);  // keeps the number of sockets in TIME_WAIT below the number of local ports
  }
}

void flood_pings(const Target& target) {
  std::string pings;
  for (int i = 0; i < 1'000; ++i) pings += rpc::ping_frame(i);
  while (!target.stopping) {
    http::RawClient connection(target.client_port, *target.stranger);
    while (!target.stopping && connection.send(pings)) {
    }
  }
}

void send_garbage(const Target& target) {
  Random random(7);
  while (!target.stopping) {
    RawSocket socket = RawSocket::connect(target.client_port);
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
    sockets.emplace_back(RawSocket::connect_with_small_buffer(target.client_port), 0);
  for (std::size_t index = 0; !target.stopping; ++index) {
    auto& [socket, sent] = sockets[index % sockets.size()];
    sent = (sent + socket.send_some(std::string_view(pings).substr(sent))) % pings.size();
  }
}

// Sends Raft votes from a non-member, with an implausibly high term.
void send_foreign_votes(const Target& target) {
  const NodeId non_member(4'711),
      node(std::stoull(http::call(target.http_port, "GET", "/v1/cluster").member("node")));
  const ClusterId cluster_id(static_cast<std::uint64_t>(Caller(target).opened.cluster_id));
  for (std::uint64_t term = 1ull << 28; !target.stopping; ++term) {
    peers::FrameWriter frame({.cluster_id = cluster_id, .from = non_member, .to = node, .address = ""});
    frame.add(raft::Message{.from = non_member, .to = node, .term = Term(term), .body = raft::VoteReply{}});
    const std::string bytes = frame.take();
    wire::peer::Peer_deliver_pargs args;
    args.request = &bytes;
    RawSocket socket = RawSocket::connect(target.peer_port);
    socket.send(rpc::CallFrame::encode("deliver", args).bytes());
    socket.receive(20ms);
  }
}

void send_partial_http(const Target& target) {
  std::vector<RawSocket> sockets;
  while (!target.stopping && sockets.size() < 1'000) {
    sockets.push_back(RawSocket::connect(target.http_port));
    sockets.back().send("GET /v1/transactions HTTP/1.1\r\nHost: local");
  }
  wait_for_end(target);
}

void flood_list_requests(const Target& target) {
  while (!target.stopping) {
    RawSocket socket = RawSocket::connect(target.http_port);
    socket.send("GET /v1/transactions?limit=10000 HTTP/1.0\r\nHost: localhost\r\n\r\n");
    while (!target.stopping && socket.receive(1s)) {
    }
  }
}

constexpr Attack without_tls[] = {
    {"no attack", [](const Target&) {}},
    {"rollbacks of unknown transactions", roll_back_unknown, 2},
    {"day-long commits, unserved resource", commit_long_lived, 2},
    {"unique resource names", churn_resources, 2},
    {"5,000 idle connections", open_idle_connections},
    {"random bytes", send_garbage, 4},
    {"unread responses", ignore_responses},
    {"non-members on the peer port", send_foreign_votes},
    {"1,000 incomplete HTTP requests", send_partial_http},
    {"continuous list requests", flood_list_requests, 4},
    {"abandoned hour-long waits", abandon_waits},
    {"abandoned waits of 13,000 transactions", abandon_waits_of_many_transactions},
    {"pipelined lists of 10,000 lock requests", list_many_locks},
};

constexpr Attack with_tls[] = {
    {"no attack", [](const Target&) {}},
    {"strangers: silent connections", flood_silent_connections},
    {"strangers: pings", flood_pings, 4},
    {"strangers: incomplete large requests", send_partial_requests<&Target::stranger>},
    {"incomplete large requests", send_partial_requests<&Target::principal>},
    {"abandoned hour-long waits", abandon_waits},
    {"abandoned waits of 13,000 transactions", abandon_waits_of_many_transactions},
    {"pipelined lists of 10,000 lock requests", list_many_locks},
    {"day-long commits, unserved resource", commit_long_lived, 2},
    {"twelve history searchers", search_continuously, 12},
    {"up to 10,000 HTTP polls", hold_http_polls, 4},
    {"sessions with 10,000 resources", open_large_sessions, 2},
    {"all sessions and leases", hoard_sessions_and_leases},
};

}  // namespace

std::span<const Attack> anonymous_attacks() { return without_tls; }
std::span<const Attack> authenticated_attacks() { return with_tls; }

void flood_handshakes(const Target& target) {
  const tls::Owned<SSL> client(SSL_new(target.stranger->current()->settings.get()));
  BIO* const output = BIO_new(BIO_s_mem());
  SSL_set_bio(client.get(), BIO_new(BIO_s_mem()), output);
  SSL_set1_groups_list(client.get(), "X25519");  // the cheapest group gives the highest rate
  SSL_connect(client.get());
  std::string hello(BIO_ctrl_pending(output), '\0');
  BIO_read(output, hello.data(), static_cast<int>(hello.size()));
  while (!target.stopping) {
    for (const std::uint16_t port : {target.client_port, target.http_port, target.peer_port}) {
      RawSocket socket = RawSocket::connect(port);
      socket.send(hello);
      constexpr char handshake_record = 22;
      if (socket.receive().value_or("").starts_with(handshake_record)) ++target.handshakes;
    }
  }
}

}  // namespace vow::bench
