#include "coordinator/cluster/discovery/bootstrap.h"

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "coordinator/cluster/discovery/peer_query.h"
#include "coordinator/cluster/discovery/wire.h"

namespace vow::discovery {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr milliseconds look_at_stop_every{50};

// Polls each address on its own thread. Queries to one address are therefore sequential, as Discovery
// requires, and an unreachable host delays no other query.
class CellDiscovery {
 public:
  CellDiscovery(const DiscoveryOptions& options, peers::PeerService& service)
      : options_(options), service_(service), discovery_(options.self, options.process, options.initial) {
    service_.set_discovery_answer(to_wire(discovery_.answer()));
    for (const std::string& address : options_.initial)
      askers_.emplace_back([this, address] { ask(address); });
  }
  ~CellDiscovery() {
    {
      const std::lock_guard lock(mutex_);
      closing_ = true;
    }
    changed_.notify_all();
    for (std::thread& asker : askers_) asker.join();
  }
  CellDiscovery(const CellDiscovery&) = delete;
  CellDiscovery& operator=(const CellDiscovery&) = delete;

  DiscoveryResult wait(const std::atomic<bool>& stop) {
    auto next_progress = Clock::now() + milliseconds(options_.progress_every_ms);
    std::unique_lock lock(mutex_);
    while (!stop) {
      const DiscoveryStep step = discovery_.step();
      if (const auto* begin = std::get_if<BeginCell>(&step)) return std::optional(*begin);
      if (const auto* refuse = std::get_if<RefuseCell>(&step)) return Failure{refuse->why};
      if (Clock::now() >= next_progress) {
        options_.log("bootstrapping cluster: waiting for " + std::get<KeepAsking>(step).waiting_for);
        next_progress = Clock::now() + milliseconds(options_.progress_every_ms);
      }
      changed_.wait_for(lock, look_at_stop_every);
    }
    return std::optional<BeginCell>();
  }

 private:
  void ask(const std::string& address) {
    std::unique_lock lock(mutex_);
    while (!closing_) {
      lock.unlock();
      auto answer = ask_peer(address, options_.answer_ms_max);
      lock.lock();
      // After the decision to initialize, keep advertising the view on which it was based.
      if (answer && !closing_ && !std::holds_alternative<BeginCell>(discovery_.step())) {
        discovery_.heard(address, *std::move(answer));
        service_.set_discovery_answer(to_wire(discovery_.answer()));
        changed_.notify_all();
      }
      changed_.wait_for(lock, milliseconds(options_.ask_every_ms), [this] { return closing_; });
    }
  }

  const DiscoveryOptions& options_;
  peers::PeerService& service_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  Discovery discovery_;
  bool closing_ = false;
  std::vector<std::thread> askers_;
};

}  // namespace

DiscoveryResult discover_cell(const DiscoveryOptions& options, peers::PeerService& service,
                              const std::atomic<bool>& stop) {
  if (options.initial.size() <= 1)
    return std::optional(
        std::get<BeginCell>(Discovery(options.self, options.process, options.initial).step()));
  return CellDiscovery(options, service).wait(stop);
}

DiscoveryResult wait_to_be_added(const DiscoveryOptions& options, peers::PeerService& service,
                                 const std::atomic<bool>& stop) {
  service.set_discovery_answer(
      to_wire({.node = options.self, .process = options.process, .initial = {}, .seen = {}, .formed = {}}));
  auto next_question = Clock::now();
  auto next_progress = Clock::now();
  while (!stop) {
    const auto invitation = service.invitation();
    if (invitation && Clock::now() >= next_question) {
      const auto answer = ask_peer(invitation->address, options.answer_ms_max);
      if (answer && answer->formed && answer->formed->identity.cell == invitation->cell.value() &&
          answer->formed->members.contains(options.self))
        return std::optional(BeginCell{*answer->formed, false});
      next_question = Clock::now() + milliseconds(options.ask_every_ms);
    }
    if (Clock::now() >= next_progress) {
      options.log(fmt::format("waiting to be added to a cluster: run {} on a member",
                              how_to_add(options.self, "HOST:PORT")));
      next_progress = Clock::now() + milliseconds(options.progress_every_ms);
    }
    std::this_thread::sleep_for(look_at_stop_every);
  }
  return std::optional<BeginCell>();
}

wire::peer::DiscoveryAnswer formed_answer(NodeId self, const FormedCell& cell) {
  return to_wire({.node = self, .process = 0, .initial = {}, .seen = {}, .formed = cell});
}

}  // namespace vow::discovery
