#include "coordinator/api/thrift/handler.h"

#include <algorithm>
#include <atomic>
#include <unordered_map>
#include <utility>

#include <fmt/format.h>

#include "coordinator/api/calls/call.h"
#include "coordinator/common/base/check.h"

namespace vow::rpc {

namespace protocol = apache::thrift::protocol;

namespace {

// If more sessions poll over one connection, the earliest are not reported as cut off, but expire as usual.
constexpr std::size_t sessions_of_a_connection_max = 16;

std::uint64_t number_of_connection(const CallId& id) {
  return (std::uint64_t{id.io} + 1) << 56 | std::uint64_t{id.connection} << 32 |
         (id.generation & 0xffff'ffff);
}

// Has the read() that MessageReader calls.
struct Incoming {
  const api::Entry& entry;
  std::shared_ptr<api::Call> call;
  void read(api::Protocol* from) { call = entry.from_thrift(*from); }
};

using Called = std::shared_ptr<api::Call>;

}  // namespace

// What only one I/O thread touches.
struct Handler::PerIo {
  explicit PerIo(const net::MessageLimits& limits) : reader(limits) {}
  net::MessageReader reader;
  net::MessageWriter writer;
  std::vector<Called> burst;
  std::unordered_map<std::uint32_t, std::vector<txn::SessionNumber>> polled;  // by connection

  void polls(const CallId& id, services::Poll& poll) {
    poll.over = number_of_connection(id);
    std::vector<txn::SessionNumber>& all = polled[id.connection];
    if (std::find(all.begin(), all.end(), poll.session) != all.end()) return;
    if (all.size() == sessions_of_a_connection_max) all.erase(all.begin());
    all.push_back(poll.session);
  }
  void answer(net::Io& io, const Called& call) {
    std::string* out = io.begin_answer(call->id);
    if (out == nullptr) return;
    writer.write(*out, protocol::T_REPLY, call->method.name, call->id.seqid, *call);
    io.end_answer(call->id);
  }
};

// What the loop still needs when the handler is gone.
struct Handler::Shared {
  std::function<void(const std::string&)> on_operator_act;
  std::vector<std::unique_ptr<PerIo>> per_io;
  std::vector<std::vector<Called>> answered;  // by I/O thread, since the loop's last turn; the loop's alone
  std::atomic<std::size_t> waiting{0};
  // Set before the first call. The loop reads it only to send answers, so always later.
  std::vector<std::shared_ptr<net::Io>> ios;

  void answer(std::size_t io, const Called& call) {
    if (!call->act.empty()) on_operator_act(call->act + ": " + call->came_to());
    per_io[io]->answer(*ios[io], call);
  }
  void hand_back(const std::shared_ptr<Shared>& self) {
    for (std::size_t i = 0; i < per_io.size(); ++i) {
      if (answered[i].empty()) continue;
      const auto batch = std::make_shared<std::vector<Called>>(std::exchange(answered[i], {}));
      answered[i].reserve(batch->size());
      waiting.fetch_sub(batch->size(), std::memory_order_relaxed);
      ios[i]->post([self, i, batch] {
        for (const Called& call : *batch) self->answer(i, call);
      });
    }
  }
};

Handler::Handler(const HandlerOptions& options, services::Loop& loop, std::size_t io_threads)
    : options_(options), loop_(loop), shared_(std::make_shared<Shared>()) {
  shared_->on_operator_act = options.on_operator_act;
  shared_->answered.resize(io_threads);
  for (std::size_t i = 0; i < io_threads; ++i)
    shared_->per_io.push_back(std::make_unique<PerIo>(options.limits));
  loop.at_turn_end([shared = shared_] { shared->hand_back(shared); });
}

Handler::~Handler() = default;

void Handler::attached(const std::vector<std::shared_ptr<net::Io>>& ios) {
  VOW_CHECK(ios.size() <= shared_->per_io.size(), "made for {} I/O threads, used with {}",
            shared_->per_io.size(), ios.size());
  shared_->ios = ios;
}

std::string Handler::call(net::Io& io, CallId id, net::Bytes message) {
  PerIo& own = *shared_->per_io[id.io];
  const auto head = own.reader.begin(message);
  if (!head) return "it is no message of Thrift's binary protocol";
  if (head->type != protocol::T_CALL) return "it is no call";
  id.seqid = head->seqid;
  const auto entry = api::all_calls().find(head->name);
  if (entry == api::all_calls().end()) {
    if (std::string* out = io.begin_answer(id)) {
      using apache::thrift::TApplicationException;
      const std::string name(head->name.substr(0, 64));
      const TApplicationException unknown(TApplicationException::UNKNOWN_METHOD,
                                          fmt::format("this coordinator knows no call '{}'", name));
      own.writer.write(*out, protocol::T_EXCEPTION, name, id.seqid, unknown);
      io.end_answer(id);
    }
    return {};
  }
  Incoming incoming{entry->second, nullptr};
  if (std::string why = own.reader.read(incoming); !why.empty())
    return fmt::format("{}: {}", entry->first, why);
  Called& call = incoming.call;
  call->id = id;
  if (!options_.takes_operator_acts && !call->act.empty() && !call->is_answered()) {
    call->refuse(wire::ProblemCode::invalid, "operators act by HTTP, or here if client.operators is set");
  }
  if (call->is_answered()) {
    own.answer(io, call);
    return {};
  }
  if (call->poll != nullptr) own.polls(id, *call->poll);
  own.burst.push_back(std::move(call));
  return {};
}

void Handler::closed(net::Io& io, const CallId& connection) {
  PerIo& own = *shared_->per_io[io.index()];
  const auto sessions = own.polled.extract(connection.connection);
  if (sessions.empty()) return;
  end_of_burst(io);  // polls that came before must reach the loop before this
  const auto cut_off = [all = sessions.mapped(), over = number_of_connection(connection)](auto& coordinator) {
    if (!coordinator.is_leading()) return;
    for (const txn::SessionNumber session : all) coordinator.sessions().cut_off(session, over);
  };
  (void)loop_.post(cut_off);  // if the loop accepts no more, the sessions expire as usual
}

void Handler::end_of_burst(net::Io& io) {
  PerIo& own = *shared_->per_io[io.index()];
  if (own.burst.empty()) return;
  const auto burst = std::make_shared<std::vector<Called>>(std::exchange(own.burst, {}));
  own.burst.reserve(burst->size());
  const std::size_t count = burst->size();
  const bool room =
      shared_->waiting.fetch_add(count, std::memory_order_relaxed) + count <= options_.waiting_max;
  // The loop keeps `shared` alive for as long as it runs, so a plain pointer is enough. The callback below is
  // so small that it needs no allocation.
  const auto task = [shared = shared_.get(), burst](services::Coordinator& coordinator) {
    for (const Called& each : *burst) {
      each->carry_out(coordinator, [shared, call = each.get()] {
        shared->answered[call->id.io].push_back(call->shared_from_this());
      });
    }
  };
  if (room && loop_.post(task)) return;
  shared_->waiting.fetch_sub(count, std::memory_order_relaxed);
  for (const Called& each : *burst) {
    each->refuse(wire::ProblemCode::overloaded,
                 "too much waits for this coordinator already: try again later");
    own.answer(io, each);
  }
}

}  // namespace vow::rpc
