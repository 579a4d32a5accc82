#include "participant-sdk/recovery/recovery.h"

#include <fmt/format.h>

#include "coordinator/common/types/xid.h"
#include "participant-sdk/support/errors.h"

namespace vow::sdk {
namespace {

// After this many scans since startup, young prepared branches are assumed to belong to live processes.
constexpr int searches_of_the_beginning = 3;

wire::Question question_about(const preparation& which, std::uint64_t now_ms) {
  wire::Question question;
  question.xid = which.xid;
  question.__set_branch(which.branch);
  question.__set_nonce(static_cast<std::int64_t>(which.nonce));
  // A recorded branch counts as prepared from its try on, while its transaction may still be running in another
  // process. `involved` would roll that transaction back, so it is not set before the deadline.
  question.involved = !which.is_recorded() || txn::parse_xid(which.xid)->deadline_ms() <= now_ms;
  return question;
}

}  // namespace

void Recovery::run(const Resource& resource) {
  Instant look_again = runtime_.clock().now();
  std::uint64_t connections = 0;
  int searches = 0;
  while (runtime_.wait_for_reconnect(connections, look_again, resource.is_leaving)) {
    try {
      resolve_held(resource);
      if (runtime_.clock().now() < look_again) continue;
      const Scan search = scan_exclusively(resource);
      const auto interval = static_cast<std::uint64_t>(runtime_.options().recovery_interval.count());
      auto pause = std::chrono::milliseconds(interval / 2 + runtime_.draw(interval + 1));
      // A young branch may be left by a process that has just died, perhaps this one before it was restarted.
      if (++searches < searches_of_the_beginning) pause = std::min(pause, search.young_for);
      look_again = runtime_.clock().now() + pause;
    } catch (...) {
      if (!runtime_.is_dead()) throw;
    }
  }
}

// Queries the outcomes of held branches. A new leader does not know the votes that its predecessor collected,
// so it sends no commands for them, and the branches would keep their locks.
void Recovery::resolve_held(const Resource& resource) {
  const std::vector<preparation> left = phase_two_.unclaimed(resource.name);
  if (left.empty()) return;
  if (const auto connection = link_.connection(runtime_.clock().now() + runtime_.options().call_timeout, {}))
    resolve(resource, connection, left);
}

std::vector<database::found> Recovery::list_prepared(const Resource& resource, Connection& connection) {
  std::vector<database::found> all = resource.db.list_prepared();
  record::book* const book = resource.db.records();
  if (book == nullptr || !(resource.has_actions || book->is_there())) return all;
  if (resource.has_actions) {
    for (auto& each : book->list(false, questions_max)) all.push_back({std::move(each.which), each.age});
  }
  try {
    if (resource.has_actions) mark_finished_sagas(resource.name, *book, connection);
    book->clean();
  } catch (const std::exception& problem) {  // Recovery must proceed even if cleanup fails.
    runtime_.log(log_level::warning, fmt::format("cannot clean up the table vow_branch in {}: {}", resource.name,
                                                 without_retry_advice(problem)));
  }
  return all;
}

// Marks the rows of finished sagas, which are deleted once no late attempt can arrive.
void Recovery::mark_finished_sagas(const std::string& resource, record::book& in, Connection& connection) {
  std::string last;
  {
    const auto lock = runtime_.lock();
    last = saga_cursors_[resource];
  }
  wire::Sagas asked;
  asked.xids = in.old_sagas(last, questions_max);
  {
    const auto lock = runtime_.lock();
    saga_cursors_[resource] = asked.xids.size() < questions_max ? "" : asked.xids.back();
  }
  // Another cluster may use the same database.
  std::erase_if(asked.xids, [&](const std::string& each) {
    const auto xid = txn::parse_xid(each);
    return !xid || xid->cell != connection.minter->session().cell;
  });
  if (asked.xids.empty()) return;
  const auto running = connection.client().running_sagas(asked, runtime_.options().call_timeout);
  if (!running) return;
  const std::set<std::string> still(running->xids.begin(), running->xids.end());
  std::erase_if(asked.xids, [&](const std::string& xid) { return still.contains(xid); });
  in.sagas_have_ended(asked.xids);
}

std::size_t Recovery::scan_all() {
  std::size_t found = 0;
  for (const std::string& name : resources_.names()) {
    if (const auto resource = resources_.pin(name)) found += scan_exclusively(*resource).found;
  }
  return found;
}

Recovery::Scan Recovery::scan_exclusively(const Resource& resource) {
  Scan search;
  try {
    resource.db.alone([&] { search = scan(resource); });
  } catch (const std::exception& problem) {
    runtime_.log(log_level::warning, fmt::format("cannot scan {} for prepared branches: {}", resource.name,
                                                 without_retry_advice(problem)));
  }
  return search;
}

// Resolves the prepared branches that are old enough.
Recovery::Scan Recovery::scan(const Resource& resource) {
  const Instant until = runtime_.clock().now() + runtime_.options().call_timeout;
  const auto connection = link_.connection(until, {});
  if (!connection) return {};  // The connection error is already logged.
  Scan search{.found = 0};
  std::vector<preparation> left;
  for (const database::found& each : list_prepared(resource, *connection)) {
    const auto xid = txn::parse_xid(each.which.xid);
    const bool is_ours = xid && xid->cell == connection->minter->session().cell;
    search.found += is_ours ? 1 : 0;
    const auto age = runtime_.clock().aged(each.age);
    const bool is_old = age >= runtime_.options().recovery_age;
    if (is_ours && !is_old)
      search.young_for = std::min(search.young_for, runtime_.options().recovery_age - age);
    if (!is_ours || !is_old || left.size() == questions_max) continue;
    if (!phase_two_.is_busy(each.which)) left.push_back(each.which);
  }
  resolve(resource, connection, left);
  return search;
}

void Recovery::resolve(const Resource& resource, const std::shared_ptr<Connection>& connection,
                       const std::vector<preparation>& left) {
  if (left.empty()) return;
  const std::uint64_t now_ms = connection->minter->clock_ms(runtime_.clock().now());
  std::vector<wire::Question> questions;
  for (const preparation& which : left) questions.push_back(question_about(which, now_ms));
  const auto answers = connection->client().outcomes(questions, runtime_.options().call_timeout);
  if (!answers) return link_.doubt(connection);
  for (std::size_t i = 0; i < std::min(left.size(), answers->size()); ++i) {
    const wire::Answer& answer = (*answers)[i];
    const bool committed = answer.verdict == wire::Verdict::committed;
    if (answer.verdict == wire::Verdict::forgotten) {
      runtime_.log(
          log_level::error,
          fmt::format("the outcome of {} in {} is no longer retained, so an operator must resolve it: see "
                      "`vow explain VOW-2004`",
                      left[i].name(), resource.name));
    }
    if (!committed && answer.verdict != wire::Verdict::rolled_back) continue;
    try {
      const auto action = committed ? wire::Action::commit : wire::Action::rollback;
      if (!phase_two_.finish(resource.name, left[i], action)) continue;
      phase_two_.acknowledge(left[i], action, resource.name);  // Stops the coordinator's retries.
      runtime_.log(log_level::info, fmt::format("{} was left prepared in {}: {}", left[i].name(),
                                                resource.name, committed ? "committed" : "rolled back"));
    } catch (const std::exception& problem) {
      runtime_.log(log_level::warning, fmt::format("cannot finish {} in {}: {}", left[i].name(),
                                                   resource.name, without_retry_advice(problem)));
    }
  }
}

}  // namespace vow::sdk
