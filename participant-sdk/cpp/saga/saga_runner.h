// Runs the functions of the sagas that this process defines, when the coordinator sends run_saga commands.
//
// A run belongs to the session that received its command, and ends with that session. It never retries a
// request, because the coordinator resends the command for as long as the saga needs a run.
#pragma once

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <stop_token>
#include <string>
#include <tuple>
#include <vector>

#include "participant-sdk/cpp/session/clusters.h"
#include "participant-sdk/cpp/support/thread_pool.h"

namespace vow::sdk {

// Thread-safe.
class SagaRunner {
 public:
  SagaRunner(Runtime& runtime, Clusters& clusters) : runtime_(runtime), clusters_(clusters) {}

  // Registers and announces the function. Throws misuse if the name is invalid or already defined.
  void define(const std::string& name, saga_function function);
  // Withdraws the name, ends each of its runs at the current or next step, and waits for the function to
  // return.
  void undefine(const std::string& name);
  // Removes the run_saga commands from `commands`, and queues those that are not running yet. Returns whether
  // there was such a command. Must be called on the thread of `session`.
  bool accept(CoordinatorSession& session, std::vector<wire::Command>& commands);
  // Ends each run at its current or next step, and waits for the functions to return.
  void finish();

 private:
  // Clusters may use the same session number, but never the same saga id.
  using RunKey = std::tuple<std::int64_t, std::string, std::int64_t>;  // session, saga and nonce
  struct Defined {
    saga_function function;
    std::stop_source stop;
    std::size_t running = 0;  // guarded by mutex_
  };
  using Functions = std::map<std::string, std::shared_ptr<Defined>>;

  void execute(CoordinatorSession& session, Defined& defined, const RunKey& key, const wire::RunTask& task);
  // Returns true if runs wait for a thread.
  [[nodiscard]] bool has_backlog();

  Runtime& runtime_;
  Clusters& clusters_;
  std::condition_variable returned_;  // notified when a function has no more runs
  std::mutex mutex_;                  // guards the two members below
  Functions functions_;
  std::set<RunKey> active_;  // queued or running
  ThreadPool pool_{runtime_.options().saga_workers};
};

}  // namespace vow::sdk
