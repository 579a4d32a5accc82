#include "tests/sim/runner.h"

#include <cerrno>
#include <csignal>
#include <cstring>
#include <map>
#include <string>

#include <fmt/format.h>
#include <poll.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/bytes.h"
#include "common/base/check.h"

namespace vow::sim {
namespace {

std::string pack(const RunResult& result) {
  ByteWriter out;
  out.u64(result.seed);
  out.u8(result.failed ? 1 : 0);
  out.bytes(result.check);
  out.bytes(result.details);
  out.u64(result.trace_hash);
  out.bytes({reinterpret_cast<const char*>(&result.counters), sizeof result.counters});
  out.bytes({reinterpret_cast<const char*>(result.rare.data()), sizeof result.rare});
  return out.take();
}

bool unpack(std::string_view bytes, RunResult& result) {
  ByteReader in(bytes);
  result.seed = in.u64();
  result.failed = in.u8() != 0;
  result.check = in.bytes();
  result.details = in.bytes();
  result.trace_hash = in.u64();
  const std::string_view counters = in.bytes();
  const std::string_view rare = in.bytes();
  if (!in.at_end() || counters.size() != sizeof result.counters || rare.size() != sizeof result.rare)
    return false;
  std::memcpy(&result.counters, counters.data(), counters.size());
  std::memcpy(result.rare.data(), rare.data(), rare.size());
  return true;
}

void set_kill_timer(int clock, std::chrono::milliseconds limit) {
  const itimerval timer{{}, {limit.count() / 1000, limit.count() % 1000 * 1000}};
  setitimer(clock, &timer, nullptr);
}

[[noreturn]] void run_in_child(const Job& job, const RunnerOptions& options, int out) {
  set_kill_timer(ITIMER_PROF, options.seed_limit);
  set_kill_timer(ITIMER_REAL, options.wall_clock_limit);
  const std::string packed = pack(run_seed(job.seed, job.restrictions));
  for (std::size_t done = 0; done < packed.size();) {
    const ssize_t n = write(out, packed.data() + done, packed.size() - done);
    if (n < 0 && errno != EINTR) _exit(3);
    if (n > 0) done += static_cast<std::size_t>(n);
  }
  _exit(0);
}

class Runner {
 public:
  Runner(const std::vector<Job>& jobs, const RunnerOptions& options) : jobs_(jobs), options_(options) {}
  ~Runner() {
    for (const auto& [pipe, child] : children_) {
      kill(child.pid, SIGKILL);
      waitpid(child.pid, nullptr, 0);
      close(pipe);
    }
  }
  Runner(const Runner&) = delete;
  Runner& operator=(const Runner&) = delete;

  void run(const std::function<bool(const RunResult&, const Restrictions&)>& on_result) {
    while (true) {
      while (children_.size() < options_.processes && next_ < jobs_.size()) launch(jobs_[next_++]);
      if (children_.empty()) return;
      for (const int pipe : ready()) {
        Child& child = children_.at(pipe);
        if (read_some(pipe, child)) continue;
        const RunResult result = collect_result(pipe, child);
        const Restrictions restrictions = child.job->restrictions;
        children_.erase(pipe);
        if (!on_result(result, restrictions)) return;
      }
    }
  }

 private:
  struct Child {
    pid_t pid;
    const Job* job;
    std::string output;
  };

  void launch(const Job& job) {
    int ends[2];
    VOW_CHECK(pipe(ends) == 0, "cannot create a pipe: {}", std::strerror(errno));
    const pid_t pid = fork();
    VOW_CHECK(pid >= 0, "cannot fork: {}", std::strerror(errno));
    if (pid == 0) {
      close(ends[0]);
      run_in_child(job, options_, ends[1]);
    }
    close(ends[1]);
    children_[ends[0]] = {pid, &job, {}};
  }

  // Waits for pipes that are readable or closed, and returns them.
  std::vector<int> ready() {
    std::vector<pollfd> polled;
    for (const auto& [pipe, child] : children_) polled.push_back({pipe, POLLIN, 0});
    poll(polled.data(), polled.size(), -1);
    std::vector<int> pipes;
    for (const pollfd& entry : polled) {
      if (entry.revents != 0) pipes.push_back(entry.fd);
    }
    return pipes;
  }

  // Returns false at end of file.
  static bool read_some(int pipe, Child& child) {
    char buffer[4096];
    const ssize_t n = read(pipe, buffer, sizeof buffer);
    if (n < 0) return errno == EINTR;
    child.output.append(buffer, static_cast<std::size_t>(n));
    return n > 0;
  }

  RunResult collect_result(int pipe, const Child& child) const {
    int status = 0;
    waitpid(child.pid, &status, 0);
    close(pipe);
    RunResult result;
    if (unpack(child.output, result)) return result;
    const bool timed_out =
        WIFSIGNALED(status) && (WTERMSIG(status) == SIGPROF || WTERMSIG(status) == SIGALRM);
    result = {};
    result.seed = child.job->seed;
    result.failed = true;
    result.check = timed_out ? "a run terminates" : "a run does not crash the simulator";
    result.details =
        timed_out ? fmt::format("timed out after {} ms of CPU time or {} ms of real time",
                                options_.seed_limit.count(), options_.wall_clock_limit.count())
                  : fmt::format("the process exited with {} {}", WIFSIGNALED(status) ? "signal" : "status",
                                WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    return result;
  }

  const std::vector<Job>& jobs_;
  const RunnerOptions options_;
  std::size_t next_ = 0;
  std::map<int, Child> children_;  // keyed by result pipe
};

}  // namespace

void run_jobs(const std::vector<Job>& jobs, const RunnerOptions& options,
              const std::function<bool(const RunResult&, const Restrictions&)>& on_result) {
  Runner(jobs, options).run(on_result);
}

}  // namespace vow::sim
