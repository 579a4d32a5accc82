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
#include <unistd.h>

#include "common/base/random.h"
#include "common/rpc/channel.h"
#include "tests/common/rpc/frames.h"
#include "tests/common/rpc/raw_socket.h"
#include "tests/common/rpc/served.h"
#include "tests/support/fd_exhaustion.h"

namespace vow::rpc {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t max_connections = 4000;
constexpr std::size_t partial_bytes_max_total = 16u << 20;
constexpr std::size_t unsent_bytes_max_total = 16u << 20;
// The server's configured limits, doubled for buffer growth and again for the attackers' own buffers, plus
// allocator slack.
constexpr std::size_t max_growth_bytes = 4 * (partial_bytes_max_total + unsent_bytes_max_total) + (64u << 20);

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
         std::function<void(std::uint16_t port, Random&, const std::atomic<bool>& stop)> attack_fn)
      : thread_([this, port, attack_fn = std::move(attack_fn)] {
          Random random(7);
          while (!stop_) {
            attack_fn(port, random, stop_);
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

void send_mutated_calls(std::uint16_t port, Random& random, const std::atomic<bool>&) {
  RawSocket socket = RawSocket::connect(port);
  std::string call = poll_frame();
  call[random.between(4, call.size() - 1)] = static_cast<char>(random.next());
  socket.send(call);
  socket.receive(1ms);
}

void declare_huge_lengths(std::uint16_t port, Random& random, const std::atomic<bool>&) {
  const std::vector<std::string> all = {
      frame_header(0x7fffffff),
      frame_header(1u << 20) + "x",
      crafted_call("votes", list_header(100'000'000)),
      crafted_call("commits", list_header(0x7fffffff) + std::string(1000, '\0')),
      crafted_call("votes", list_header(10'000) + std::string(20'000, '\0')),
      crafted_call("vote", std::string("\x0c\0\1\x0b\0\1", 6) + frame_header(0x7fffffff)),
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
    sockets.back().send(frame_header(1u << 20) + std::string(random.between(1, 100'000), 'x'));
  }
  for (int i = 0; i < 2000 && !stop; ++i) {
    sockets[random.below(sockets.size())].send_some("x");
    std::this_thread::yield();
  }
}

// Sends calls without reading responses, until the server stops reading.
void read_nothing(std::uint16_t port, Random&, const std::atomic<bool>& stop) {
  std::string pings;
  for (int i = 0; i < 1000; ++i) pings += ping_frame(i);
  RawSocket socket = RawSocket::connect_with_small_buffer(port);
  std::size_t offset = 0;
  for (auto until = Clock::now() + 2s; Clock::now() < until && !stop;) {
    const std::size_t sent = socket.send_some(std::string_view(pings).substr(offset));
    offset = (offset + sent) % pings.size();
    if (sent > 0) until = Clock::now() + 2s;
  }
}

// Opens thousands of connections that stay silent or poll forever.
void flood_connections(std::uint16_t port, Random& random, const std::atomic<bool>& stop) {
  std::vector<RawSocket> sockets;
  for (int i = 0; i < 3000 && !stop; ++i) {
    sockets.push_back(RawSocket::connect(port));
    if (random.chance(0.5)) sockets.back().send(poll_frame());
  }
  for (RawSocket& socket : sockets) socket.send_some(ping_frame());
}

void expect_vote_accepted(Client& client, std::uint32_t sequence) {
  const auto response = client.vote(sample_vote(sequence), 30s);
  ASSERT_TRUE(response.ok()) << response.error().message();
  ASSERT_EQ(response->verdict, wire::Verdict::accepted);
}

TEST(HostileClients, DoNotAffectOtherClients) {
  vow::testing::require_open_files(3 * max_connections);
  net::ServerOptions options;
  options.max_connections = max_connections;
  options.max_total_partial_bytes = partial_bytes_max_total;
  options.max_total_unsent_bytes = unsent_bytes_max_total;
  options.max_unsent_bytes = 64u << 10;  // reached before write_timeout_ms even on a busy machine
  options.frame_timeout_ms = 500;
  options.write_timeout_ms = 2000;
  options.first_call_timeout_ms = 1000;
  TestServer served(options);
  served.coordinator.on_poll = [](const auto&, const auto&) {};  // never completes
  served.start();
  // Connect the normal clients before the attacks start.
  net::EventLoop io_loop;
  Channel channel(io_loop, {.port = served.port});
  Client honest(channel);
  ASSERT_TRUE(honest.ping({}, 10s).ok());
  ASSERT_TRUE(served.client->ping({}, 10s).ok());

  const std::size_t resident_before = resident_bytes();
  std::size_t max_resident = resident_before;
  std::vector<std::uint64_t> rounds;
  {
    std::vector<std::unique_ptr<Attack>> attacks;
    for (const auto& attack_fn :
         {send_garbage, send_mutated_calls, declare_huge_lengths, trickle, read_nothing, flood_connections})
      attacks.push_back(std::make_unique<Attack>(served.port, attack_fn));
    // On a busy machine, it takes longer to trigger every defense.
    const auto all_defenses_triggered = [&] {
      const net::ServerStats now = served.server->stats();
      return now.dropped > 100 && now.pauses > 0 && now.accepted > 1000;
    };
    const auto begin = Clock::now();
    for (std::uint32_t sequence = 1;
         Clock::now() < begin + 6s || (!all_defenses_triggered() && Clock::now() < begin + 60s); ++sequence) {
      ASSERT_NO_FATAL_FAILURE(expect_vote_accepted(sequence % 2 == 0 ? honest : *served.client, sequence));
      if (sequence % 64 == 0) max_resident = std::max(max_resident, resident_bytes());
    }
    for (const auto& attack : attacks) rounds.push_back(attack->rounds());
  }
  const net::ServerStats stats = served.server->stats();
  fmt::print(
      "resident {} MiB, then {} MiB at most; {} connections accepted, {} rejected, {} dropped, {} pauses, "
      "{} calls; rounds of the attacks: {}\n",
      resident_before >> 20, max_resident >> 20, stats.accepted, stats.rejected, stats.dropped, stats.pauses,
      stats.calls, fmt::join(rounds, " "));
  EXPECT_LT(max_resident - resident_before, max_growth_bytes);
  EXPECT_GT(stats.dropped, 100u);
  EXPECT_GT(stats.pauses, 0u);
  EXPECT_GT(stats.accepted, 1000u);
  EXPECT_EQ(served.channel->stats().connects, 1u);
  // No resources remain after the attackers disconnect.
  EXPECT_TRUE(eventually([&] { return served.server->stats().connections <= 2; }));
  EXPECT_EQ(served.server->stats().partial_bytes, 0u);
  EXPECT_EQ(served.server->stats().unsent_bytes, 0u);
}

}  // namespace
}  // namespace vow::rpc
