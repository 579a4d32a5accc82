#include "coordinator/cli/commands/lock_run.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <condition_variable>
#include <csignal>
#include <cstring>
#include <thread>

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "coordinator/cli/errors/error.h"

namespace vow::cli {
namespace {

CommandFailed cannot_run(const std::string& program, int why) {
  return CommandFailed({"cannot run " + program, "", std::strerror(why), "", "VOW-4005"},
                       static_cast<Exit>(why == ENOENT ? 127 : 126));
}

// A child process that kills the command if this process dies or stalls.
class Watchdog {
 public:
  struct Order {
    pid_t group = 0;
    std::chrono::steady_clock::time_point kill_at;
  };

  Watchdog() {
    if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends_.data()) != 0 || (id_ = ::fork()) < 0)
      throw cannot_run("a command", errno);
    if (id_ == 0) watch();
    ::setpgid(id_, id_);
  }
  ~Watchdog() {
    ::kill(id_, SIGKILL);
    ::waitpid(id_, nullptr, 0);
    for (const int end : ends_) ::close(end);
  }
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

  // Replaces the previous deadline.
  void give(const Order& order) { ::send(ends_[1], &order, sizeof order, MSG_NOSIGNAL | MSG_DONTWAIT); }

 private:
  [[noreturn]] void watch() {
    ::prctl(PR_SET_NAME, "lock-watchdog");  // so that `killall vow` does not match it
    sigset_t all;
    sigfillset(&all);
    ::sigprocmask(SIG_BLOCK, &all, nullptr);
    ::close(ends_[1]);
    Order order;
    pollfd next{ends_[0], POLLIN, 0};
    while (::read(ends_[0], &order, sizeof order) > 0) {
      const auto left =
          std::chrono::ceil<std::chrono::milliseconds>(order.kill_at - std::chrono::steady_clock::now());
      if (::poll(&next, 1, std::max(0, static_cast<int>(left.count()))) == 0) break;
    }
    if (order.group != 0) ::kill(-order.group, SIGKILL);
    ::_exit(0);
  }

  std::array<int, 2> ends_{};
  pid_t id_ = 0;
};

// The command's process group. Only one instance exists at a time.
class ProcessGroup {
 public:
  // Forks a child that waits for begin(), so that the watchdog learns its PID first.
  ProcessGroup(std::vector<std::string>& command, const Environment& environment) {
    std::vector<std::string> variables;
    for (const auto& [name, value] : environment) variables.push_back(name + "=" + value);
    std::signal(SIGCHLD, SIG_DFL);  // ignoring SIGCHLD would discard the exit status
    const std::vector<char*> arguments = pointers_to(command);
    const std::vector<char*> settings = pointers_to(variables);
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0 || (id = ::fork()) < 0)
      throw cannot_run(command.front(), errno);
    if (id == 0) {
      ::close(ends[0]);
      if (char go = 0; ::read(ends[1], &go, 1) == 1)
        ::execvpe(arguments[0], arguments.data(), settings.data());
      const int why = errno;
      ::send(ends[1], &why, sizeof why, MSG_NOSIGNAL);
      ::_exit(127);
    }
    ::close(ends[1]);
    to_child_ = ends[0];
    ::setpgid(id, id);
    handle_signals(send);
  }
  ~ProcessGroup() {
    handle_signals(SIG_DFL);
    send(SIGKILL);
    ::waitpid(id, nullptr, 0);
    ::close(to_child_);
  }
  ProcessGroup(const ProcessGroup&) = delete;
  ProcessGroup& operator=(const ProcessGroup&) = delete;

  void begin(const std::string& program) const {
    ::send(to_child_, "", 1, MSG_NOSIGNAL);
    if (int why = 0; ::read(to_child_, &why, sizeof why) > 0) throw cannot_run(program, why);
  }
  // Signals the group. SIGCONT follows because a command that reads from the terminal is stopped and would
  // not handle the signal.
  static void send(int signal) {
    ::kill(-id, signal);
    ::kill(-id, SIGCONT);
  }
  // Waits for the command to exit. Leaves it a zombie so that its PID is not reused yet.
  static int exit_status() {
    siginfo_t end{};
    while (::waitid(P_PID, static_cast<id_t>(id.load()), &end, WEXITED | WNOWAIT) < 0 && errno == EINTR) {
    }
    return end.si_code == CLD_EXITED ? end.si_status : 128 + end.si_status;
  }
  static inline std::atomic<pid_t> id{0};

 private:
  // Installs `handler`. Ignored signals stay ignored, as nohup requires.
  static void handle_signals(void (*handler)(int)) {
    for (const int each : {SIGINT, SIGTERM, SIGHUP})
      if (std::signal(each, handler) == SIG_IGN) std::signal(each, SIG_IGN);
  }
  static std::vector<char*> pointers_to(std::vector<std::string>& texts) {
    std::vector<char*> all(texts.size() + 1);
    std::ranges::transform(texts, all.begin(), [](std::string& each) { return each.data(); });
    return all;
  }

  int to_child_ = -1;
};

}  // namespace

std::optional<int> run_while_held(const lock& held, std::vector<std::string> command, Environment environment,
                                  std::chrono::milliseconds grace) {
  environment["VOW_LOCK"] = held.name();
  environment["VOW_LOCK_TOKEN"] = std::to_string(held.token());
  Watchdog watchdog;
  const ProcessGroup group(command, environment);
  const auto extend = [&] {
    const auto now = std::chrono::steady_clock::now();
    watchdog.give({ProcessGroup::id, now + held.time_left() + grace});
  };
  extend();
  if (!held.is_held()) return std::nullopt;
  group.begin(command.front());

  std::mutex mutex;
  std::condition_variable_any changed;
  std::optional<int> status;  // guarded by the mutex
  const std::jthread waiter([&] {
    const int ended = ProcessGroup::exit_status();
    const std::lock_guard guard(mutex);
    status = ended;
    changed.notify_all();
  });
  std::unique_lock guard(mutex);
  const auto has_ended = [&] { return status.has_value(); };
  while (!changed.wait_for(guard, held.lost(), grace / 2, has_ended) && held.is_held()) extend();
  if (held.is_held()) return status;
  ProcessGroup::send(SIGTERM);
  std::this_thread::sleep_for(grace);  // even if the command has exited, its children may still be cleaning up
  ProcessGroup::send(SIGKILL);
  return std::nullopt;
}

}  // namespace vow::cli
