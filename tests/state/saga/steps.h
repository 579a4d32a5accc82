// Builds steps from a short notation: "hotel, car (after hotel), pay*, mail".
#pragma once

#include <algorithm>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

#include "coordinator/state/saga/definition.h"

namespace vow::sagas {

inline std::size_t place_of(const std::vector<Step>& steps, const std::string& name) {
  const auto at =
      std::find_if(steps.begin(), steps.end(), [&](const Step& each) { return each.name == name; });
  if (at == steps.end()) throw std::invalid_argument("unknown step " + name);
  return static_cast<std::size_t>(at - steps.begin());
}

// `*` marks the pivot, and `-` a step without effect. A step depends on the previous one by default.
inline std::vector<Step> steps_of(const std::string& text) {
  std::vector<Step> steps;
  std::istringstream all(text);
  for (std::string part; std::getline(all, part, ',');) {
    std::istringstream words(part);
    Step step;
    words >> step.name;
    const char mark = step.name.back();
    if (mark == '*' || mark == '-') step.name.pop_back();
    step.is_pivot = mark == '*';
    step.call = "trip/" + step.name;
    if (mark == '-') step.compensate = "";
    std::string word;
    if (!(words >> word)) {
      if (!steps.empty()) step.after = {steps.size() - 1};
    } else {  // "(after a b)" or "(after none)"
      while (words >> word) {
        if (word.back() == ')') word.pop_back();
        if (word != "none") step.after.push_back(place_of(steps, word));
      }
    }
    steps.push_back(std::move(step));
  }
  return steps;
}

// Returns whether `other` depends on `first` transitively.
inline bool is_before(const std::vector<Step>& steps, std::size_t one, std::size_t other) {
  const auto& after = steps[other].after;
  return std::any_of(after.begin(), after.end(),
                     [&](std::size_t place) { return place == one || is_before(steps, one, place); });
}

}  // namespace vow::sagas
