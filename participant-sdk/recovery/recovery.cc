// Finds branches that were left prepared in the databases, asks for their outcome and ends them. While a
// coordinator is up, this alone is enough to end them all; everything else is merely faster.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "coordinator/common/types/xid.h"
#include "participant-sdk/core/client_core.h"
#include "participant-sdk/tcc/actions.h"

namespace vow::sdk {
namespace {

// After this many searches, a young prepared branch that is found belongs to a process that is alive.
constexpr int searches_of_the_beginning = 3;

// A recorded branch is prepared from its attempt on, while its transaction may still be at work in another
// process. A question with `involved` set would end that transaction, so it is not set before the deadline.
bool may_be_at_work(const preparation& which, std::uint64_t now_ms) {
  return which.is_recorded() && txn::parse_xid(which.xid)->deadline_ms() > now_ms;
}

wire::Question question_about(const preparation& which, std::uint64_t now_ms) {
  wire::Question question;
  question.xid = which.xid;
  question.__set_branch(which.branch);
  question.__set_nonce(static_cast<std::int64_t>(which.nonce));
  question.involved = !may_be_at_work(which, now_ms);
  return question;
}

}  // namespace

// One thread for each resource.
void client_core::look_after(Served& served) {
  resource& one = *served.one;
  Instant look_again = clock_.now();
  std::uint64_t asked_on = 0;  // which connection
  int searches = 0;
  while (true) {
    {
      std::unique_lock lock(mutex_);
      const auto is_over = [&] { return stopping_ || served.is_leaving; };
      clock_.wait(changed_, lock, {}, look_again, [&] { return is_over() || connections_ != asked_on; });
      if (is_over()) return;
      asked_on = connections_;
    }
    try {
      ask_about_held(one);
      if (clock_.now() < look_again) continue;
      const Search search = recover_alone(one);
      const auto interval = static_cast<std::uint64_t>(options_.recovery_interval.count());
      auto pause = std::chrono::milliseconds(interval / 2 + draw(interval + 1));
      // A young branch may be left by a process that has just died, perhaps this one before it was restarted.
      if (++searches < searches_of_the_beginning) pause = std::min(pause, search.young_for);
      look_again = clock_.now() + pause;
    } catch (...) {
      if (!is_dead()) throw;
    }
  }
}

void client_core::look_after_shared() {
  Instant look_again = clock_.now();
  std::uint64_t asked_on = 0;
  while (true) {
    {
      std::unique_lock lock(mutex_);
      clock_.wait(changed_, lock, {}, look_again, [&] { return stopping_ || connections_ != asked_on; });
      if (stopping_) return;
      asked_on = connections_;
    }
    try {
      drop_late_shared();
      ask_about_shared();
    } catch (...) {
      if (!is_dead()) throw;
    }
    look_again = clock_.now() + options_.recovery_interval;
  }
}

// A new leader does not know the votes that the one before had gathered. So nobody would tell this process
// that their transactions are over, and the held branches would keep others waiting.
void client_core::ask_about_held(resource& one) {
  std::vector<preparation> left;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [name, branch] : held_) {
      if (!branch->busy && branch->resource == one.name() && left.size() < questions_max)
        left.push_back(branch->as);
    }
  }
  if (left.empty()) return;
  if (const auto connection = link_.connection(clock_.now() + options_.call_timeout, {}))
    ask_and_end(one, connection, left);
}

std::vector<database::found> client_core::all_prepared(resource& in,
                                                       const std::shared_ptr<Connection>& connection) {
  std::vector<database::found> all = in.database_->list_prepared();
  record::book* const book = in.database_->records();
  if (book == nullptr || !(in.has_actions_ || book->is_there())) return all;
  if (in.has_actions_) {
    for (auto& each : book->list(false, questions_max)) all.push_back({std::move(each.which), each.age});
  }
  try {
    if (in.has_actions_) keep_steps_of_running_sagas(in.name(), *book, connection);
    book->clean();
  } catch (const std::exception& problem) {  // what is prepared has to be ended all the same
    log(log_level::warning,
        fmt::format("cleaning the table vow_branch of {}: {}", in.name(), problem.what()));
  }
  return all;
}

// The others are noted as ended, and cleaned once no late attempt can come any more.
void client_core::keep_steps_of_running_sagas(const std::string& resource, record::book& in,
                                              const std::shared_ptr<Connection>& connection) {
  std::string last;
  {
    const std::lock_guard lock(mutex_);
    last = sagas_asked_about_[resource];
  }
  wire::Sagas asked;
  asked.xids = in.old_sagas(last, questions_max);
  {
    const std::lock_guard lock(mutex_);
    sagas_asked_about_[resource] = asked.xids.size() < questions_max ? "" : asked.xids.back();
  }
  // Another cell may use the same database.
  std::erase_if(asked.xids, [&](const std::string& each) {
    const auto xid = txn::parse_xid(each);
    return !xid || xid->cell != connection->minter->session().cell;
  });
  if (asked.xids.empty()) return;
  const auto running = connection->client().running_sagas(asked, options_.call_timeout);
  if (!running) return;
  const std::set<std::string> still(running->xids.begin(), running->xids.end());
  std::erase_if(asked.xids, [&](const std::string& xid) { return still.contains(xid); });
  in.sagas_have_ended(asked.xids);
}

std::size_t client_core::recover_all() {
  std::size_t found = 0;
  for (const std::string& name : served()) {
    const Use use(*this, name);
    if (use.one() != nullptr) found += recover_alone(*use.one()).found;
  }
  return found;
}

client_core::Search client_core::recover_alone(resource& one) {
  Search search;
  try {
    one.database_->alone([&] { search = recover(one); });
  } catch (const std::exception& problem) {
    log(log_level::warning,
        fmt::format("looking for what is left prepared in {}: {}", one.name(), problem.what()));
  }
  return search;
}

// Ends branches that are old enough.
client_core::Search client_core::recover(resource& one) {
  const Instant until = clock_.now() + options_.call_timeout;
  const auto connection = link_.connection(until, {});
  if (!connection) return {};  // its problem is told already
  Search search{.found = 0};
  std::vector<preparation> left;
  for (const database::found& each : all_prepared(one, connection)) {
    const auto xid = txn::parse_xid(each.which.xid);
    const bool is_ours = xid && xid->cell == connection->minter->session().cell;
    search.found += is_ours ? 1 : 0;
    const auto age = clock_.aged(each.age);
    const bool is_old = age >= options_.recovery_age;
    if (is_ours && !is_old) search.young_for = std::min(search.young_for, options_.recovery_age - age);
    if (!is_ours || !is_old || left.size() == questions_max) continue;
    const std::lock_guard lock(mutex_);
    const auto held = held_.find(each.which.name());
    const bool is_in_hand = preparing_.contains(each.which.xid + each.which.branch) ||
                            (held != held_.end() && held->second->busy);
    if (!is_in_hand) left.push_back(each.which);
  }
  ask_and_end(one, connection, left);
  return search;
}

void client_core::ask_and_end(resource& one, const std::shared_ptr<Connection>& connection,
                              const std::vector<preparation>& left) {
  if (left.empty()) return;
  const std::uint64_t now_ms = connection->minter->clock_ms(clock_.now());
  std::vector<wire::Question> questions;
  for (const preparation& which : left) questions.push_back(question_about(which, now_ms));
  const auto answers = connection->client().outcomes(questions, options_.call_timeout);
  if (!answers) {
    link_.doubt(connection);
    return;
  }
  for (std::size_t i = 0; i < std::min(left.size(), answers->size()); ++i) {
    const wire::Answer& answer = (*answers)[i];
    const bool committed = answer.verdict == wire::Verdict::committed;
    if (answer.verdict == wire::Verdict::forgotten) {
      log(log_level::error,
          fmt::format("{} in {} was committed or rolled back so long ago that only an operator can say "
                      "which: see `vow explain VOW-2004`",
                      left[i].name(), one.name()));
    }
    if (!committed && answer.verdict != wire::Verdict::rolled_back) continue;
    try {
      const auto action = committed ? wire::Action::commit : wire::Action::rollback;
      if (!end(one.name(), left[i], action)) continue;
      report_done(left[i], action, one.name());  // else the coordinator would go on asking, ever more rarely
      log(log_level::info, fmt::format("{} was left prepared in {}: {}", left[i].name(), one.name(),
                                       committed ? "committed" : "rolled back"));
    } catch (const std::exception& problem) {
      log(log_level::warning,
          fmt::format("{} in {} could not be ended: {}", left[i].name(), one.name(), problem.what()));
    }
  }
}

}  // namespace vow::sdk
