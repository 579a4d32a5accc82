#include "participant-sdk/cpp/support/runtime.h"

#include <algorithm>
#include <cstdio>

#include <fmt/format.h>
#include <unistd.h>

#include "common/base/random.h"
#include "common/types/branch.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {
namespace {

// Writes each line with one call, so that those of several threads do not interleave.
void log_to_standard_error(log_level level, std::string_view message) {
  if (level < log_level::warning) return;
  const std::string line = fmt::format("vow: {}: {}\n", name(level), message);
  (void)std::fputs(line.c_str(), stderr);
}

client_options validate_options(client_options options) {
  if (options.workers == 0 || options.workers > 1'000) {
    throw bad_options(fmt::format("invalid number of workers: {}", options.workers),
                      "choose 1 to 1000; the default is 4");
  }
  for (const pool_options& pool : {options.run_pool, options.serve_pool}) {
    if (pool.workers == 0 || pool.max_queued == 0) {
      throw bad_options("workers and max_queued of run_pool and serve_pool must not be 0",
                        "choose at least 1; the defaults are 64 and 1024");
    }
  }
  if (options.lease_ttl < std::chrono::milliseconds(100) || options.lease_ttl > std::chrono::minutes(10)) {
    throw bad_options(fmt::format("a lease of {} ms is not allowed", options.lease_ttl.count()),
                      "choose 100 ms to 10 minutes; the default is 10 s");
  }
  if (options.coordinator_timeout.count() <= 0) {
    throw bad_options("coordinator_timeout must be positive", "allow for an election; the default is 5 s");
  }

  options.coordinator_timeout = bounded(options.coordinator_timeout);

  if (!options.log) options.log = log_to_standard_error;
  if (options.process.empty()) {
    char host[256] = {};
    ::gethostname(host, sizeof(host) - 1);
    options.process = fmt::format("{}/{}@{}", program_invocation_short_name, ::getpid(), host);
  }
  return options;
}

rpc::Credentials load_credentials(const client_options& options) {
  auto loaded = rpc::Credentials::load({options.ca_file, options.cert_file, options.key_file}, options.token);
  if (!loaded) {
    throw bad_options(loaded.error(), "check ca_file, cert_file, key_file and token in client_options");
  }
  return *std::move(loaded);
}

}  // namespace

BackoffOptions backoff_options(const retry& policy) {
  const auto ms = [](auto time) { return static_cast<std::uint64_t>(std::max(time, {}).count()); };
  return {ms(policy.initial_backoff), ms(policy.max_backoff)};
}

Runtime::Runtime(client_options options)
    : options_(validate_options(std::move(options))),
      credentials_(load_credentials(options_)),
      probe_(options_.probe ? options_.probe(options_.process) : nullptr),
      random_(random_seed()) {}

bool Runtime::sleep_for(Instant::duration time, const std::stop_token& stop) {
  Lock lock(mutex_);
  clock_.wait(changed_, lock, stop, clock_.now() + time, [&] { return stopping_; });
  return !stopping_ && !stop.stop_requested();
}

void Runtime::on_connected() {
  {
    const Lock lock(mutex_);
    ++connections_;
  }
  changed_.notify_all();
}

bool Runtime::wait_for_reconnect(std::uint64_t& seen, Instant until, const bool& cancelled) {
  Lock lock(mutex_);
  clock_.wait(changed_, lock, {}, until, [&] { return stopping_ || cancelled || connections_ != seen; });
  seen = connections_;
  return !stopping_ && !cancelled;
}

void Runtime::warn_once(const std::string& message) {
  constexpr std::size_t max_warnings = 1'000;
  {
    const Lock guard = lock();
    if (warnings_.size() == max_warnings || !warnings_.insert(message).second) return;
  }
  log(log_level::warning, message);
}

bool Runtime::is_owner_process() const { return process_.is_current(); }

void Runtime::throw_if_forked() const {
  if (!is_owner_process()) throw used_after_fork();
  if (probe_) probe_->check_alive();
}

void Runtime::reached(step at, Edge edge, const std::string& resource) {
  try {
    probe_->reached(at, edge, resource);
  } catch (...) {
    die();
    throw;
  }
}

std::uint64_t Runtime::random_below(std::uint64_t bound) {
  const std::lock_guard lock(random_mutex_);
  return random_.below(bound);
}

std::chrono::milliseconds Runtime::backoff(const retry& policy, std::uint32_t failures) {
  const std::lock_guard lock(random_mutex_);
  return std::chrono::milliseconds(backoff_ms(backoff_options(policy), failures, random_));
}

std::uint64_t Runtime::random_nonce() { return random_below(txn::max_nonce) + 1; }

}  // namespace vow::sdk
