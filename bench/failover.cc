// Measures failover time in a three-node cluster, and checks that no commit is lost.
//
// Runs real processes with default timeouts under constant load. Each round kills the leader with SIGKILL,
// measures the time until its successor's first commit, and restarts the node. At the end, every acknowledged
// transaction must be reported as committed, and every decision must be finished.
#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "bench/commit_load.h"
#include "bench/measure.h"
#include "bench/options.h"
#include "bench/processes.h"
#include "common/rpc/channel.h"
#include "common/rpc/client.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr std::size_t nodes = 3;
constexpr std::chrono::milliseconds request_timeout = 2s;

struct Options {
  std::size_t kills;
  std::size_t clients;
  std::string dir;
  std::string json;
};

Options parse(int argc, char** argv) {
  const Flags flags(argc, argv, {{"kills", "20"}, {"seconds", "0"}, {"clients", "8"}, {"dir", "."}});
  // Each round takes about five seconds.
  const std::size_t kills =
      flags.text("seconds") == "0" ? flags.count("kills") : static_cast<std::size_t>(flags.seconds() / 5) + 1;
  return {kills, flags.count("clients"), flags.text("dir"), flags.text("json")};
}

// A session with the current leader.
class Session {
 public:
  Session(const ProcessCluster& processes, wire::OpenSessionRequest request)
      : processes_(processes), request_(std::move(request)) {}

  // Tries each node once. Returns false, after a short delay, if none is the leader.
  bool open() {
    for (std::size_t tried = 0; tried < nodes; ++tried, node_ = (node_ + 1) % nodes) {
      channel_.emplace(io_loop_, rpc::ChannelOptions{.port = processes_.client_port(node_)});
      client_.emplace(*channel_);
      const auto opened = client_->open_session(request_, request_timeout);
      if (!opened) continue;
      xids_.emplace(*opened);

      // Only a participant polls. The expiry of another session would roll back its transactions.
      if (request_.resources.empty()) {
        wire::CloseSessionRequest close;
        close.session = opened->session;
        if (!client_->close_session(close, request_timeout)) continue;
      }
      return true;
    }
    std::this_thread::sleep_for(10ms);
    return false;
  }
  void try_next_node() { node_ = (node_ + 1) % nodes; }

  [[nodiscard]] rpc::Client& client() { return *client_; }
  [[nodiscard]] std::size_t node() const { return node_; }
  [[nodiscard]] std::int64_t number() const { return xids_->opened().session; }
  [[nodiscard]] std::uint64_t term() const { return static_cast<std::uint64_t>(xids_->opened().term); }
  [[nodiscard]] std::string next_xid() { return xids_->next(20); }

 private:
  const ProcessCluster& processes_;
  const wire::OpenSessionRequest request_;
  net::EventLoop io_loop_;
  std::optional<rpc::Channel> channel_;
  std::optional<rpc::Client> client_;
  std::optional<XidGenerator> xids_;
  std::size_t node_ = 0;
};

wire::OpenSessionRequest session_request(const std::string& process,
                                         const std::vector<std::string>& resources) {
  wire::OpenSessionRequest request;
  request.process = process;
  for (const std::string& resource : resources) {
    wire::ServedResource served;
    served.resource = resource;
    request.resources.push_back(served);
  }
  return request;
}

wire::Preparation preparation(const char* branch) {
  wire::Preparation result;
  result.branch = branch;
  result.nonce = 7;
  return result;
}

// State shared by all clients.
struct Run {
  std::atomic<bool> stopping{false};
  std::mutex mutex;  // guards the members below
  std::vector<std::string> acknowledged;
  std::uint64_t newest_term = 0;  // latest term with an acknowledged commit
  std::size_t leader = 0;
  Clock::time_point first_commit_time;
};

// Runs one transaction. Returns false if the session must be reopened.
bool transact(Session& session, Run& run) {
  const std::string xid = session.next_xid();
  for (const char* branch : {"a", "b"}) {
    wire::Vote vote;
    vote.xid = xid;
    vote.branch = branch;
    vote.nonce = preparation(branch).nonce;
    vote.resource = branch;
    vote.vote_kind = wire::VoteKind::prepared;
    const auto response = session.client().vote(vote, request_timeout);
    if (!response || response->verdict != wire::Verdict::accepted) return false;
  }
  wire::CommitRequest commit;
  commit.xid = xid;
  commit.preparations = {preparation("a"), preparation("b")};
  const auto response = session.client().commit(commit, request_timeout);
  if (!response || response->verdict != wire::Verdict::committed) return false;
  const std::lock_guard lock(run.mutex);
  run.acknowledged.push_back(xid);
  if (session.term() > run.newest_term) {
    run.newest_term = session.term();
    run.leader = session.node();
    run.first_commit_time = Clock::now();
  }
  return true;
}

void initiate(const ProcessCluster& processes, Run& run) {
  Session session(processes, session_request("failover-initiator", {}));
  while (!run.stopping) {
    while (!run.stopping && !session.open()) {
    }
    while (!run.stopping && transact(session, run)) {
    }
    session.try_next_node();
  }
}

void participate(const ProcessCluster& processes, const std::atomic<bool>& stopping) {
  Session session(processes, session_request("failover-participant", {"a", "b"}));
  while (!stopping) {
    while (!stopping && !session.open()) {
    }
    while (!stopping) {
      wire::PollRequest poll;
      poll.session = session.number();
      poll.wait_ms = 100;
      const auto polled = session.client().poll(poll, request_timeout);
      if (!polled) break;
      wire::ReportRequest request;
      request.session = session.number();
      for (const wire::Command& command : polled->commands) {
        wire::Report report;
        report.xid = command.xid;
        report.preparation = command.preparation;
        report.action = command.action;
        report.completed = true;
        request.reports.push_back(report);
      }
      if (!request.reports.empty() && !session.client().report(request, request_timeout)) break;
    }
    session.try_next_node();
  }
}

// Kills the leader and returns the milliseconds until the next leader's first commit.
double kill_leader(ProcessCluster& processes, Run& run) {
  std::uint64_t term = 0;
  std::size_t leader = 0;
  {
    const std::lock_guard lock(run.mutex);
    term = run.newest_term;
    leader = run.leader;
  }
  processes.kill(leader);
  const auto killed = Clock::now();
  while (Clock::now() < killed + 60s) {
    {
      const std::lock_guard lock(run.mutex);
      if (run.newest_term > term) {
        processes.start(leader);
        return std::chrono::duration<double, std::milli>(run.first_commit_time - killed).count();
      }
    }
    std::this_thread::sleep_for(1ms);
  }
  fatal("no commit within 60 s after the leader was killed");
}

std::size_t count_lost(const ProcessCluster& processes, const std::vector<std::string>& acknowledged) {
  Session session(processes, session_request("failover-auditor", {}));
  while (!session.open()) {
  }
  std::size_t lost = 0;
  for (std::size_t i = 0; i < acknowledged.size(); i += 1'000) {
    std::vector<wire::OutcomeRequest> queries;
    for (std::size_t j = i; j < std::min(acknowledged.size(), i + 1'000); ++j) {
      wire::OutcomeRequest query;
      query.xid = acknowledged[j];
      queries.push_back(query);
    }
    const auto responses = session.client().outcomes(queries, 10s);
    if (!responses) fatal("cannot query outcomes: " + responses.error().message());
    for (const wire::TransactionResponse& response : *responses)
      lost += response.verdict == wire::Verdict::committed ? 0 : 1;
  }
  return lost;
}

int run(const Options& options) {
  ProcessCluster processes(options.dir, nodes);
  Run run;
  std::atomic<bool> stop_participant{false};
  std::thread participant([&] { participate(processes, stop_participant); });
  std::vector<std::thread> initiators;
  for (std::size_t i = 0; i < options.clients; ++i)
    initiators.emplace_back([&] { initiate(processes, run); });

  const auto has_committed = [&] {
    const std::lock_guard lock(run.mutex);
    return run.newest_term > 0;
  };
  while (!has_committed()) std::this_thread::sleep_for(10ms);
  std::vector<double> gaps;
  for (std::size_t i = 0; i < options.kills; ++i) {
    std::this_thread::sleep_for(2s);
    gaps.push_back(kill_leader(processes, run));
    fmt::print("{:>3}: {:.0f} ms from the kill to the first commit of the next leader\n", i + 1, gaps.back());
    std::fflush(stdout);
  }
  std::this_thread::sleep_for(2s);
  run.stopping = true;
  for (std::thread& thread : initiators) thread.join();
  const double unfinished = processes.count_unfinished();
  stop_participant = true;
  participant.join();
  const std::size_t lost = count_lost(processes, run.acknowledged);

  const double slowest = *std::max_element(gaps.begin(), gaps.end());
  const std::string line = fmt::format(
      "{{\"bench\":\"failover\",\"kills\":{},\"median_ms\":{:.0f},\"max_ms\":{:.0f},\"acknowledged\":{},"
      "\"lost\":{},"
      "\"unfinished\":{:.0f}}}",
      options.kills, median(gaps), slowest, run.acknowledged.size(), lost, unfinished);
  print_result(line, options.json);
  return lost == 0 && unfinished == 0 ? 0 : 1;
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) { return vow::bench::run(vow::bench::parse(argc, argv)); }
