#include "coordinator/cli/inspect/outcome_query.h"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "coordinator/cli/client/addresses.h"
#include "coordinator/cli/format/table.h"
#include "coordinator/common/rpc/channel.h"
#include "coordinator/common/rpc/client.h"
#include "coordinator/common/types/verdict.h"

namespace vow::cli {
namespace {

using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

constexpr milliseconds call_max{5'000};
constexpr milliseconds pause{100};
constexpr std::size_t questions_max = 1'000;  // per call

wire::Question question_about(const preparation& which) {
  wire::Question question;
  question.xid = which.xid;
  question.__set_branch(which.branch);
  question.__set_nonce(static_cast<std::int64_t>(which.nonce));
  return question;
}

Outcome outcome_of(const wire::Answer& answer) {
  switch (answer.verdict) {
    case wire::Verdict::committed:
      return Outcome::committed;
    case wire::Verdict::rolled_back:
    case wire::Verdict::nothing_to_commit:
      return Outcome::rolled_back;
    case wire::Verdict::open:
    case wire::Verdict::pending:
    case wire::Verdict::taken:
      return Outcome::open;
    case wire::Verdict::not_ours:
      return Outcome::not_ours;
    case wire::Verdict::forgotten:
      return answer.reason == wire::Reason::only_bit_left ? Outcome::transaction_committed
                                                          : Outcome::not_known;
    default:
      return Outcome::not_known;
  }
}

bool another_leads(const wire::Answer& answer) { return answer.verdict == wire::Verdict::ask_leader; }

}  // namespace

const char* name(Outcome outcome) {
  switch (outcome) {
    case Outcome::committed:
      return "committed";
    case Outcome::rolled_back:
      return "rolled back";
    case Outcome::open:
      return "open";
    case Outcome::not_ours:
      return "owned by another cluster";
    case Outcome::transaction_committed:
      return "committed (compacted)";
    case Outcome::not_known:
      break;
  }
  return "unknown";
}

CellAsked::CellAsked(std::vector<Endpoint> at, milliseconds patience)
    : at_(std::move(at)), patience_(patience) {
  find_leader(Clock::now() + patience_);
}

bool CellAsked::try_leader(const Endpoint& at, std::string& hint) {
  problem_ = fmt::format("{}: no address is known for that name", to_string(at));
  rpc::Reactor reactor;
  for (const std::string& address : addresses_of(at.host)) {
    rpc::Channel channel(reactor, {.host = address, .port = at.port});
    rpc::Client client(channel);
    wire::OpenSession request;
    request.process = "vow";
    const auto opened = client.open_session(request, call_max);
    if (opened) {
      leader_ = {address, at.port};
      cell_ = static_cast<std::uint32_t>(opened->cell);
      wire::CloseSession goodbye;
      goodbye.session = opened->session;
      (void)client.close_session(goodbye, call_max);  // else it expires
      return true;
    }
    problem_ = fmt::format("{}: {}", to_string(at), cleaned(opened.error().text()));
    if (const wire::Problem* refused = opened.error().problem()) {
      hint = refused->leader;
      break;
    }
  }
  return false;
}

void CellAsked::find_leader(Clock::time_point until) {
  while (true) {
    for (const Endpoint& each : at_) {
      std::string hint;
      if (try_leader(each, hint)) return;
      const auto hinted = parse_endpoint(hint);
      if (hinted && try_leader(*hinted, hint)) return;
    }
    if (Clock::now() >= until) break;
    std::this_thread::sleep_for(pause);
  }
  throw nobody_says();
}

CommandFailed CellAsked::nobody_says() const {
  return CommandFailed({"cannot query transaction outcomes", to_string(at_), problem_,
                        "Check --endpoints or VOW_ENDPOINTS, and that the cluster has a leader.",
                        "VOW-4001"});
}

std::vector<Outcome> CellAsked::outcomes(const std::vector<preparation>& of) {
  std::vector<Outcome> all;
  for (std::size_t from = 0; from < of.size(); from += questions_max) {
    const auto begin = of.begin() + static_cast<std::ptrdiff_t>(from);
    const auto end = of.begin() + static_cast<std::ptrdiff_t>(std::min(of.size(), from + questions_max));
    for (const Outcome each : ask({begin, end})) all.push_back(each);
  }
  return all;
}

std::vector<Outcome> CellAsked::ask(const std::vector<preparation>& some) {
  std::vector<wire::Question> questions;
  for (const preparation& each : some) questions.push_back(question_about(each));
  const auto until = Clock::now() + patience_;
  rpc::Reactor reactor;
  while (true) {
    rpc::Channel channel(reactor, {.host = leader_.host, .port = leader_.port});
    const auto answers = rpc::Client(channel).outcomes(questions, call_max);
    const bool is_late = Clock::now() >= until;
    const bool is_whole = answers && answers->size() == some.size();
    if (is_whole && (is_late || std::none_of(answers->begin(), answers->end(), another_leads))) {
      std::vector<Outcome> all;
      for (const wire::Answer& each : *answers) all.push_back(outcome_of(each));
      return all;
    }
    if (!answers) problem_ = fmt::format("{}: {}", to_string(leader_), cleaned(answers.error().text()));
    if (is_late) throw nobody_says();
    std::this_thread::sleep_for(pause);
    find_leader(until);
  }
}

}  // namespace vow::cli
