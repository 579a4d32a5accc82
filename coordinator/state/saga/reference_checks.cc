// Checks the references of a definition before the saga starts, by evaluating them on its input.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "coordinator/state/saga/http_call.h"
#include "coordinator/state/saga/references.h"

namespace vow::sagas {
namespace {

class ReferenceChecker {
 public:
  // `added_bytes` is the size of a step that is not part of the definition yet.
  ReferenceChecker(const Definition& definition, bool is_input_known, std::size_t added_bytes = 0)
      : definition_(definition),
        is_input_known_(is_input_known),
        values_(scan_limit_for(definition.bytes() + added_bytes)) {}

  // `is_earlier` says, for each step of the definition, whether it has finished when `step` starts.
  void check_step(const Step& step, std::vector<bool> is_earlier) {
    location_ = "step " + vow::quoted(step.name);
    step_ = &step;
    is_earlier_ = std::move(is_earlier);

    is_conditional_ = false;
    if (step.when) check_condition(*step.when, Place::value);
    is_conditional_ = step.when.has_value();
    if (step.reject_when) check_condition(*step.reject_when, Place::response);

    check_call(step, /*is_compensation=*/false);
    if (is_http_call(step.call_of(true))) check_call(step, /*is_compensation=*/true);
  }

  void check_result_and_on_end() {
    step_ = nullptr;
    is_conditional_ = false;
    location_ = "\"result\"";
    is_earlier_.assign(definition_.steps.size(), true);
    begin(Place::value);
    is_value_needed_ = false;
    if (!definition_.result.empty()) report(substitute(definition_.result, lookup_));

    if (!definition_.on_end) return;
    location_ = "\"on_end\"";
    begin(Place::on_end);
    check_placeholders(*definition_.on_end, /*is_compensation=*/false);
  }

  std::vector<std::string> take_errors() { return std::move(errors_); }

 private:
  enum class Place : std::uint8_t { value, call, compensation, response, on_end };

  void begin(Place place) {
    place_ = place;
    remaining_bytes_ = max_referenced_bytes;
    has_unknown_value_ = false;
    is_value_needed_ = true;
  }

  void check_call(const Step& step, bool is_compensation) {
    const Place step_place = step.kind == StepKind::call ? Place::call : Place::value;
    begin(is_compensation ? Place::compensation : step_place);
    check_placeholders(step, is_compensation);

    const std::string& value = is_compensation ? step.http_options(true).body : step.input;
    if (value.empty()) return;
    is_value_needed_ = step.kind == StepKind::sleep;
    const auto resolved =
        definition_.is_code ? Result<std::string, std::string>(value) : substitute(value, lookup_);
    report(resolved);
    if (resolved && step.kind == StepKind::sleep && !has_unknown_value_)
      report(parse_sleep_ms(*resolved, step.is_until));
  }

  void check_placeholders(const Step& step, bool is_compensation) {
    if (!is_http_call(step.call_of(is_compensation))) return;
    report(expand_url(step.call_of(is_compensation), lookup_));
    for (const Header& header : step.http_options(is_compensation).headers) {
      if (!is_literal_parameter(header.value, definition_.is_code && place_ != Place::on_end))
        report(expand_header(header.value, lookup_));
    }
  }

  void check_condition(const Condition& condition, Place place) {
    begin(place);
    const auto reference = parse(condition.reference);
    report(reference);
    if (reference && reference->root == Reference::Root::input && is_input_known_)
      report(values_.evaluate(condition, *reference, input()));
  }

  // Returns a value of the saga's input, or a stand-in for a value that is not known yet.
  Result<std::string, std::string> look_up(std::string_view text) {
    const auto reference = parse(text);
    if (!reference) return Failure{reference.error()};

    // The condition of a step may test whether the value exists.
    if (reference->root != Reference::Root::input || is_conditional_ || !is_input_known_) {
      has_unknown_value_ = true;
      return std::string("1");
    }

    const auto value = values_.find(input(), *reference);
    if (!value) return Failure{value.error()};
    if (value->view().size() > remaining_bytes_)
      return Failure{fmt::format("the referenced values exceed {} bytes", max_referenced_bytes)};
    remaining_bytes_ -= value->view().size();

    if (!is_value_needed_) return std::string("1");
    if (!values_.charge(value->view().size())) return Failure{values_.budget_error()};
    return std::string(value->view());
  }

  Result<Reference, std::string> parse(std::string_view text) {
    segments_ += static_cast<std::size_t>(std::ranges::count(text, '.'));
    if (segments_ > max_reference_segments) {
      return Failure{
          fmt::format("the references have more than {} path segments in total", max_reference_segments)};
    }

    auto reference = parse_reference(text);
    if (!reference) return reference;
    if (const std::string error = scope_error(*reference); !error.empty())
      return Failure{vow::quoted(text) + " " + error};
    return reference;
  }

  [[nodiscard]] std::string scope_error(const Reference& reference) const {
    using Root = Reference::Root;
    const bool is_own_output =
        reference.root == Root::output ||
        (reference.root == Root::steps && step_ != nullptr && reference.step == step_->name);
    if (place_ == Place::response) return is_own_output ? "" : "must start with $.output in \"reject_when\"";

    // Apart from the input, each root exists only in some places.
    if (reference.root == Root::input) return {};
    if (place_ == Place::on_end)
      return reference.root == Root::step_key ? "" : "is not available here: use $.input or $.step.key";
    if (reference.root == Root::step_key || reference.root == Root::saga_id)
      return place_ == Place::value ? "is available only in calls and compensations" : "";
    if (reference.root == Root::reason)
      return place_ == Place::compensation ? "" : "is available only in compensations";

    // A step's own output exists only after the step.
    if (is_own_output && place_ != Place::compensation)
      return "is the step's own output, which only \"reject_when\" and its compensation can use";
    if (is_own_output && step_->kind == StepKind::call && step_->in_doubt != InDoubt::repeat) {
      return "is the step's own output, which a step in doubt lacks: set \"in_doubt\": \"repeat\", or use "
             "$.step.key";
    }
    if (is_own_output) return {};

    // Only a dependency has certainly finished when the step starts.
    const auto source = std::ranges::find(definition_.steps, reference.step, &Step::name);
    if (source == definition_.steps.end()) return "refers to an unknown step";
    if (is_earlier_[static_cast<std::size_t>(source - definition_.steps.begin())]) return {};
    return fmt::format("refers to step {}, which is not a dependency", vow::quoted(reference.step));
  }

  // The input is opened before anything is charged, and the budget is a multiple of its size.
  json::Text input() { return *values_.open(definition_.input, true); }

  template <class T>
  void report(const Result<T, std::string>& result) {
    if (result || errors_.size() >= max_errors) return;
    errors_.push_back(location_ + ": " + result.error());
  }

  const Definition& definition_;
  const bool is_input_known_;
  const Lookup lookup_ = [this](std::string_view text) { return look_up(text); };
  ValueIndex values_;
  std::size_t segments_ = 0;
  std::vector<std::string> errors_;
  // The part of the definition that is being checked.
  std::string location_;
  const Step* step_ = nullptr;
  std::vector<bool> is_earlier_;
  bool is_conditional_ = false;
  Place place_ = Place::value;
  std::size_t remaining_bytes_ = 0;
  bool has_unknown_value_ = false;
  bool is_value_needed_ = true;  // otherwise it only has to exist, and is not copied
};

}  // namespace

std::vector<std::string> check_references(const Definition& definition, bool is_input_known) {
  ReferenceChecker checker(definition, is_input_known);
  for (std::size_t i = 0; i < definition.steps.size(); ++i)
    checker.check_step(definition.steps[i], ancestors(definition.steps, i));
  checker.check_result_and_on_end();
  return checker.take_errors();
}

std::vector<std::string> check_references(const Definition& definition, const Step& step,
                                          std::size_t position) {
  std::vector<bool> is_earlier(position, true);
  is_earlier.resize(definition.steps.size(), false);
  ReferenceChecker checker(definition, /*is_input_known=*/true, step.bytes());
  checker.check_step(step, std::move(is_earlier));
  return checker.take_errors();
}

}  // namespace vow::sagas
