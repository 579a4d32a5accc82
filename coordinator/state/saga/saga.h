// One saga, as every replica holds it. Only applied records change it. PURE.
//
//                       all steps are done, and it is complete
//   running ────────────────────────────────────▶ done
//      │ turn_back()
//      ▼                  nothing is left to undo
//   compensating ───────────────────────────────▶ compensated
//
// An operator may end it in both states: then it is `forced`, and steps that were at work may still take effect.
//
// A step in it:
//
//                done()               undone()
//   waiting ──────────────▶ done ──────────────▶ undone
//      │                     ▲                     ▲
//      │ turn_back() while   │ done()              │
//      └─ it may be at work ─┴▶ doubtful ──────────┘
//
// What holds:
//   - No record says that a step has begun. A step may have begun as soon as all steps before it are done. So a saga that
//     turns back undoes these steps too.
//   - A step is undone only after all steps behind it that may have had an effect.
//   - A step that has refused has no effect.
//   - Once the pivot may have begun, only its own refusal turns the saga back: it may have happened.
//   - In a saga that turns back, a step that still waits has had no effect.
//
// A program may add the steps as it goes (Definition::owner). The saga is complete with its pivot, or when the program says so.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/common/types/xid.h"
#include "coordinator/state/saga/definition.h"

namespace vow::sagas {

enum class State : std::uint8_t { running, compensating, done, compensated, forced };
[[nodiscard]] const char* name(State of);

enum class StepState : std::uint8_t { waiting, done, doubtful, undone };

// Why a saga turned back.
struct Reason {
  std::optional<std::size_t> refused;  // the step that refused, and so has no effect; none: something else
  std::string text;

  bool operator==(const Reason&) const = default;
};

// What an operator has done to a saga, and why.
struct Act {
  enum class Kind : std::uint8_t {
    pause = 1,  // nothing new is attempted until it is resumed; its deadline stays
    resume = 2,
    turn_back = 3,  // if that is still possible
    skip = 4,       // a step counts as done, with this output; or as undone, if the saga has turned back
    force = 5,      // the saga is over as it is
  };
  Kind kind = Kind::pause;
  std::size_t step = 0;  // skip
  std::string output{};  // likewise
  bool undoes = false;   // likewise: it counts as undone
  std::string who{};
  std::string why{};
  std::uint64_t at_ms = 0;

  bool operator==(const Act&) const = default;
};
[[nodiscard]] const char* name(Act::Kind of);

// Something that can be attempted: a step, or its compensation.
struct Task {
  std::size_t step = 0;
  bool compensates = false;

  auto operator<=>(const Task&) const = default;
};

class Saga {
 public:
  // A transaction that is the step, or undoes it. It is committed; the step is done, or undone, once all of its databases have
  // confirmed that.
  struct Transaction {
    txn::Xid xid;
    bool undoes = false;
    bool operator==(const Transaction&) const = default;
  };
  struct Standing {
    StepState state = StepState::waiting;
    std::string output;
    bool by_hand = false;  // an operator has done it, so whoever undoes it may have no record of it
    std::optional<Transaction> transaction{};
    bool operator==(const Standing&) const = default;
  };

  // check() has found no mistake in it.
  Saga(Definition definition, std::uint64_t begun_ms);

  // Each returns false if it changes nothing, because the record is a repetition or came too late.
  bool done(std::size_t step, std::string output);
  bool undone(std::size_t step);
  // The transaction that does the task is being decided. False: it must not be committed, since another one has been, or the
  // task is not wanted any more.
  bool decided(const Task& task, const txn::Xid& by, std::string output);
  // Behind all that are there. The step waits for the last of them.
  bool add(Step step);
  // Nothing will be added any more.
  bool complete();
  // If it has turned back already, a refusal still says that the step has no effect.
  bool turn_back(Reason why);

  bool act(Act by_operator);

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool has_ended() const { return state_ != State::running && state_ != State::compensating; }
  [[nodiscard]] bool is_paused() const { return is_paused_; }
  // Its program may still add steps.
  [[nodiscard]] bool is_open() const { return is_open_ && state_ == State::running; }
  // Those that had an effect, the latest last. Only the last `acts_max` are kept.
  [[nodiscard]] const std::vector<Act>& acts() const { return acts_; }
  static constexpr std::size_t acts_max = 50;
  // What may be attempted now, and may have been by earlier leaders; by steps.
  [[nodiscard]] std::vector<Task> tasks() const;
  // Whether turn_back() would have an effect, for a reason other than a refusal.
  [[nodiscard]] bool may_turn_back() const;

  [[nodiscard]] const Definition& definition() const { return definition_; }
  // Of the texts in it.
  [[nodiscard]] std::size_t bytes() const;
  [[nodiscard]] std::uint64_t begun_ms() const { return begun_ms_; }
  [[nodiscard]] std::uint64_t deadline_ms() const { return begun_ms_ + definition_.timeout_ms; }
  // The time has been set back, since a wrong clock had given it.
  void time_was_set(std::uint64_t now_ms) { begun_ms_ = std::min(begun_ms_, now_ms); }
  [[nodiscard]] StepState state_of(std::size_t step) const { return steps_[step].state; }
  // The transaction that has done it; none: it was none, or its databases have all confirmed.
  [[nodiscard]] std::optional<txn::Xid> transaction_of(const Task& task) const;
  // What the step has returned; empty if nobody knows.
  [[nodiscard]] const std::string& output_of(std::size_t step) const { return steps_[step].output; }
  [[nodiscard]] const std::optional<Reason>& reason() const { return reason_; }
  [[nodiscard]] const std::vector<Standing>& steps() const { return steps_; }

  // Makes it as it was written down elsewhere. False: that is not possible.
  [[nodiscard]] bool restore(State state, std::vector<Standing> steps, std::optional<Reason> reason,
                             std::vector<Act> acts, bool is_paused, bool is_open);
  bool operator==(const Saga&) const = default;
  // Whether the saga turns back if this step refuses. Behind the pivot a refusal is an error like others.
  [[nodiscard]] bool may_refuse(std::size_t step) const;

 private:
  [[nodiscard]] bool may_have_begun(std::size_t step) const;
  [[nodiscard]] bool may_be_at_work(std::size_t step) const;
  [[nodiscard]] bool may_have_effect(std::size_t step) const {
    return steps_[step].state == StepState::done || steps_[step].state == StepState::doubtful;
  }
  void end_if_complete();
  [[nodiscard]] bool take_effect(const Act& by_operator);

  Definition definition_;
  std::optional<std::size_t> pivot_;
  std::uint64_t begun_ms_;
  State state_ = State::running;
  std::vector<Standing> steps_;
  std::optional<Reason> reason_;  // once it has turned back
  std::vector<Act> acts_;
  bool is_paused_ = false;
  bool is_open_ = false;
};

}  // namespace vow::sagas
