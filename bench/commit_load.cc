#include "bench/commit_load.h"

#include <algorithm>

#include "bench/options.h"
#include "common/rpc/channel.h"

namespace vow::bench {
namespace {

using Clock = std::chrono::steady_clock;

double microseconds(Clock::duration duration) {
  return std::chrono::duration<double, std::micro>(duration).count();
}

template <class T>
T value_or_exit(rpc::CallResult<T> result, const char* operation) {
  if (!result) fatal(std::string(operation) + ": " + result.error().message());
  return *std::move(result);
}

void expect_verdict(const wire::TransactionResponse& response, wire::Verdict::type verdict,
                    const char* operation) {
  if (response.verdict != verdict) {
    fatal(std::string(operation) + " returned unexpected verdict " +
          std::to_string(static_cast<int>(response.verdict)) + ", reason " + std::to_string(response.reason));
  }
}

std::string resource_name(std::size_t branch) { return "r" + std::to_string(branch); }

wire::Preparation make_preparation(std::size_t branch) {
  wire::Preparation preparation;
  preparation.branch = "b" + std::to_string(branch);
  preparation.nonce = static_cast<std::int64_t>(branch) + 1;
  return preparation;
}

wire::Vote make_vote(const std::string& xid, const Shape& shape, std::size_t branch, std::int64_t voter) {
  wire::Vote vote;
  vote.xid = xid;
  const wire::Preparation preparation = make_preparation(branch);
  vote.branch = preparation.branch;
  vote.nonce = preparation.nonce;
  vote.resource = resource_name(shape.first_resource + branch);
  vote.vote_kind = wire::VoteKind::prepared;
  vote.session = voter;
  return vote;
}

wire::CommitRequest make_commit(const std::string& xid, const Shape& shape) {
  wire::CommitRequest commit;
  commit.xid = xid;
  for (std::size_t i = 0; i < shape.branches; ++i) commit.preparations.push_back(make_preparation(i));
  commit.wait_finished_ms = shape.wait_finished_ms;
  return commit;
}

wire::RollbackRequest make_rollback(const std::string& xid) {
  wire::RollbackRequest rollback;
  rollback.xid = xid;
  return rollback;
}

}  // namespace

wire::OpenSessionResponse open_session(rpc::Client& client) {
  wire::OpenSessionRequest request;
  request.process = "bench";
  wire::OpenSessionResponse opened =
      value_or_exit(client.open_session(request, call_timeout), "opening a session");

  wire::CloseSessionRequest close;
  close.session = opened.session;
  (void)value_or_exit(client.close_session(close, call_timeout), "closing a session");
  return opened;
}

Participant::Participant(std::uint16_t port, std::size_t branches, std::vector<std::string> steps)
    : io_loop_("vow-bench-part"), channel_(io_loop_, channel_to(port)), client_(channel_) {
  wire::OpenSessionRequest request;
  request.process = "bench";
  for (std::size_t i = 0; i < branches; ++i) {
    wire::ServedResource served;
    served.resource = resource_name(i);
    request.resources.push_back(served);
  }
  request.steps = std::move(steps);
  opened_ = value_or_exit(client_.open_session(request, call_timeout), "opening a session");
  poll();
}

Participant::~Participant() {
  stopping_ = true;
  while (!idle_ || reports_in_flight_ > 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
}

void Participant::poll() {
  if (stopping_) {
    idle_ = true;
    return;
  }
  wire::PollRequest poll;
  poll.session = opened_.session;
  poll.max_commands = 2'000;
  poll.wait_ms = 200;
  client_.poll(poll, call_timeout, [this](rpc::CallResult<wire::PollResponse> polled) {
    if (!polled) fatal("a poll failed: " + polled.error().message());
    if (!polled->commands.empty()) report(*polled);
    this->poll();
  });
}

void Participant::report(const wire::PollResponse& polled) {
  wire::ReportRequest request;
  request.session = opened_.session;
  std::vector<wire::Report>& reports = request.reports;
  reports.resize(polled.commands.size());
  for (std::size_t i = 0; i < reports.size(); ++i) {
    const wire::Command& command = polled.commands[i];
    reports[i].xid = command.xid;
    reports[i].preparation = command.preparation;
    reports[i].action = command.action;
    reports[i].completed = true;
  }
  confirmed_.fetch_add(reports.size(), std::memory_order_relaxed);
  ++reports_in_flight_;
  client_.report(request, call_timeout, [this](const rpc::CallResult<wire::Empty>& reported) {
    if (!reported) fatal("a report failed: " + reported.error().message());
    --reports_in_flight_;
  });
}

XidGenerator::XidGenerator(wire::OpenSessionResponse opened)
    : opened_(std::move(opened)), opened_at_(Clock::now()) {}

std::string XidGenerator::next(std::int32_t timeout_s) {
  const auto since = std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - opened_at_);
  txn::Xid xid;
  xid.cluster_id = static_cast<std::uint32_t>(opened_.cluster_id);
  xid.epoch = static_cast<std::uint32_t>(opened_.epoch);
  xid.term = static_cast<std::uint32_t>(opened_.term);
  xid.timeout_s = static_cast<std::uint32_t>(timeout_s);
  xid.begin_ms = static_cast<std::uint64_t>(opened_.clock_ms + since.count());
  xid.session = txn::session_index(txn::SessionNumber(static_cast<std::uint64_t>(opened_.session)));
  xid.sequence = ++sequence_;
  return txn::to_string(xid);
}

double Latencies::quantile(double q) {
  if (samples_.empty()) return 0;
  const auto rank = static_cast<std::ptrdiff_t>(q * static_cast<double>(samples_.size() - 1));
  std::nth_element(samples_.begin(), samples_.begin() + rank, samples_.end());
  return samples_[static_cast<std::size_t>(rank)];
}

struct PipelinedCommits::Lane {
  explicit Lane(std::uint16_t port)
      : io_loop("vow-bench-init"),
        channel(io_loop, channel_to(port)),
        client(channel),
        xids(open_session(client)) {}
  net::EventLoop io_loop;
  rpc::Channel channel;
  rpc::Client client;
  XidGenerator xids;  // I/O thread only
  std::atomic<std::size_t> in_flight{0};
  std::atomic<std::uint64_t> committed{0};
  std::atomic<std::uint64_t> rolled_back{0};
  std::uint64_t started = 0;
  Latencies latencies;  // I/O thread only
};

struct PipelinedCommits::InFlight {
  std::string xid;
  std::size_t votes_left = 0;
  bool aborts = false;
  Clock::time_point due;
};

PipelinedCommits::PipelinedCommits(std::uint16_t port, const Shape& shape, std::size_t connections,
                                   std::size_t in_flight, std::int64_t voter)
    : shape_(shape), in_flight_(in_flight), voter_(voter) {
  for (std::size_t i = 0; i < connections; ++i) lanes_.push_back(std::make_unique<Lane>(port));
}

PipelinedCommits::~PipelinedCommits() = default;

void PipelinedCommits::start() {
  stopping_ = false;
  closed_loop_ = true;
  for (const auto& lane : lanes_) {
    lane->io_loop.run_and_wait([&] {
      for (std::size_t i = 0; i < in_flight_; ++i) begin(*lane, Clock::now());
    });
  }
}

void PipelinedCommits::stop() {
  stopping_ = true;
  for (const auto& lane : lanes_) {
    while (lane->in_flight > 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  closed_loop_ = false;
}

OutcomeCounts PipelinedCommits::outcomes() const {
  OutcomeCounts sum;
  for (const auto& lane : lanes_) {
    sum.committed += lane->committed.load(std::memory_order_relaxed);
    sum.rolled_back += lane->rolled_back.load(std::memory_order_relaxed);
  }
  return sum;
}

void PipelinedCommits::begin(Lane& lane, Clock::time_point due) {
  ++lane.in_flight;
  auto flight = std::make_shared<InFlight>();
  flight->xid = lane.xids.next(shape_.timeout_s);
  flight->votes_left = shape_.branches;
  flight->aborts = ++lane.started % 100 < shape_.abort_percent;
  flight->due = due;
  for (std::size_t i = 0; i < shape_.branches; ++i) {
    lane.client.vote(make_vote(flight->xid, shape_, i, voter_), call_timeout,
                     [this, &lane, flight](rpc::CallResult<wire::TransactionResponse> response) {
                       expect_verdict(value_or_exit(std::move(response), "a vote"), wire::Verdict::accepted,
                                      "a vote");
                       if (--flight->votes_left == 0) on_voted(lane, flight);
                     });
  }
}

void PipelinedCommits::on_voted(Lane& lane, const std::shared_ptr<InFlight>& flight) {
  if (flight->aborts) {
    lane.client.rollback(make_rollback(flight->xid), call_timeout,
                         [this, &lane, flight](rpc::CallResult<wire::TransactionResponse> response) {
                           end(lane, *flight, value_or_exit(std::move(response), "a rollback"));
                         });
    return;
  }
  lane.client.commit(make_commit(flight->xid, shape_), call_timeout,
                     [this, &lane, flight](rpc::CallResult<wire::TransactionResponse> response) {
                       end(lane, *flight, value_or_exit(std::move(response), "a commit"));
                     });
}

void PipelinedCommits::end(Lane& lane, const InFlight& flight, const wire::TransactionResponse& response) {
  expect_verdict(response, flight.aborts ? wire::Verdict::rolled_back : wire::Verdict::committed,
                 "the end of a transaction");
  (flight.aborts ? lane.rolled_back : lane.committed).fetch_add(1, std::memory_order_relaxed);
  if (closed_loop_.load(std::memory_order_relaxed)) {
    if (!stopping_.load(std::memory_order_relaxed)) begin(lane, Clock::now());
  } else {
    lane.latencies.add(microseconds(Clock::now() - flight.due));
  }
  --lane.in_flight;
}

Load PipelinedCommits::load() {
  return {[this] { start(); }, [this] { stop(); }, [this] { return outcomes().total(); }};
}

Latencies PipelinedCommits::at_rate(double per_second, std::chrono::milliseconds length) {
  const auto interval = std::chrono::duration<double>(1 / per_second);
  const auto begin_at = Clock::now();
  std::uint64_t started = 0;
  while (Clock::now() < begin_at + length) {
    const auto due_count = static_cast<std::uint64_t>((Clock::now() - begin_at) / interval);
    for (std::size_t i = 0; i < lanes_.size(); ++i) {
      Lane& lane = *lanes_[i];
      lane.io_loop.run_and_wait([&] {
        for (std::uint64_t n = started; n < due_count; ++n) {
          if (n % lanes_.size() != i) continue;
          begin(lane,
                begin_at + std::chrono::duration_cast<Clock::duration>(interval * static_cast<double>(n)));
        }
      });
    }
    started = due_count;
    std::this_thread::sleep_for(std::chrono::microseconds(200));
  }
  Latencies merged;
  for (const auto& lane : lanes_) {
    while (lane->in_flight > 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    lane->io_loop.run_and_wait([&] { merged.merge(std::exchange(lane->latencies, {})); });
  }
  return merged;
}

struct SynchronousCommit::Impl {
  explicit Impl(std::uint16_t port)
      : channel(io_loop, channel_to(port)), client(channel), xids(open_session(client)) {}
  net::EventLoop io_loop{"vow-bench-sync"};
  rpc::Channel channel;
  rpc::Client client;
  XidGenerator xids;
};

SynchronousCommit::SynchronousCommit(std::uint16_t port, const Shape& shape, std::int64_t voter)
    : shape_(shape), voter_(voter), impl_(std::make_unique<Impl>(port)) {}
SynchronousCommit::~SynchronousCommit() = default;

void SynchronousCommit::ping() { value_or_exit(impl_->client.ping({}, call_timeout), "a ping"); }

double SynchronousCommit::commit() {
  const std::string xid = impl_->xids.next(shape_.timeout_s);
  for (std::size_t i = 0; i < shape_.branches; ++i) {
    expect_verdict(
        value_or_exit(impl_->client.vote(make_vote(xid, shape_, i, voter_), call_timeout), "a vote"),
        wire::Verdict::accepted, "a vote");
  }
  const auto begin = Clock::now();
  wire::TransactionResponse response;
  // An overloaded node ends waits early. The SDK repeats the request too.
  do {
    response = value_or_exit(impl_->client.commit(make_commit(xid, shape_), call_timeout), "a commit");
  } while (response.verdict == wire::Verdict::pending);
  expect_verdict(response, wire::Verdict::committed, "a commit");
  return microseconds(Clock::now() - begin);
}

}  // namespace vow::bench
