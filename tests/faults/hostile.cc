// Measures how malicious or faulty clients affect a well-behaved one.
//
// Runs attacks against real nodes with default settings, first without TLS and then with it, while one client commits
// transactions and records their latency. With TLS, that client also keeps opening connections, sessions and leases, which
// its quota must guarantee. The node must remain the leader, and latency and memory must stay within the limits. Last, a
// flood of handshakes must not cause an election among three nodes.
#include <chrono>
#include <optional>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "bench/commit_load.h"
#include "coordinator/server/fd_limits.h"
#include "tests/api/http/wire.h"
#include "tests/faults/attacks.h"

namespace vow::bench {
namespace {

using Clock = std::chrono::steady_clock;

struct Measurement {
  double p99_ms = 0;
  std::size_t peak_mb = 0;
  double handshakes_per_s = 0;
  bool kept_leadership = true;
};

// Acts as a new process of the well-behaved service.
void start_process(const Target& target) {
  net::EventLoop loop;
  rpc::Channel channel(loop, channel_to(target.client_port));
  rpc::Client client(channel);
  wire::CloseSessionRequest session;
  session.session = open_session(client).session;
  wire::OpenLeaseRequest open;
  open.process = "bench";
  open.ttl_ms = 100;
  if (const auto lease = client.open_lease(open, call_timeout); !lease) fatal(lease.error().message());
  (void)client.close_session(session, call_timeout);

  http::RawClient browser(target.http_port, *client_tls);
  browser.send(http::request_text("GET", "/v1/history?limit=1"));
  if (const http::Reply reply = browser.read(); reply.status != 200) fatal("a search failed: " + reply.body);
}

void measure(const Attack& attack, const ProcessCluster& cluster, Target& target, std::size_t leader,
             Clock::duration duration, Measurement& worst) {
  Participant participant(target.client_port, Shape().branches);
  SynchronousCommit honest(target.client_port, {}, participant.session());
  const std::optional<double> terms_led = cluster.metric(leader, "vow_terms_led_total");
  const auto begin = Clock::now();
  target.stopping = false;
  target.handshakes = 0;
  std::vector<std::jthread> threads;
  for (std::size_t i = 0; i < attack.threads; ++i) threads.emplace_back(attack.run, std::cref(target));
  if (target.principal) {
    threads.emplace_back([&] {
      for (; !target.stopping; std::this_thread::sleep_for(std::chrono::milliseconds(200)))
        start_process(target);
    });
  }

  Latencies latencies;
  while (Clock::now() < begin + duration) {
    const auto start = Clock::now();
    honest.commit();
    latencies.add(std::chrono::duration<double, std::micro>(Clock::now() - start).count());
  }
  const double handshakes_per_s =
      static_cast<double>(target.handshakes) / std::chrono::duration<double>(duration).count();
  target.stopping = true;
  threads.clear();

  const std::size_t peak_mb = cluster.peak_resident_bytes(leader) >> 20;
  const double p99_ms = latencies.quantile(0.99) / 1000;
  fmt::print("{:<42} {:>6} commits, p50 {:5.1f} ms, p99 {:6.1f} ms; peak RSS {:>4} MB\n", attack.name,
             latencies.size(), latencies.quantile(0.5) / 1000, p99_ms, peak_mb);
  std::fflush(stdout);
  worst = {std::max(worst.p99_ms, p99_ms), std::max(worst.peak_mb, peak_mb),
           std::max(worst.handshakes_per_s, handshakes_per_s),
           worst.kept_leadership && cluster.metric(leader, "vow_is_leader") == 1 &&
               cluster.metric(leader, "vow_terms_led_total") == terms_led};
}

// Runs the attacks one after another against the same cluster. Without `credentials`, it has no TLS.
void attack_cluster(std::span<const Attack> attacks, std::size_t nodes, Credentials* credentials,
                    const Flags& flags, Measurement& worst) {
  fmt::print("{} {} TLS\n", nodes == 1 ? "One node" : fmt::format("{} nodes", nodes),
             credentials ? "with" : "without");
  const ProcessCluster cluster(flags.text("dir"), nodes, {}, credentials);
  const std::size_t leader = cluster.leader();
  Target target{cluster.client_port(leader), cluster.peer_port(leader), cluster.http_port(leader)};
  if (credentials != nullptr) {
    client_tls = credentials->add_principal("honest", target.client_port);
    target.principal = credentials->add_principal("hostile", target.client_port);
    target.stranger = credentials->no_certificate();
  }
  const std::size_t count = anonymous_attacks().size() + authenticated_attacks().size() + 1;
  const auto duration = std::chrono::milliseconds(static_cast<std::int64_t>(flags.seconds() * 1000) / count);
  for (const Attack& attack : attacks) {
    if (std::string_view(attack.name).find(flags.text("only")) != std::string_view::npos)
      measure(attack, cluster, target, leader, duration, worst);
  }
}

int run(const Flags& flags) {
  server::raise_fd_limit();
  Credentials credentials;
  Measurement worst;
  attack_cluster(anonymous_attacks(), 1, nullptr, flags, worst);
  attack_cluster(authenticated_attacks(), 1, &credentials, flags, worst);
  const Attack handshakes{"handshakes on all ports", flood_handshakes, 6};
  attack_cluster({&handshakes, 1}, 3, &credentials, flags, worst);

  const bool passed = worst.kept_leadership &&
                      worst.p99_ms <= static_cast<double>(flags.count("max-p99-ms")) &&
                      worst.peak_mb <= flags.count("max-memory-mb");
  print_result(
      fmt::format(R"({{"bench":"hostile","p99_ms":{:.1f},"memory_mb":{},"handshakes_per_s":{:.0f},)"
                  R"("kept_leadership":{},"ok":{}}})",
                  worst.p99_ms, worst.peak_mb, worst.handshakes_per_s, worst.kept_leadership, passed),
      flags.text("json"));
  return passed ? 0 : 1;
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  return vow::bench::run(
      {argc,
       argv,
       {{"seconds", "130"}, {"max-p99-ms", "100"}, {"max-memory-mb", "512"}, {"dir", "."}, {"only", ""}}});
}
