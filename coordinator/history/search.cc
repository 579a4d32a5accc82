#include "coordinator/history/search.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "common/types/labels.h"
#include "common/types/wire_states.h"
#include "coordinator/service/types/page.h"
#include "coordinator/state/machine/codec.h"
#include "coordinator/state/saga/saga_table.h"

namespace vow::history {
namespace {

// The clocks of leaders differ slightly.
constexpr std::uint64_t tolerance_ms = 60'000;
// Limit on the encoded results from one series.
constexpr std::size_t max_result_bytes = services::max_page_bytes / 2;
// A client continues with the millisecond in which the previous search ended, and can only skip the rest of
// it.
constexpr std::size_t max_first_ms_bytes = 3 * max_result_bytes;

template <class T>
void move_if_empty(T& into, T& from) {
  if (into == T()) into = std::move(from);
}

template <class T>
void append_unique(std::vector<T>& into, std::vector<T>& from) {
  for (T& entry : from) {
    if (std::find(into.begin(), into.end(), entry) == into.end()) into.push_back(std::move(entry));
  }
}

std::int64_t end_time_ms(const wire::TransactionInfo& transaction) { return transaction.end_time_ms; }
std::int64_t end_time_ms(const wire::SagaInfo& saga) {
  return saga.end_time_ms != 0 || saga.attempts.empty() ? saga.end_time_ms : saga.attempts.back().at_ms;
}

template <class T>
std::vector<T> sorted(std::unordered_map<std::string, T>& from) {
  std::vector<T> result;
  result.reserve(from.size());
  for (auto& [id, entry] : from) result.push_back(std::move(entry));
  std::sort(result.begin(), result.end(),
            [](const T& a, const T& b) { return end_time_ms(a) > end_time_ms(b); });
  return result;
}

bool contains_bytes(std::string_view bytes, std::string_view part) {
  return part.empty() || bytes.find(part) != std::string_view::npos;
}

std::string encoded_xid(const txn::Xid& xid) {
  ByteWriter encoded;
  machine::write_xid(encoded, xid);
  return encoded.take();
}

// Returns whether the info has only attempts. A finished saga as code may have no steps either.
bool has_only_attempts(const wire::SagaInfo& saga) { return saga.steps.empty() && saga.state.empty(); }

}  // namespace

void ResultMerger::add(wire::TransactionInfo transaction) {
  const auto [it, is_new] = transactions_.try_emplace(transaction.xid);
  wire::TransactionInfo& existing = it->second;
  if (is_new) {
    existing = std::move(transaction);
    return;
  }

  if (existing.state.empty()) existing.end_time_ms = transaction.end_time_ms;
  move_if_empty(existing.state, transaction.state);
  move_if_empty(existing.reason, transaction.reason);
  move_if_empty(existing.name, transaction.name);
  move_if_empty(existing.message, transaction.message);
  move_if_empty(existing.labels, transaction.labels);
  move_if_empty(existing.branches, transaction.branches);
  append_unique(existing.forced, transaction.forced);
}

void ResultMerger::add(wire::SagaInfo saga) {
  const auto [it, is_new] = sagas_.try_emplace(saga.saga);
  wire::SagaInfo& existing = it->second;
  if (is_new) {
    existing = std::move(saga);
    return;
  }

  append_unique(existing.attempts, saga.attempts);
  std::sort(existing.attempts.begin(), existing.attempts.end(),
            [](const auto& a, const auto& b) { return a.at_ms < b.at_ms; });

  // The entry of the finished saga replaces everything but the collected attempts.
  if (has_only_attempts(saga)) return;
  saga.attempts = std::move(existing.attempts);
  existing = std::move(saga);
}

void ResultMerger::move_to(wire::SearchHistoryResponse& history, std::size_t limit) {
  history.transactions = sorted(transactions_);
  history.sagas = sorted(sagas_);

  while (history.transactions.size() + history.sagas.size() > limit) {
    const bool saga_is_older = history.transactions.empty() ||
                               (!history.sagas.empty() &&
                                end_time_ms(history.sagas.back()) < end_time_ms(history.transactions.back()));
    if (saga_is_older) {
      history.sagas.pop_back();
    } else {
      history.transactions.pop_back();
    }
  }
}

Search::Search(wire::SearchHistoryRequest request) : request_(std::move(request)) {
  const auto first_attempt = txn::parse_xid(first_attempt_xid(request_.label));
  if (first_attempt) first_attempt_bytes_ = encoded_xid(*first_attempt);

  if (!request_.__isset.id) return;
  xid_ = sagas::parse_saga_id(request_.id).value_or(sagas::SagaId()).xid;
  xid_bytes_ = encoded_xid(*xid_);
}

Search::Span Search::begin(Series series) {
  earlier_results_ = results_.size();
  bytes_ = 0;

  constexpr Span empty_span{.since_ms = 1, .until_ms = 0};
  const bool wants_sagas =
      !request_.key.empty() || (request_.__isset.kind && request_.kind == wire::HistoryKind::saga);
  const bool wants_committed =
      !request_.__isset.state || request_.state == name(wire::TransactionState::committed);
  const bool is_in_commits = wants_committed && !wants_sagas;
  if (series == Series::commits && !is_in_commits) {
    span_ = empty_span;
    return span_;
  }

  span_ = {.since_ms = static_cast<std::uint64_t>(request_.since_ms),
           .until_ms = request_.until_ms == 0 ? std::numeric_limits<std::uint64_t>::max() - tolerance_ms
                                              : static_cast<std::uint64_t>(request_.until_ms)};

  // An xid contains its begin time and its deadline, which narrow the span.
  if (xid_) {
    span_.since_ms = std::max(span_.since_ms, xid_->begin_ms - std::min(xid_->begin_ms, tolerance_ms));
    // A transaction cannot commit after its deadline.
    if (series == Series::commits) {
      span_.until_ms = std::min(span_.until_ms, xid_->deadline_ms() + tolerance_ms);
    }
  }
  return span_;
}

void Search::note_trimmed(std::int64_t first_ms) {
  if (request_.since_ms == 0 || request_.since_ms >= first_ms) return;
  wire::HistoryGap& gap = gaps_.emplace_back();
  gap.from_ms = request_.since_ms;
  gap.to_ms = first_ms;
}

bool Search::scan(std::string_view entries) {
  const std::vector<Entry> parsed = parse_entries(entries);
  for (auto entry = parsed.rbegin(); entry != parsed.rend(); ++entry) {
    if (entry->kind == Kind::gap) {
      const std::optional<wire::HistoryGap> gap = decode_gap(*entry);
      const bool overlaps = gap && static_cast<std::uint64_t>(gap->from_ms) <= span_.until_ms &&
                            entry->timestamp_ms >= span_.since_ms;
      if (overlaps) gaps_.push_back(*gap);
      continue;
    }

    // Attempts are stored in the order of the leader's clock, so no earlier entry belongs to the saga.
    // Searching on would keep this thread from writing, and the outcomes of other sagas would be dropped.
    if (entry->kind == Kind::attempt && entry->timestamp_ms < saga_start_ms_) {
      reached_ms_ = 0;
      return false;
    }

    if (entry->timestamp_ms < span_.since_ms || entry->timestamp_ms > span_.until_ms) continue;
    reached_ms_ = entry->timestamp_ms;
    if (!may_match(*entry)) continue;
    auto info = decode_entry(*entry);
    if (!info || !std::visit([this](const auto& value) { return matches(value); }, *info)) continue;

    if (wants_one_saga() && entry->kind == Kind::saga)
      saga_start_ms_ = static_cast<std::uint64_t>(std::get<wire::SagaInfo>(*info).start_time_ms);
    bytes_ += std::visit([](const auto& value) { return services::encoded_bytes(value); }, *info);
    std::visit([this](auto& value) { results_.add(std::move(value)); }, *info);

    // A search by id ignores the limit, because the entries of its one result must all be merged.
    const bool is_enough =
        !xid_ && results_.size() - earlier_results_ >= static_cast<std::size_t>(request_.limit);
    const std::size_t max_bytes = reached_ms_ == span_.until_ms ? max_first_ms_bytes : max_result_bytes;
    if (is_enough || bytes_ >= max_bytes) return false;
  }
  return true;
}

// A cheap prefilter that avoids decoding each entry: strings and xids appear verbatim in the encoded bytes.
bool Search::may_match(const Entry& entry) const {
  const bool is_saga = entry.kind == Kind::saga || entry.kind == Kind::attempt;
  if (request_.__isset.kind && (request_.kind == wire::HistoryKind::saga) != is_saga) return false;
  if (xid_ && !contains_bytes(entry.bytes, xid_bytes_)) return false;

  const bool may_have_label =
      contains_bytes(entry.bytes, request_.label) ||
      (!first_attempt_bytes_.empty() && contains_bytes(entry.bytes, first_attempt_bytes_));
  if (!may_have_label) return false;

  return contains_bytes(entry.bytes, request_.name) && contains_bytes(entry.bytes, request_.resource) &&
         contains_bytes(entry.bytes, request_.text) && contains_bytes(entry.bytes, request_.key);
}

bool Search::matches(const wire::TransactionInfo& transaction) const {
  if (request_.__isset.id && transaction.xid != request_.id) return false;
  if (!request_.key.empty()) return false;
  if (request_.__isset.name && transaction.name != request_.name) return false;

  // The first attempt of a retried transaction is named by the retry label, but does not have it.
  const bool has_label = matches_label(transaction.labels, request_.label) ||
                         transaction.xid == first_attempt_xid(request_.label);
  if (!has_label) return false;

  if (request_.__isset.state) {
    const bool matches_forced = request_.state == forced_filter && !transaction.forced.empty();
    if (transaction.state != request_.state && !matches_forced) return false;
  }

  if (!request_.__isset.resource) return true;
  return std::any_of(transaction.branches.begin(), transaction.branches.end(),
                     [&](const wire::BranchInfo& branch) { return branch.resource == request_.resource; });
}

// A step attempt matches by itself only in a search by id or by text.
bool Search::matches(const wire::SagaInfo& saga) const {
  if (request_.__isset.id && saga.saga != request_.id) return false;
  if (has_only_attempts(saga) && !request_.__isset.id && !request_.__isset.text) return false;
  if (!request_.key.empty() && saga.key != request_.key) return false;
  if (!matches_label(saga.labels, request_.label)) return false;
  if (request_.__isset.name && saga.name != request_.name) return false;
  if (request_.__isset.state && saga.state != request_.state) return false;

  if (!request_.__isset.resource) return true;
  return std::any_of(saga.steps.begin(), saga.steps.end(), [&](const wire::StepInfo& step) {
    return step.call.starts_with(request_.resource + "/");
  });
}

void Search::move_to(wire::SearchHistoryResponse& history) {
  results_.move_to(history, static_cast<std::size_t>(request_.limit));
  history.gaps = std::move(gaps_);
}

}  // namespace vow::history
