// Crash matrix: whichever process is killed at whichever step, both databases agree, no branch stays
// prepared, and each effect is applied at most once.
//
// A transaction writes an effect to the initiator's database and calls a participant, which writes one to its
// own. At a chosen step, the test kills the initiator, the participant, the coordinator's leader or the
// database server. Some cases add a second kill at another step. The test then restarts the victims and
// checks the databases.
//
// VOW_MATRIX=all runs every combination of step, victim and mode, and many pairs of kills. VOW_MATRIX_CASE
// selects cases by a substring of their description. VOW_ACTOR_LOG enables the actors' logs.
#include <cstdlib>
#include <string>
#include <tuple>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>

#include "tests/sdk/matrix/actor.h"
#include "tests/sdk/matrix/stage.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

enum class Victim : std::uint8_t { initiator, participant, leader, database };
constexpr const char* victim_names[] = {"the initiator", "the participant", "the leader", "the database"};

const std::vector<std::string> modes{"xa", "tcc", "hooks"};

struct Point {
  Side side;
  std::string step;  // for example "before prepare"
};

struct Kill {
  Point at;
  Victim victim;
};

struct Case {
  std::string mode;
  std::vector<Kill> kills;
};

std::string describe(const Case& of) {
  std::string text = of.mode;
  for (const Kill& kill : of.kills) {
    text += std::string(", ") + (kill.at.side == Side::initiator ? "initiator " : "participant ") +
            kill.at.step + ": kill " + victim_names[static_cast<int>(kill.victim)];
  }
  return text;
}

std::vector<Point> all_points() {
  std::vector<Point> all;
  for (const char* step : {"enlist", "prepare", "vote", "commit", "decide", "finish", "acknowledge"}) {
    for (const char* edge : {"before ", "after "}) {
      all.push_back({Side::initiator, std::string(edge) + step});
      const bool asks_to_commit = std::string(step) == "commit" || std::string(step) == "decide";
      if (!asks_to_commit) all.push_back({Side::participant, std::string(edge) + step});
    }
  }
  return all;
}

std::vector<Case> all_cases(bool has_server, bool everything) {
  const std::vector<Point> points = all_points();
  const std::size_t victims = has_server ? 4 : 3;
  std::vector<Case> all;
  const auto kill = [&](std::size_t point, std::size_t victim) {
    return Kill{points[point % points.size()], static_cast<Victim>(victim % victims)};
  };
  for (std::size_t p = 0; p < points.size(); ++p) {
    for (std::size_t v = 0; v < victims; ++v) {
      for (std::size_t m = 0; m < modes.size(); ++m) {
        const bool is_chosen = (p + v) % 3 == 0 && (p / 3 + v) % 3 == m;
        if (everything || is_chosen) all.push_back({modes[m], {kill(p, v)}});
      }
    }
    // Add cases with a second kill at a later step.
    for (std::size_t further = 1; further < points.size(); ++further) {
      const bool is_chosen = p % 2 == 0 && further == 1 + p % 5;
      if (!is_chosen && !(everything && further % 5 == p % 5)) continue;
      all.push_back(
          {modes[(p + further) % 3], {kill(p, p + further), kill(p + further, p + 2 * further + 1)}});
    }
  }
  return all;
}

class Matrix : public ::testing::TestWithParam<std::tuple<std::string, std::string>> {
 protected:
  using Words = std::vector<std::string>;

  std::unique_ptr<Actor> start(Side side, const Case& of, int number) {
    const PlaceOptions how = stage_->place(side, of.mode);
    std::string points;
    for (const Kill& kill : of.kills) {
      if (kill.at.side == side) points += (points.empty() ? "" : ",") + kill.at.step;
    }
    const bool serves = side == Side::participant && number != 0;
    auto actor = std::make_unique<Actor>(Words{VOW_ACTOR, serves ? "participant" : "initiator",
                                               stage_->coordinators(), how.database, how.mode, how.address,
                                               how.schema, how.directory, how.resource, stage_->socket(),
                                               std::to_string(number), number == 0 ? "" : points});
    if (!hears(*actor, "ready")) throw std::runtime_error("the actor did not start");
    return actor;
  }
  static bool hears(Actor& actor, const std::string& wanted) {
    const auto until = Clock::now() + 30s;
    while (Clock::now() < until) {
      if (const auto line = actor.heard()) return *line == wanted;
      pollfd voice{actor.voice(), POLLIN, 0};
      ::poll(&voice, 1, 1'000);
    }
    return false;
  }

  void kill(Victim victim) {
    switch (victim) {
      case Victim::initiator:
        return initiator_->kill();
      case Victim::participant:
        return participant_->kill();
      case Victim::leader:
        return stage_->kill_leader();
      case Victim::database:
        return stage_->kill_database();
    }
  }
  // Performs the kills planned for the point that `actor` has reached, then resumes the actor.
  void at_point(Actor& who, Side side, const std::string& step, const Case& of) {
    for (const Kill& each : of.kills) {
      if (each.at.side != side || each.at.step != step) continue;
      kill(each.victim);
      ++kills_;
    }
    if (who.is_alive()) who.go_on();
  }
  // Runs the case and returns the outcome printed by the initiator, or an empty string if it was killed.
  std::string play(const Case& of) {
    const auto until = Clock::now() + 60s;
    while (Clock::now() < until) {
      for (const Side side : {Side::initiator, Side::participant}) {
        Actor& who = side == Side::initiator ? *initiator_ : *participant_;
        while (const auto line = who.heard()) {
          if (!line->starts_with("at ")) return *line;
          at_point(who, side, line->substr(3), of);
        }
      }
      if (!initiator_->is_alive()) return {};
      pollfd voices[] = {{initiator_->voice(), POLLIN, 0}, {participant_->voice(), POLLIN, 0}};
      ::poll(voices, participant_->is_alive() ? 2 : 1, 100);
    }
    ADD_FAILURE() << "the initiator timed out";
    return {};
  }
  // Restarts stopped servers and replaces killed actors.
  void mend(const Case& of) {
    stage_->heal();
    if (!initiator_->is_alive()) initiator_ = start(Side::initiator, of, 0);
    if (!participant_->is_alive()) participant_ = start(Side::participant, of, 0);
  }
  bool comes_to_rest(const Case& of) {
    const auto until = Clock::now() + 30s;
    while (Clock::now() < until) {
      // Phase two may still reach pause points.
      for (Actor* who : {initiator_.get(), participant_.get()}) {
        while (const auto line = who->heard()) {
          const Side side = who == initiator_.get() ? Side::initiator : Side::participant;
          if (line->starts_with("at ")) at_point(*who, side, line->substr(3), of);
        }
      }
      mend(of);
      if (stage_->leftovers() == 0 && stage_->unfinished() == 0) return true;
      ::poll(nullptr, 0, 20);
    }
    return false;
  }

  // Runs and verifies one case. Returns false if nothing was killed, which happens when a slow transaction
  // times out before it reaches the kill point.
  bool run(const Case& of) {
    SCOPED_TRACE(describe(of));
    const int number = ++number_;
    kills_ = 0;
    participant_ = start(Side::participant, of, number);
    initiator_ = start(Side::initiator, of, number);
    const std::string said = play(of);
    mend(of);
    EXPECT_TRUE(comes_to_rest(of)) << stage_->leftovers() << " leftovers, " << stage_->unfinished()
                                   << " unfinished";
    const int here = stage_->effects(Side::initiator, number);
    const int there = stage_->effects(Side::participant, number);
    EXPECT_EQ(here, there) << said;
    EXPECT_LE(here, 1);
    if (said == "committed") {
      EXPECT_EQ(here, 1);
    }
    if (said == "rolled back") {
      EXPECT_EQ(here, 0);
    }
    if (of.kills.size() == 1) {
      EXPECT_LE(kills_, 1);
    }
    committed_ += here;
    initiator_.reset();
    participant_.reset();
    return kills_ > 0;
  }

  static inline int number_ = 0;
  const std::string database_ = std::get<0>(GetParam());
  const std::string mode_ = std::get<1>(GetParam());
  const std::unique_ptr<Stage> stage_ = Stage::make(database_);
  std::unique_ptr<Actor> initiator_;
  std::unique_ptr<Actor> participant_;
  int kills_ = 0;
  int committed_ = 0;
};

TEST_P(Matrix, StaysAtomicUnderCrashes) {
  const bool everything = std::getenv("VOW_MATRIX") != nullptr;
  std::vector<Case> cases = all_cases(database_ != "sqlite", everything);
  std::erase_if(cases, [&](const Case& each) { return each.mode != mode_; });
  const char* const only = std::getenv("VOW_MATRIX_CASE");  // substring of the description
  for (const Case& each : cases) {
    if (only != nullptr && describe(each).find(only) == std::string::npos) continue;
    const auto began = Clock::now();
    bool has_come = false;
    for (int plays = 0; plays < 5 && !has_come; ++plays) has_come = run(each);
    EXPECT_TRUE(has_come) << "the kill point was not reached: " << describe(each);
    std::printf("%4lld ms  %s\n", static_cast<long long>((Clock::now() - began) / 1ms),
                describe(each).c_str());
    std::fflush(stdout);
    if (HasFatalFailure()) break;
  }
  if (only != nullptr) return;
  EXPECT_GT(committed_, 0) << "no case committed";
  EXPECT_LT(committed_, static_cast<int>(cases.size())) << "every case committed";
}

INSTANTIATE_TEST_SUITE_P(Databases, Matrix,
                         ::testing::Combine(::testing::Values("postgres", "mysql", "sqlite"),
                                            ::testing::ValuesIn(modes)),
                         [](const auto& of) { return std::get<0>(of.param) + "_" + std::get<1>(of.param); });

}  // namespace
}  // namespace vow::sdk
