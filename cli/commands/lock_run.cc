#include "cli/commands/lock_run.h"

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

#include "cli/errors/error.h"
#include "common/errors/codes.h"

namespace vow::cli {
namespace {

CommandFailed cannot_run(const std::string& program, int error_number) {
  // As in a shell, 127 means that the program was not found, and 126 that it cannot be executed.
  return CommandFailed(
      {"cannot run " + program, "", std::strerror(error_number), "", codes::invalid_arguments},
      static_cast<Exit>(error_number == ENOENT ? 127 : 126));
}

// A child process that kills the command if this process dies or stalls.
class Watchdog {
 public:
  struct Deadline {
    pid_t group = 0;
    std::chrono::steady_clock::time_point kill_at;
  };

  Watchdog() {
    if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets_.data()) != 0) {
      throw cannot_run("a command", errno);
    }
    pid_ = ::fork();
    if (pid_ < 0) throw cannot_run("a command", errno);

    if (pid_ == 0) watch();
    ::setpgid(pid_, pid_);
  }
  ~Watchdog() {
    ::kill(pid_, SIGKILL);
    ::waitpid(pid_, nullptr, 0);
    for (const int fd : sockets_) ::close(fd);
  }
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

  // Replaces the previous deadline.
  void arm(const Deadline& deadline) {
    ::send(sockets_[1], &deadline, sizeof deadline, MSG_NOSIGNAL | MSG_DONTWAIT);
  }

 private:
  [[noreturn]] void watch() {
    ::prctl(PR_SET_NAME, "lock-watchdog");  // so that `killall vow` does not match it
    sigset_t signals;
    sigfillset(&signals);
    ::sigprocmask(SIG_BLOCK, &signals, nullptr);
    ::close(sockets_[1]);

    // The loop ends when a deadline passes without a newer one, or when the parent dies and closes its
    // socket.
    Deadline deadline;
    pollfd next{sockets_[0], POLLIN, 0};
    while (::read(sockets_[0], &deadline, sizeof deadline) > 0) {
      const auto remaining =
          std::chrono::ceil<std::chrono::milliseconds>(deadline.kill_at - std::chrono::steady_clock::now());
      if (::poll(&next, 1, std::max(0, static_cast<int>(remaining.count()))) == 0) break;
    }

    if (deadline.group != 0) ::kill(-deadline.group, SIGKILL);
    ::_exit(0);
  }

  std::array<int, 2> sockets_{};
  pid_t pid_ = 0;
};

// The command's process group. Only one instance exists at a time.
class ProcessGroup {
 public:
  // Forks a child that waits for begin(), so that the watchdog learns its PID first.
  ProcessGroup(std::vector<std::string>& command, const Environment& environment) {
    std::vector<std::string> variables;
    for (const auto& [name, value] : environment) variables.emplace_back(name).append("=").append(value);
    std::signal(SIGCHLD, SIG_DFL);  // ignoring SIGCHLD would discard the exit status
    const std::vector<char*> arguments = to_argv(command);
    const std::vector<char*> envp = to_argv(variables);

    std::array<int, 2> sockets{};
    if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets.data()) != 0) {
      throw cannot_run(command.front(), errno);
    }
    id = ::fork();
    if (id < 0) throw cannot_run(command.front(), errno);
    if (id == 0) {
      ::close(sockets[0]);
      run_child(sockets[1], arguments, envp);
    }

    ::close(sockets[1]);
    to_child_ = sockets[0];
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

    // A successful exec closes the child's socket without a message.
    int error_number = 0;
    const ssize_t received = ::read(to_child_, &error_number, sizeof error_number);
    if (received > 0) throw cannot_run(program, error_number);
  }
  // Signals the group. SIGCONT follows because a command that reads from the terminal is stopped and would
  // not handle the signal.
  static void send(int signal) {
    ::kill(-id, signal);
    ::kill(-id, SIGCONT);
  }
  // Waits for the command to exit. Leaves it a zombie so that its PID is not reused yet.
  static int exit_status() {
    siginfo_t info{};
    while (::waitid(P_PID, static_cast<id_t>(id.load()), &info, WEXITED | WNOWAIT) < 0 && errno == EINTR) {
    }
    return info.si_code == CLD_EXITED ? info.si_status : 128 + info.si_status;
  }
  static inline std::atomic<pid_t> id{0};

 private:
  // Executes the command once begin() has sent a byte. Sends errno to the parent if that fails.
  [[noreturn]] static void run_child(int to_parent, const std::vector<char*>& arguments,
                                     const std::vector<char*>& envp) {
    char go = 0;
    if (::read(to_parent, &go, 1) == 1) ::execvpe(arguments[0], arguments.data(), envp.data());

    const int error_number = errno;
    ::send(to_parent, &error_number, sizeof error_number, MSG_NOSIGNAL);
    ::_exit(127);
  }
  // Installs `handler`. Ignored signals stay ignored, as nohup requires.
  static void handle_signals(void (*handler)(int)) {
    for (const int signal_number : {SIGINT, SIGTERM, SIGHUP}) {
      const auto previous = std::signal(signal_number, handler);
      if (previous == SIG_IGN) std::signal(signal_number, SIG_IGN);
    }
  }
  static std::vector<char*> to_argv(std::vector<std::string>& strings) {
    std::vector<char*> pointers(strings.size() + 1);
    std::ranges::transform(strings, pointers.begin(), [](std::string& value) { return value.data(); });
    return pointers;
  }

  int to_child_ = -1;
};

}  // namespace

std::optional<int> run_while_held(const lock& held, std::vector<std::string> command, Environment environment,
                                  std::chrono::milliseconds grace) {
  environment["VOW_LOCK"] = held.name();
  environment["VOW_LOCK_TOKEN"] = std::to_string(held.token());

  // The command begins only after the watchdog has its deadline.
  Watchdog watchdog;
  const ProcessGroup group(command, environment);
  const auto extend = [&] {
    const auto now = std::chrono::steady_clock::now();
    watchdog.arm({ProcessGroup::id, now + held.time_left() + grace});
  };
  extend();
  if (!held.is_held()) return std::nullopt;
  group.begin(command.front());

  std::mutex mutex;
  std::condition_variable_any changed;
  std::optional<int> status;  // guarded by the mutex
  const std::jthread waiter([&] {
    const int exit_code = ProcessGroup::exit_status();
    const std::lock_guard guard(mutex);
    status = exit_code;
    changed.notify_all();
  });

  // Move the watchdog's deadline along with the lease, until the command exits or the lock is lost.
  std::unique_lock guard(mutex);
  const auto has_exited = [&] { return status.has_value(); };
  while (true) {
    const bool exited = changed.wait_for(guard, held.lost(), grace / 2, has_exited);
    if (exited || !held.is_held()) break;
    extend();
  }
  if (held.is_held()) return status;

  // Wait even if the command has exited, because its children may still be cleaning up.
  ProcessGroup::send(SIGTERM);
  std::this_thread::sleep_for(grace);
  ProcessGroup::send(SIGKILL);
  return std::nullopt;
}

}  // namespace vow::cli
