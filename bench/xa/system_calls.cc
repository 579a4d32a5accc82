#include "bench/xa/system_calls.h"

#include <atomic>
#include <csignal>
#include <filesystem>
#include <string>

#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/processes.h"

namespace vow::bench {
namespace {

enum class TracerState : std::uint8_t { starting, tracing, forbidden };

// Shared between the tracer and the traced process.
struct Trace {
  std::atomic<TracerState> state{TracerState::starting};
  std::atomic<std::uint64_t> calls{0};
};

// Returns false if no thread can be traced. The kernel attaches the threads that start later.
bool attach_to_threads(pid_t process) {
  bool is_attached = false;
  for (const auto& task : std::filesystem::directory_iterator("/proc/" + std::to_string(process) + "/task")) {
    const pid_t thread = std::stoi(task.path().filename());
    if (::ptrace(PTRACE_SEIZE, thread, 0L, long{PTRACE_O_TRACESYSGOOD | PTRACE_O_TRACECLONE}) != 0) continue;

    ::ptrace(PTRACE_INTERRUPT, thread, 0L, 0L);
    is_attached = true;
  }
  return is_attached;
}

bool is_entering_counted_call(pid_t thread) {
  __ptrace_syscall_info call{};
  ::ptrace(PTRACE_GET_SYSCALL_INFO, thread, sizeof call, &call);
  return call.op == PTRACE_SYSCALL_INFO_ENTRY && call.entry.nr != SYS_getpeername;
}

void run_tracer(pid_t process, Trace& trace) {
  trace.state = attach_to_threads(process) ? TracerState::tracing : TracerState::forbidden;

  int status = 0;
  for (pid_t thread = 0; (thread = ::waitpid(-1, &status, __WALL)) > 0;) {
    if (!WIFSTOPPED(status)) continue;

    const bool is_call = WSTOPSIG(status) == (SIGTRAP | 0x80);
    if (is_call && is_entering_counted_call(thread)) ++trace.calls;

    const bool is_event = status >> 16 != 0;
    const long signal = is_call || is_event ? 0 : WSTOPSIG(status);
    ::ptrace(PTRACE_SYSCALL, thread, 0L, signal);
  }
}

}  // namespace

std::optional<std::uint64_t> count_system_calls(const std::function<void()>& work) {
  // Under Yama, a child may trace its parent only with this permission.
  const pid_t self = ::getpid();
  ::prctl(PR_SET_PTRACER, self);

  auto& trace = make_process_shared<Trace>();
  const pid_t tracer = fork_process([&] { run_tracer(self, trace); });
  wait_until("the tracer has started", [&] { return trace.state != TracerState::starting; });

  const std::uint64_t before = trace.calls;
  work();
  const std::uint64_t calls = trace.calls - before;

  // The tracer's exit detaches and resumes the threads.
  ::kill(tracer, SIGKILL);
  ::waitpid(tracer, nullptr, 0);
  return trace.state == TracerState::tracing ? std::optional(calls) : std::nullopt;
}

}  // namespace vow::bench
