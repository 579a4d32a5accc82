#include "tests/explore/search.h"

#include <algorithm>
#include <chrono>

#include "tests/explore/invariants.h"
#include "tests/explore/model.h"
#include "tests/explore/registered/search.h"
#include "tests/explore/visited_set.h"

namespace vow::explore {
namespace {

class Search {
 public:
  Search(const Scope& scope, const SearchOptions& options) : model_(scope), options_(options) {
    result_.scope = scope.name;
  }

  SearchResult run() {
    const auto start_time = std::chrono::steady_clock::now();
    try {
      const World first = model_.initial_state();
      add(first, 0, {});
      frontier_.swap(next_);
      while (!frontier_.empty() && edges_.size() < options_.max_states) next_depth();
      result_.complete = frontier_.empty();
    } catch (const InvariantViolation& violation) {
      result_.counterexample = Counterexample{violation.what(), trace()};
    }
    result_.states = edges_.size();
    result_.leader_states = model_.leader_state_count();
    result_.verdicts = model_.verdicts();
    result_.seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - start_time).count();
    return std::move(result_);
  }

 private:
  struct Edge {
    std::uint32_t from = 0;
    Step step;
  };

  void add(const World& world, std::uint32_t from, Step step) {
    if (!visited_.insert(world.bytes())) return;
    edges_.push_back({from, step});
    next_.push_back(world);
  }

  // Expands the frontier by one step.
  void next_depth() {
    const auto first = static_cast<std::uint32_t>(edges_.size() - frontier_.size());
    for (std::size_t i = 0; i < frontier_.size(); ++i) {
      const World& world = frontier_[i];
      current_ = first + static_cast<std::uint32_t>(i);
      last_ = std::nullopt;
      for (const bool fail_over : {false, true}) {
        liveness_phase_ = fail_over ? 2 : 1;
        model_.check_liveness(world, fail_over);
        ++result_.liveness_runs;
      }
      liveness_phase_ = 0;
      model_.enabled_steps(world, steps_);
      for (const Step& step : steps_) {
        last_ = step;
        const World after = model_.apply_step(world, step);
        ++result_.steps;
        if (after.bytes() == world.bytes()) continue;
        ++result_.steps_of_kind[static_cast<std::size_t>(step.kind)];
        add(after, current_, step);
      }
    }
    ++result_.depth;
    frontier_ = std::move(next_);
    next_.clear();
    if (options_.progress) options_.progress(edges_.size(), result_.depth);
  }

  // Returns the descriptions of the steps that lead to state current_, followed by last_.
  [[nodiscard]] std::vector<std::string> trace() {
    std::vector<Step> steps;
    if (last_) steps.push_back(*last_);
    for (std::uint32_t index = current_; index != 0; index = edges_[index].from)
      steps.push_back(edges_[index].step);
    std::reverse(steps.begin(), steps.end());
    std::vector<std::string> lines;
    World world = model_.initial_state();
    for (const Step& step : steps) {
      std::string& line = lines.emplace_back();
      try {
        world = model_.apply_step(world, step, &line);
      } catch (const InvariantViolation&) {
        break;
      }
    }
    if (liveness_phase_ == 1) lines.emplace_back("faults stop");
    if (liveness_phase_ == 2) lines.emplace_back("the next leader is elected and faults stop");
    return lines;
  }

  Model model_;
  const SearchOptions options_;
  SearchResult result_;
  VisitedSet visited_;
  std::vector<World> frontier_;
  std::vector<World> next_;
  std::vector<Edge> edges_;
  std::vector<Step> steps_;
  // The position of the search, for reporting a violation.
  std::uint32_t current_ = 0;
  std::optional<Step> last_;
  int liveness_phase_ = 0;
};

}  // namespace

SearchResult explore(const Scope& scope, const SearchOptions& options) {
  return Search(scope, options).run();
}

std::vector<Exploration> explorations(bool is_registered, bool is_quick) {
  std::vector<Exploration> list;
  if (is_registered) {
    for (const auto& bounds : is_quick ? registered_model::quick_bounds() : registered_model::full_bounds())
      list.emplace_back([bounds] { return registered_model::explore(bounds); });
  } else {
    for (const Scope& scope : is_quick ? quick_scopes() : full_scopes())
      list.emplace_back([scope] { return explore(scope, {}); });
  }
  return list;
}

}  // namespace vow::explore
