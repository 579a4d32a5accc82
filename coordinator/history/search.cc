#include "coordinator/history/search.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "coordinator/state/machine/codec.h"
#include "coordinator/state/saga/saga_table.h"

namespace vow::history {
namespace {

// The clocks of leaders differ slightly.
constexpr std::uint64_t tolerance_ms = 60'000;
// Limit on the size of the matching entries from one series.
constexpr std::size_t found_bytes_max = 4u << 20;

template <class T>
void take_if_empty(T& into, T& from) {
  if (into == T()) into = std::move(from);
}

template <class T>
void add_new(std::vector<T>& into, std::vector<T>& from) {
  for (T& each : from) {
    if (std::find(into.begin(), into.end(), each) == into.end()) into.push_back(std::move(each));
  }
}

std::int64_t ended_ms(const wire::TransactionShown& transaction) { return transaction.ended_ms; }
std::int64_t ended_ms(const wire::SagaShown& saga) {
  return saga.ended_ms != 0 || saga.attempts.empty() ? saga.ended_ms : saga.attempts.back().at_ms;
}

template <class T>
std::vector<T> sorted(std::unordered_map<std::string, T>& from) {
  std::vector<T> all;
  all.reserve(from.size());
  for (auto& [id, each] : from) all.push_back(std::move(each));
  std::sort(all.begin(), all.end(), [](const T& a, const T& b) { return ended_ms(a) > ended_ms(b); });
  return all;
}

bool has(std::string_view bytes, std::string_view part) {
  return part.empty() || bytes.find(part) != std::string_view::npos;
}

}  // namespace

void Merged::add(wire::TransactionShown transaction) {
  const auto [at, is_new] = transactions_.try_emplace(transaction.xid);
  wire::TransactionShown& known = at->second;
  if (is_new) {
    known = std::move(transaction);
    return;
  }
  if (known.state.empty()) known.ended_ms = transaction.ended_ms;
  take_if_empty(known.state, transaction.state);
  take_if_empty(known.reason, transaction.reason);
  take_if_empty(known.name, transaction.name);
  take_if_empty(known.why, transaction.why);
  take_if_empty(known.branches, transaction.branches);
  add_new(known.forced, transaction.forced);
}

void Merged::add(wire::SagaShown saga) {
  const auto [at, is_new] = sagas_.try_emplace(saga.saga);
  wire::SagaShown& known = at->second;
  if (is_new) {
    known = std::move(saga);
    return;
  }
  add_new(known.attempts, saga.attempts);
  std::sort(known.attempts.begin(), known.attempts.end(),
            [](const auto& a, const auto& b) { return a.at_ms < b.at_ms; });
  if (saga.steps.empty()) return;
  saga.attempts = std::move(known.attempts);
  known = std::move(saga);
}

void Merged::move_to(wire::History& history, std::size_t limit) {
  history.transactions = sorted(transactions_);
  history.sagas = sorted(sagas_);
  while (history.transactions.size() + history.sagas.size() > limit) {
    const bool saga_is_older =
        history.transactions.empty() ||
        (!history.sagas.empty() && ended_ms(history.sagas.back()) < ended_ms(history.transactions.back()));
    saga_is_older ? history.sagas.pop_back() : history.transactions.pop_back();
  }
}

Search::Search(wire::SearchHistory about) : about_(std::move(about)) {
  if (!about_.__isset.id) return;
  xid_ = sagas::parse_saga_id(about_.id).value_or(sagas::SagaId()).xid;
  xid_bytes_ = machine::xid_bytes(*xid_);
}

Search::Span Search::begin(Series series) {
  found_before_ = found_.size();
  bytes_ = 0;
  constexpr Span nothing{.since_ms = 1, .until_ms = 0};
  const bool wants_sagas = about_.__isset.kind && about_.kind == wire::Kind::saga;
  const bool wants_committed = !about_.__isset.state || about_.state == name(txn::Verdict::committed);
  const bool is_in_commits = wants_committed && !wants_sagas;
  if (series == Series::commits && !is_in_commits) return span_ = nothing;
  span_ = {.since_ms = static_cast<std::uint64_t>(about_.since_ms),
           .until_ms = about_.until_ms == 0 ? std::numeric_limits<std::uint64_t>::max() - tolerance_ms
                                            : static_cast<std::uint64_t>(about_.until_ms)};
  if (xid_) {
    span_.since_ms = std::max(span_.since_ms, xid_->begin_ms - std::min(xid_->begin_ms, tolerance_ms));
    // A transaction cannot commit after its deadline.
    if (series == Series::commits)
      span_.until_ms = std::min(span_.until_ms, xid_->deadline_ms() + tolerance_ms);
  }
  return span_;
}

bool Search::look_at(std::string_view entries) {
  const std::vector<Entry> all = entries_in(entries);
  for (auto entry = all.rbegin(); entry != all.rend(); ++entry) {
    if (entry->kind == Kind::gap) {
      const std::optional<wire::Gap> gap = decode_gap(*entry);
      if (gap && static_cast<std::uint64_t>(gap->from_ms) <= span_.until_ms && entry->at_ms >= span_.since_ms)
        gaps_.push_back(*gap);
      continue;
    }
    if (entry->at_ms < span_.since_ms || entry->at_ms > span_.until_ms) continue;
    reached_ms_ = entry->at_ms;
    if (!may_fit(*entry)) continue;
    auto one = shown(*entry);
    if (!one || !std::visit([this](const auto& is) { return fits(is); }, *one)) continue;
    std::visit([this](auto& is) { found_.add(std::move(is)); }, *one);
    bytes_ += entry->bytes.size();
    const bool is_enough = !xid_ && found_.size() - found_before_ >= static_cast<std::size_t>(about_.limit);
    if (is_enough || bytes_ >= found_bytes_max) return false;
  }
  return true;
}

// A cheap prefilter that avoids decoding each entry: strings and xids appear verbatim in the encoded bytes.
bool Search::may_fit(const Entry& entry) const {
  const bool is_saga = entry.kind == Kind::saga || entry.kind == Kind::attempt;
  if (about_.__isset.kind && (about_.kind == wire::Kind::saga) != is_saga) return false;
  if (xid_ && !has(entry.bytes, xid_bytes_)) return false;
  return has(entry.bytes, about_.name) && has(entry.bytes, about_.resource) && has(entry.bytes, about_.text);
}

bool Search::fits(const wire::TransactionShown& transaction) const {
  if (about_.__isset.id && transaction.xid != about_.id) return false;
  if (about_.__isset.name && transaction.name != about_.name) return false;
  if (about_.__isset.state && transaction.state != about_.state &&
      (about_.state != "forced" || transaction.forced.empty()))
    return false;
  return !about_.__isset.resource ||
         std::any_of(transaction.branches.begin(), transaction.branches.end(),
                     [&](const wire::BranchShown& each) { return each.resource == about_.resource; });
}

// A step attempt matches by itself only in a search by id or by text.
bool Search::fits(const wire::SagaShown& saga) const {
  if (about_.__isset.id && saga.saga != about_.id) return false;
  const bool is_attempt = saga.steps.empty();
  if (is_attempt && !about_.__isset.id && !about_.__isset.text) return false;
  if (about_.__isset.name && saga.name != about_.name) return false;
  if (about_.__isset.state && saga.state != about_.state) return false;
  return !about_.__isset.resource ||
         std::any_of(saga.steps.begin(), saga.steps.end(), [&](const wire::StepShown& each) {
           return each.call.starts_with(about_.resource + "/");
         });
}

void Search::move_to(wire::History& history) {
  found_.move_to(history, static_cast<std::size_t>(about_.limit));
  history.gaps = std::move(gaps_);
}

}  // namespace vow::history
