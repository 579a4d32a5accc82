// A participant that stores nothing, so that only the coordinator and the SDK limit the throughput.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "vow/resource.h"

namespace vow::bench {

class NullDatabase : public database {
  struct Branch final : branch {
    prepare_result prepare() override { return prepare_result::prepared; }
    void commit() override {}
    void rollback() override {}
  };
  std::unique_ptr<branch> begin(const begin_request&) override { return std::make_unique<Branch>(); }
  void commit_prepared(const preparation&) override {}
  void rollback_prepared(const preparation&) override {}
  std::vector<prepared_branch> list_prepared() override { return {}; }
  bool try_run_exclusive(const std::function<void()>& task) override {
    task();
    return true;
  }
};

}  // namespace vow::bench
