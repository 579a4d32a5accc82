// What one leader does so that sagas go on: it attempts what may be done now, again after errors, and has on record what came
// of it. PURE: time, randomness and answers come from outside; what is to be done goes out by take_output().
//
//               due            answered: done, refused
//   (planned) ──────▶ at work ────────────────────────▶ proposed ──▶ (gone, once that is applied)
//       ▲                │ answered: error, not yet
//       └────────────────┘ after a pause
//
// All of this is in the leader's memory. The next leader begins anew, with the first attempt, so a participant may be asked
// again for what it has done already: it answers what it answered then.
//
// If a saga turns back while a step is at work, its compensation waits for the answer: it may need the step's output.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/common/base/random.h"
#include "coordinator/state/saga/saga_table.h"

namespace vow::sagas {

// One call to a participant.
struct Attempt {
  SagaId saga;
  Task task;
  std::uint32_t nth = 1;  // of this leader
  // Whether the participant may refuse, and so promise that nothing of the step will happen.
  bool may_refuse = false;
  // How often it has refused although it may not. That ends what it knows under an idempotency key, so each of these
  // needs a new one.
  std::uint32_t refusals = 0;
  // A transaction has done it, and is committed. Nobody is to be asked: the answer comes when all of its databases have
  // confirmed that.
  std::optional<txn::Xid> awaits{};
  bool was_done = false;  // to undo: it is on record that the step was done
};

struct Answer {
  enum class Kind : std::uint8_t {
    done,     // the text is the output
    refused,  // nothing of the step has happened, or will: not by any attempt. The text says why
    not_yet,  // it goes on; ask again
    error,    // it may have happened. The text says what went wrong
  };
  Kind kind = Kind::done;
  std::string text;
};

[[nodiscard]] std::string_view name(Answer::Kind kind);

class Attempts {
 public:
  // Longer texts of errors and refusals are cut. A longer output is dropped, since the step has been done all the same.
  static constexpr std::size_t words_max = 500;
  static constexpr std::size_t output_max = 64 * 1024;

  struct Output {
    std::vector<Attempt> attempts;  // to be sent
    std::vector<Record> records;    // to be replicated
  };

  // `of`: where the records are applied.
  Attempts(const Sagas& of, Term own_term, Random random)
      : sagas_(of), own_term_(own_term), random_(random) {}

  // To be called for each saga when the leader begins. For many of them, let other work go on in between.
  void take_up(const SagaId& saga, std::uint64_t now_ms);
  // To be called after each record.
  void applied(const Record& record, std::uint64_t now_ms);
  [[nodiscard]] bool has(const SagaId& saga) const { return running_.contains(saga); }
  // The saga is to turn back, if it still may.
  void give_up(const SagaId& saga, std::string why) { turn_back(saga, std::move(why)); }
  // What waits for its next attempt begins now. False: nothing of the saga waits for that.
  bool retry(const SagaId& saga, std::uint64_t now_ms);
  // Each attempt has to be answered at last, if only because its time is up. Returns when it was begun; none: nobody has waited
  // for this answer any more.
  std::optional<std::uint64_t> answered(const Attempt& attempt, Answer answer, std::uint64_t now_ms);
  // What is due is done, by the leader's clock.
  void pass(std::uint64_t now_ms);
  // When pass() has something to do next; none: not before something else happens.
  [[nodiscard]] std::optional<std::uint64_t> next_ms() const;
  [[nodiscard]] Output take_output() { return std::exchange(output_, {}); }
  [[nodiscard]] bool has_output() const { return !output_.attempts.empty() || !output_.records.empty(); }
  // What is awaited. What is not wanted any more, because the saga has turned back or was paused, need not leave if it has not:
  // then "not yet" is the answer.
  struct AtWork {
    Attempt attempt;
    bool is_wanted = true;
  };
  [[nodiscard]] std::vector<AtWork> at_work(const SagaId& saga) const;

  // How far what may be done now is.
  struct Progress {
    Task task;
    std::uint32_t attempts = 0;  // of this leader
    std::uint32_t errors = 0;
    std::string last_error;
    std::optional<std::uint64_t> next_ms;  // none: it is at work, or done
    std::uint64_t begun_ms = 0;            // then: when that attempt began
  };
  [[nodiscard]] std::vector<Progress> progress_of(const SagaId& saga) const;
  static constexpr std::uint32_t several_errors = 3;
  static constexpr std::size_t named_max = 1'000;
  // How many have failed at their last attempt. Looks at all that run.
  struct Failing {
    std::size_t steps = 0;
    std::size_t compensations = 0;
    std::vector<SagaId> again;  // the oldest sagas with a step that has failed several times in a row
  };
  [[nodiscard]] Failing failing() const;

 private:
  enum class Phase : std::uint8_t { planned, at_work, proposed };
  struct Trial {
    Phase phase = Phase::planned;
    std::uint64_t due_ms = 0;  // later: when it was begun
    std::uint32_t nth = 0;
    std::uint32_t pauses = 0;  // since it began
    std::uint32_t errors = 0;  // since a participant was heard of last
    std::uint32_t refusals = 0;
    bool was_done = false;  // as in its attempt
    std::string last_error;
  };
  struct Running {
    std::map<Task, Trial> trials;
    // A task may be wanted again while an answer to an earlier attempt is on its way. So its numbers are not used again.
    std::map<Task, std::uint32_t> last_nth;
    bool is_turning_back = false;  // proposed
    std::uint64_t deadline_ms = 0;
  };
  using Due = std::pair<std::uint64_t, SagaId>;

  void plan(const SagaId& saga, Trial& trial, std::uint64_t due_ms);
  void pause(const Saga& saga, const Attempt& attempt, Trial& trial, std::uint64_t now_ms);
  void failed(const Saga& saga, const Attempt& attempt, Trial& trial, const std::string& why,
              std::uint64_t now_ms);
  void turn_back(const SagaId& saga, std::string why);
  void begin(const SagaId& id, const Saga& saga, const Task& task, Trial& trial);

  const Sagas& sagas_;
  const Term own_term_;
  Random random_;
  std::map<SagaId, Running> running_;
  std::set<Due> due_;        // when to look at the planned trials of which saga
  std::set<Due> deadlines_;  // of those that may still turn back
  Output output_;
};

}  // namespace vow::sagas
