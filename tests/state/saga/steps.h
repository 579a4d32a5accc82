// Builds steps from a short notation: "hotel, car (after hotel), pay*, mail".
#pragma once

#include <algorithm>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

#include "coordinator/state/saga/definition.h"

namespace vow::sagas {

inline std::size_t step_index(const std::vector<Step>& steps, const std::string& name) {
  const auto it =
      std::find_if(steps.begin(), steps.end(), [&](const Step& entry) { return entry.name == name; });
  if (it == steps.end()) throw std::invalid_argument("unknown step " + name);
  return static_cast<std::size_t>(it - steps.begin());
}

// `*` marks the pivot, and `-` a step without effect. A step depends on the previous one by default.
inline std::vector<Step> parse_steps(const std::string& text) {
  std::vector<Step> steps;
  std::istringstream input(text);
  for (std::string part; std::getline(input, part, ',');) {
    std::istringstream words(part);
    Step step;
    words >> step.name;
    const char suffix = step.name.back();
    if (suffix == '*' || suffix == '-') step.name.pop_back();
    step.pivot = suffix == '*';
    step.call = "trip/" + step.name;
    if (suffix == '-') step.compensation = "";
    std::string word;
    if (!(words >> word)) {
      if (!steps.empty()) step.dependencies = {steps.size() - 1};
    } else {  // "(after a b)" or "(after none)"
      while (words >> word) {
        if (word.back() == ')') word.pop_back();
        if (word != "none") step.dependencies.push_back(step_index(steps, word));
      }
    }
    steps.push_back(std::move(step));
  }
  return steps;
}

// Returns whether `other` depends on `first` transitively.
inline bool is_before(const std::vector<Step>& steps, std::size_t first, std::size_t other) {
  const auto& after = steps[other].dependencies;
  return std::any_of(after.begin(), after.end(),
                     [&](std::size_t index) { return index == first || is_before(steps, first, index); });
}

}  // namespace vow::sagas
