// Measures command delivery in isolation: under load, with millions of commands for absent participants, and
// with many failing commands. The amount of work is fixed, so --seconds is ignored.
#include <chrono>
#include <string>

#include <fmt/format.h>
#include <malloc.h>

#include "bench/options.h"
#include "tests/service/delivery/test_util.h"

namespace vow::services {
namespace {

using Clock = std::chrono::steady_clock;

double ns_since(Clock::time_point start) {
  return std::chrono::duration<double, std::nano>(Clock::now() - start).count();
}

std::size_t bytes_in_use() {
  const auto info = mallinfo2();
  return info.uordblks + info.hblkhd;
}

void open(Delivery& delivery, std::uint64_t session) {
  delivery.open(txn::SessionNumber(session),
                {.process = fmt::format("p{}", session), .resources = {{"stock", 1}}}, 0);
}

void poll(Delivery& delivery, std::uint64_t session, std::uint64_t now_ms) {
  delivery.poll({txn::SessionNumber(session), 1'000, 20'000}, PollToken(session), now_ms);
}

// Returns the nanoseconds to dispatch, report and confirm one command, measured in batches of 1,000.
double busy(std::uint64_t sessions, std::uint64_t backlog) {
  Delivery delivery(DeliveryOptions{}, Random(1));
  std::uint32_t sequence = 0;
  for (; sequence < backlog; ++sequence) {
    txn::Instruction other = make_commit(sequence);
    other.resource = "absent";
    delivery.enqueue(other, 0);
  }
  for (std::uint64_t session = 1; session <= sessions; ++session) open(delivery, session);
  constexpr int rounds = 1'000;
  std::size_t confirmed = 0;
  const auto start = Clock::now();
  for (int round = 0; round < rounds; ++round) {
    for (std::uint64_t session = 1; session <= sessions; ++session) {
      poll(delivery, session, static_cast<std::uint64_t>(round));
    }
    for (int i = 0; i < 1'000; ++i) {
      ++sequence;
      delivery.enqueue(make_commit(sequence, sequence % sessions + 1), static_cast<std::uint64_t>(round));
    }
    for (const Delivery::PollResult& result : delivery.take_output().polls) {
      for (const Command& command : result.commands) {
        delivery.report(txn::SessionNumber(result.token.value()), success_report(command),
                        static_cast<std::uint64_t>(round));
      }
    }
    confirmed += delivery.take_output().confirmed.size();
    delivery.tick(static_cast<std::uint64_t>(round));
  }
  const double ns = ns_since(start) / static_cast<double>(confirmed);
  fmt::print("busy, {} sessions, backlog of {}: {:.0f} ns per command ({} confirmed)\n", sessions, backlog,
             ns, confirmed);
  return ns;
}

double absent(std::uint32_t count) {
  const std::size_t before = bytes_in_use();
  Delivery delivery(DeliveryOptions{}, Random(1));
  double slowest = 0;
  const auto start = Clock::now();
  for (std::uint32_t i = 1; i <= count; ++i) {
    const auto call_start = Clock::now();
    delivery.enqueue(make_commit(i, 1), 0);
    slowest = std::max(slowest, ns_since(call_start));
  }
  const double ns = ns_since(start) / count;
  const double bytes = static_cast<double>(bytes_in_use() - before) / count;
  fmt::print("absent, {} commands: {:.0f} bytes and {:.0f} ns each, max {:.0f} us\n", count, bytes, ns,
             slowest / 1e3);
  auto step_start = Clock::now();
  for (std::uint64_t now = 1; now <= 1'000; ++now) delivery.tick(now * 10);
  fmt::print("  tick: {:.0f} ns\n", ns_since(step_start) / 1'000);
  step_start = Clock::now();
  open(delivery, 1);
  poll(delivery, 1, 20'000);
  const std::size_t polled = delivery.take_output().polls.at(0).commands.size();
  fmt::print("  open a session and poll {} commands: {:.2f} ms\n", polled, ns_since(step_start) / 1e6);
  step_start = Clock::now();
  delivery.close(txn::SessionNumber(1), 20'000);
  fmt::print("  close the session: {:.2f} ms\n", ns_since(step_start) / 1e6);
  return bytes;
}

void failing(std::uint32_t count) {
  DeliveryOptions options;
  options.max_in_flight = options.max_assigned = count;
  Delivery delivery(options, Random(1));
  open(delivery, 1);
  for (std::uint32_t i = 1; i <= count; ++i) delivery.enqueue(make_commit(i, 1), 0);
  double total_tick_ns = 0;
  double slowest = 0;
  std::size_t ticks = 0;
  std::size_t failures = 0;
  for (std::uint64_t now = 0; now < 60'000; now += 10) {
    poll(delivery, 1, now);
    for (const Delivery::PollResult& result : delivery.take_output().polls) {
      for (const Command& command : result.commands) {
        delivery.report(txn::SessionNumber(1), failure_report(command, "the database is down"), now);
        ++failures;
      }
    }
    const auto start = Clock::now();
    delivery.tick(now);
    const double ns = ns_since(start);
    total_tick_ns += ns;
    slowest = std::max(slowest, ns);
    ++ticks;
  }
  fmt::print("failing, {} commands for 60 s: {} attempts, mean tick {:.1f} us, max {:.1f} us\n", count,
             failures, total_tick_ns / static_cast<double>(ticks) / 1e3, slowest / 1e3);
}

}  // namespace
}  // namespace vow::services

int main(int argc, char** argv) {
  const vow::bench::Flags flags(argc, argv, {{"seconds", "0"}});
  const double few = vow::services::busy(10, 0);
  const double many = vow::services::busy(1'000, 0);
  const double with_backlog = vow::services::busy(10, 3'000'000);
  const double bytes = vow::services::absent(4'000'000);
  vow::services::failing(100'000);
  const std::string line = fmt::format(
      "{{\"bench\":\"delivery\",\"ns_10_sessions\":{:.0f},\"ns_1000_sessions\":{:.0f},\"ns_3m_backlog\":{:."
      "0f}"
      ","
      "\"bytes_per_command\":{:.0f}}}",
      few, many, with_backlog, bytes);
  vow::bench::print_result(line, flags.text("json"));
}
