// Contract tests for actions, shared by all databases. A test selects its database with
// INSTANTIATE_TEST_SUITE_P(OnX, ActionsContract, Values(&make_x)), and likewise for HookContract and
// StepsContract.
#pragma once

#include "tests/sdk/tcc/ledger.h"

namespace vow::sdk {

class HookContract : public ActionsContract {
 protected:
  ActionDefinition hook() {
    const auto tracing = [this](const char* prefix) {
      return [this, prefix](void*, const branch_info&, std::string& payload) {
        trace_ += prefix + payload + ' ';
      };
    };
    return {.name = "take",
            .kind = record::kind::hooks,
            .on_try = tracing("prepare:"),
            .on_confirm = tracing("commit:"),
            .on_cancel = tracing("rollback:")};
  }
  std::string trace_;
};

class StepsContract : public ActionsContract {
 protected:
  [[nodiscard]] StepRequest step_request(bool may_refuse = true) const {
    preparation id = branch();
    id.branch = "-0_2";
    return {.id = id, .name = "take", .input = "[7]", .may_refuse = may_refuse, .compensable = true};
  }
  // Returns a step that debits `amount` and whose compensation refunds it.
  ActionDefinition step(int amount) {
    ActionDefinition result = debit_action(amount);
    result.kind = record::kind::step;
    result.on_try = [this, amount](void* handle, const branch_info& info, std::string& output) {
      if (is_sold_out_) throw refused("sold out");
      ledger_->add(handle, -amount);
      output = "{\"taken\": " + info.input + "}";
    };
    result.on_confirm = {};
    result.on_cancel = [this, amount](void* handle, const branch_info& info, std::string& output) {
      ledger_->add(handle, amount);
      compensation_args_ = info.input + output;
      ++cancelled_;
    };
    return result;
  }

  std::atomic<bool> is_sold_out_ = false;
  std::string compensation_args_;
};

}  // namespace vow::sdk
