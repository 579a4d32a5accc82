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

// Beyond this limit, a connection's oldest sessions are not reported as disconnected and expire normally.
constexpr std::size_t sessions_of_a_connection_max = 16;

std::uint64_t number_of_connection(const CallId& id) {
  return (std::uint64_t{id.io} + 1) << 56 | std::uint64_t{id.connection} << 32 |
         (id.generation & 0xffff'ffff);
}

// Adapter that provides the read() required by MessageReader.
struct Incoming {
  const api::Entry& entry;
  std::shared_ptr<api::Call> call;
  void read(api::Protocol* from) { call = entry.from_thrift(*from); }
};

using Called = std::shared_ptr<api::Call>;

}  // namespace

// State owned by one I/O thread.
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

// State that the loop may use after the handler is destroyed.
struct Handler::Shared {
  std::function<void(const std::string&)> on_operator_act;
  std::vector<std::unique_ptr<PerIo>> per_io;
  std::vector<std::vector<Called>> answered;  // per I/O thread, for this iteration; loop only
  std::atomic<std::size_t> waiting{0};
  // Set before the first call, and therefore before the loop reads it.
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
  VOW_CHECK(ios.size() <= shared_->per_io.size(), "handler created for {} I/O threads but used with {}",
            shared_->per_io.size(), ios.size());
  shared_->ios = ios;
}

std::string Handler::call(net::Io& io, CallId id, net::Bytes message) {
  PerIo& own = *shared_->per_io[id.io];
  const auto head = own.reader.begin(message);
  if (!head) return "not a Thrift binary protocol message";
  if (head->type != protocol::T_CALL) return "the message is not a call";
  id.seqid = head->seqid;
  const auto entry = api::all_calls().find(head->name);
  if (entry == api::all_calls().end()) {
    if (std::string* out = io.begin_answer(id)) {
      using apache::thrift::TApplicationException;
      const std::string name(head->name.substr(0, 64));
      const TApplicationException unknown(TApplicationException::UNKNOWN_METHOD,
                                          fmt::format("unknown method '{}'", name));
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
    call->refuse(wire::ProblemCode::invalid, "admin actions over Thrift require client.allow_admin; use HTTP");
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
  end_of_burst(io);  // earlier polls must reach the loop first
  const auto cut_off = [all = sessions.mapped(), over = number_of_connection(connection)](auto& coordinator) {
    if (!coordinator.is_leading()) return;
    for (const txn::SessionNumber session : all) coordinator.sessions().cut_off(session, over);
  };
  (void)loop_.post(cut_off);  // if the queue is full, the sessions expire normally
}

void Handler::end_of_burst(net::Io& io) {
  PerIo& own = *shared_->per_io[io.index()];
  if (own.burst.empty()) return;
  const auto burst = std::make_shared<std::vector<Called>>(std::exchange(own.burst, {}));
  own.burst.reserve(burst->size());
  const std::size_t count = burst->size();
  const bool room =
      shared_->waiting.fetch_add(count, std::memory_order_relaxed) + count <= options_.waiting_max;
  // The loop keeps `shared` alive, so a raw pointer is safe. It also keeps the callback below small enough to
  // avoid an allocation.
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
                 "too many pending requests; retry later");
    own.answer(io, each);
  }
}

}  // namespace vow::rpc
