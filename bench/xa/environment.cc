#include "bench/xa/environment.h"

#include <random>
#include <string_view>

#include <fmt/format.h>

#include "bench/measure.h"
#include "bench/xa/called_service.h"
#include "bench/xa/traffic.h"

namespace vow::bench {

constexpr std::size_t hot_accounts = 8;

constexpr std::size_t statements_for(Rows rows) { return rows == Rows::ten ? Work::max_statements : 1; }

Environment::Environment(const Options& options, Network& network, Accounts& from, Accounts& to)
    : threads_(options.threads),
      network_(network),
      transfers_(to.sum()),
      from_(place(from, options.topology)),
      to_(place(to, options.topology)),
      floor_(from_, to_, options.threads, dir_.path(), options.is_floor_parallel) {
  from_.serve(client_, "from");
  to_.serve(client_, "to");
}

Side Environment::vow_side(Rows rows) {
  return side("vow", rows, [this](std::size_t, const Work& debit, const Work& credit) {
    client_.run("transfer", {.retry = {.max_attempts = 12}}, [&](tx& txn) {
      from_.work(txn, debit);
      to_.work(txn, credit);
    });
  });
}

Side Environment::floor_side(Rows rows) {
  return side("floor", rows, std::bind_front(&Floor::transfer, &floor_));
}

Side Environment::plain_side(Rows rows) {
  return side("plain", rows, std::bind_front(&Floor::transfer_non_atomically, &floor_));
}

Side Environment::atomikos_side(Atomikos& atomikos, Rows rows) {
  const auto run_interval = [this, &atomikos, rows](const Interval& interval) {
    const Atomikos::Result result =
        atomikos.run(interval, rows == Rows::hot ? hot_accounts : 0, statements_for(rows));
    transfers_ += result.transfers;
    return result.measured;
  };
  return {.name = "atomikos", .verify = [this] { verify(); }, .run_interval = run_interval};
}

void Environment::finish() {
  if (coordinator_.count_unfinished() != 0) fatal("the coordinator has unfinished decisions");
  from_.leave();
  to_.leave();
  verify_transfers(from_, to_, transfers_);
}

Accounts& Environment::place(Accounts& accounts, Topology topology) {
  if (topology == Topology::initiator) return accounts;
  return *services_.emplace_back(behind_service(accounts, client_options_, network_));
}

client_options Environment::connection_options() {
  const std::uint16_t port = network_.route_to(coordinator_.client_port(coordinator_.leader()));
  watch_coordinator(port);

  client_options options;
  options.endpoints = {fmt::format("127.0.0.1:{}", port)};
  options.log = [](log_level level, std::string_view message) {
    if (level == log_level::warning || level == log_level::error) fmt::print(stderr, "{}\n", message);
  };
  return options;
}

std::size_t Environment::account(Rows rows, std::size_t thread, std::uint64_t index) const {
  // Each interval has new threads, so both sides draw the same sequences.
  thread_local std::mt19937_64 generator(thread);
  if (rows == Rows::hot) return generator() % hot_accounts;

  const std::size_t per_thread = max_accounts / threads_;
  return thread * per_thread + index * 7'919 % (per_thread - Work::max_statements);
}

void Environment::verify() {
  if (!from_.is_embedded()) verify_transfers(from_, to_, transfers_);
}

Side Environment::side(const char* name, Rows rows, const Transfer& transfer) {
  const auto transact = [this, rows, transfer](std::size_t thread, std::uint64_t index) {
    const std::size_t id = account(rows, thread, index);
    transfer(thread, {id, -1, statements_for(rows)}, {id, 1, statements_for(rows)});
    ++transfers_;
  };
  return {
      .name = name, .transact = transact, .usage = [this] { return used(); }, .verify = [this] { verify(); }};
}

Usage Environment::used() {
  const Traffic traffic = observed_traffic();
  const double client_s = cpu_seconds();
  const double coordinator_s = coordinator_.cpu_seconds(0);
  const auto floor_records = static_cast<double>(floor_.log_records());
  const double records = coordinator_.metric(0, "vow_records_applied_total").value();
  const double votes = coordinator_.metric(0, "vow_votes_total").value();
  const DatabaseUsage first = from_.usage();
  const DatabaseUsage second = to_.usage();

  return {{"database_round_trips", static_cast<double>(traffic.database_round_trips)},
          {"database_statements",
           static_cast<double>(traffic.postgres_statements + first.statements + second.statements)},
          {"database_syncs", static_cast<double>(first.syncs + second.syncs)},
          {"coordinator_round_trips", static_cast<double>(traffic.coordinator_round_trips)},
          {"coordinator_votes", votes},
          {"log_records", records + floor_records},
          {"database_cpu_us", (first.cpu_s + second.cpu_s) * 1e6},
          {"client_cpu_us", client_s * 1e6},
          {"coordinator_cpu_us", coordinator_s * 1e6}};
}

}  // namespace vow::bench
