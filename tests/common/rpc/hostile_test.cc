// Runs several attacks on a server concurrently, and checks that normal clients are served and memory stays
// bounded.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <unistd.h>

#include "coordinator/common/base/random.h"
#include "coordinator/common/rpc/channel.h"
#include "tests/common/rpc/frames.h"
#include "tests/common/rpc/raw_socket.h"
#include "tests/common/rpc/served.h"

namespace vow::rpc {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t connections_max = 4000;
constexpr std::size_t partial_bytes_max_total = 16u << 20;
constexpr std::size_t unsent_bytes_max_total = 16u << 20;
// The server's configured limits, doubled for buffer growth and again for the attackers' own buffers, plus
// allocator slack.
constexpr std::size_t growth_bytes_max = 4 * (partial_bytes_max_total + unsent_bytes_max_total) + (64u << 20);

std::size_t resident_bytes() {
  std::ifstream statm("/proc/self/statm");
  std::size_t total = 0;
  std::size_t resident = 0;
  statm >> total >> resident;
  return resident * static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
}

// Repeats an attack on its own thread until destroyed.
class Attack {
 public:
  Attack(std::uint16_t port,
         std::function<void(std::uint16_t port, Random&, const std::atomic<bool>& stop)> act)
      : thread_([this, port, act = std::move(act)] {
          Random random(7);
          while (!stop_) {
            act(port, random, stop_);
            ++rounds_;
          }
        }) {}
  ~Attack() {
    stop_ = true;
    thread_.join();
  }
  [[nodiscard]] std::uint64_t rounds() const { return rounds_; }

 private:
  std::atomic<bool> stop_{false};
  std::atomic<std::uint64_t> rounds_{0};
  std::thread thread_;
};

void send_garbage(std::uint16_t port, Random& random, const std::atomic<bool>&) {
  RawSocket socket = RawSocket::connect(port);
  std::string bytes(random.between(1, 5000), '\0');
  for (char& c : bytes) c = static_cast<char>(random.next());
  if (random.chance(0.5)) bytes = framed(bytes);
  socket.send(bytes);
  socket.is_closed_within(100ms);
}

void send_changed_calls(std::uint16_t port, Random& random, const std::atomic<bool>&) {
  RawSocket socket = RawSocket::connect(port);
  std::string call = a_poll();
  call[random.between(4, call.size() - 1)] = static_cast<char>(random.next());
  socket.send(call);
  socket.receive(1ms);
}

void declare_what_is_huge(std::uint16_t port, Random& random, const std::atomic<bool>&) {
  const std::vector<std::string> all = {
      declared(0x7fffffff),
      declared(1u << 20) + "x",
      crafted_call("votes", list_head(100'000'000)),
      crafted_call("commits", list_head(0x7fffffff) + std::string(1000, '\0')),
      crafted_call("votes", list_head(10'000) + std::string(20'000, '\0')),
      crafted_call("vote", std::string("\x0c\0\1\x0b\0\1", 6) + declared(0x7fffffff)),
  };
  RawSocket socket = RawSocket::connect(port);
  socket.send(all[random.below(all.size())]);
  socket.is_closed_within(20ms);
}

// Opens many connections and slowly sends a large frame on each.
void trickle(std::uint16_t port, Random& random, const std::atomic<bool>& stop) {
  std::vector<RawSocket> sockets;
  for (int i = 0; i < 200 && !stop; ++i) {
    sockets.push_back(RawSocket::connect(port));
    sockets.back().send(declared(1u << 20) + std::string(random.between(1, 100'000), 'x'));
  }
  for (int i = 0; i < 2000 && !stop; ++i) {
    sockets[random.below(sockets.size())].send_some("x");
    std::this_thread::yield();
  }
}

// Sends calls without reading responses, until the server stops reading.
void read_nothing(std::uint16_t port, Random&, const std::atomic<bool>& stop) {
  std::string pings;
  for (int i = 0; i < 1000; ++i) pings += a_ping(i);
  RawSocket socket = RawSocket::connect_with_little_room(port);
  std::size_t at = 0;
  for (auto until = Clock::now() + 2s; Clock::now() < until && !stop;) {
    const std::size_t sent = socket.send_some(std::string_view(pings).substr(at));
    at = (at + sent) % pings.size();
    if (sent > 0) until = Clock::now() + 2s;
  }
}

// Opens thousands of connections that stay silent or poll forever.
void crowd(std::uint16_t port, Random& random, const std::atomic<bool>& stop) {
  std::vector<RawSocket> sockets;
  for (int i = 0; i < 3000 && !stop; ++i) {
    sockets.push_back(RawSocket::connect(port));
    if (random.chance(0.5)) sockets.back().send(a_poll());
  }
  for (RawSocket& socket : sockets) socket.send_some(a_ping());
}

// Both sides of each connection need a descriptor in this process.
void raise_descriptor_limit() {
  rlimit limit{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &limit), 0);
  limit.rlim_cur = limit.rlim_max;
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &limit), 0);
  ASSERT_GE(limit.rlim_cur, 3 * connections_max) << "raise the hard limit of open files for this test";
}

void expect_vote_taken(Client& client, std::uint32_t sequence) {
  const auto answer = client.vote(some_vote(sequence), 30s);
  ASSERT_TRUE(answer.ok()) << answer.error().text();
  ASSERT_EQ(answer->verdict, wire::Verdict::taken);
}

TEST(HostileClients, DoNotAffectOtherClients) {
  raise_descriptor_limit();
  net::ServerOptions options;
  options.connections_max = connections_max;
  options.partial_bytes_max_total = partial_bytes_max_total;
  options.unsent_bytes_max_total = unsent_bytes_max_total;
  options.unsent_bytes_max = 64u << 10;  // reached before write_timeout_ms even on a busy machine
  options.frame_ms_max = 500;
  options.slow_peer_ms = 2000;
  options.first_call_ms_max = 1000;
  Served served(options);
  served.coordinator.on_poll = [](const auto&, const auto&) {};  // never completes
  served.start();
  // Connect the normal clients before the attacks start.
  Reactor reactor;
  Channel channel(reactor, {.port = served.port});
  Client honest(channel);
  ASSERT_TRUE(honest.ping({}, 10s).ok());
  ASSERT_TRUE(served.client->ping({}, 10s).ok());

  const std::size_t resident_before = resident_bytes();
  std::size_t resident_max = resident_before;
  std::vector<std::uint64_t> rounds;
  {
    std::vector<std::unique_ptr<Attack>> attacks;
    for (const auto& act :
         {send_garbage, send_changed_calls, declare_what_is_huge, trickle, read_nothing, crowd})
      attacks.push_back(std::make_unique<Attack>(served.port, act));
    // On a busy machine, it takes longer to trigger every defense.
    const auto has_defended_itself = [&] {
      const net::ServerFigures now = served.server->figures();
      return now.dropped > 100 && now.pauses > 0 && now.accepted > 1000;
    };
    const auto begin = Clock::now();
    for (std::uint32_t sequence = 1;
         Clock::now() < begin + 6s || (!has_defended_itself() && Clock::now() < begin + 60s); ++sequence) {
      ASSERT_NO_FATAL_FAILURE(expect_vote_taken(sequence % 2 == 0 ? honest : *served.client, sequence));
      if (sequence % 64 == 0) resident_max = std::max(resident_max, resident_bytes());
    }
    for (const auto& attack : attacks) rounds.push_back(attack->rounds());
  }
  const net::ServerFigures figures = served.server->figures();
  fmt::print(
      "resident {} MiB, then {} MiB at most; {} connections accepted, {} rejected, {} dropped, {} pauses, "
      "{} calls; rounds of the attacks: {}\n",
      resident_before >> 20, resident_max >> 20, figures.accepted, figures.refused, figures.dropped,
      figures.pauses, figures.calls, fmt::join(rounds, " "));
  EXPECT_LT(resident_max - resident_before, growth_bytes_max);
  EXPECT_GT(figures.dropped, 100u);
  EXPECT_GT(figures.pauses, 0u);
  EXPECT_GT(figures.accepted, 1000u);
  EXPECT_EQ(served.channel->figures().connects, 1u);
  // No resources remain after the attackers disconnect.
  EXPECT_TRUE(eventually([&] { return served.server->figures().connections <= 2; }));
  EXPECT_EQ(served.server->figures().partial_bytes, 0u);
  EXPECT_EQ(served.server->figures().unsent_bytes, 0u);
}

}  // namespace
}  // namespace vow::rpc
