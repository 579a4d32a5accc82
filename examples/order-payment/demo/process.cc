#include "examples/order-payment/demo/process.h"

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <stdexcept>

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace vow::demo {
namespace {

[[noreturn]] void exec_or_exit(const std::vector<std::string>& args) {
  std::vector<char*> arguments;
  for (const std::string& word : args) arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);
  ::execv(arguments.front(), arguments.data());
  std::fprintf(stderr, "%s: %s\n", arguments.front(), std::strerror(errno));
  ::_exit(127);
}

void redirect_output(int file) {
  ::dup2(file, 1);
  ::dup2(file, 2);
  ::closefrom(3);  // An inherited socket would stay open after the demo has closed it.
}

}  // namespace

void Process::start() {
  kill();

  const pid_t owner = ::getpid();
  const pid_t pid = ::fork();
  if (pid < 0) throw std::runtime_error("fork failed");
  if (pid > 0) {
    pid_ = pid;
    return;
  }

  // The child. If the parent exited before prctl(), no signal will arrive.
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != owner) ::_exit(1);
  ::setpgid(0, 0);  // Ctrl-C must reach only the demo, which then stops its children
  redirect_output(::open(command_.log.c_str(), O_CREAT | O_WRONLY | O_APPEND, 0644));
  for (const auto& [name, value] : command_.environment) ::setenv(name.c_str(), value.c_str(), 1);
  exec_or_exit(command_.args);
}

void Process::kill() {
  if (pid_ == 0) return;
  ::kill(pid_, SIGKILL);
  wait_for_exit();
}

void Process::stop() {
  if (pid_ == 0) return;
  ::kill(pid_, SIGTERM);
  wait_for_exit();
}

void Process::signal(int number) const {
  if (pid_ != 0) ::kill(pid_, number);
}

bool Process::has_logged(const std::string& text) const {
  std::ifstream lines(command_.log);
  for (std::string line; std::getline(lines, line);) {
    if (line.find(text) != std::string::npos) return true;
  }
  return false;
}

void Process::wait_for_exit() {
  while (::waitpid(pid_, nullptr, 0) == -1 && errno == EINTR) {
  }
  pid_ = 0;
}

bool Process::is_running() {
  if (pid_ != 0 && ::waitpid(pid_, nullptr, WNOHANG) == pid_) pid_ = 0;
  return pid_ != 0;
}

CommandResult run(const std::vector<std::string>& args) {
  std::array<int, 2> fds{};
  if (::pipe2(fds.data(), O_CLOEXEC) != 0) throw std::runtime_error("cannot create a pipe");

  const pid_t pid = ::fork();
  if (pid < 0) throw std::runtime_error("fork failed");
  if (pid == 0) {
    redirect_output(fds[1]);
    exec_or_exit(args);
  }

  ::close(fds[1]);
  CommandResult result;
  std::array<char, 4096> buffer{};
  while (true) {
    const ssize_t size = ::read(fds[0], buffer.data(), buffer.size());
    if (size <= 0) break;
    result.output.append(buffer.data(), static_cast<std::size_t>(size));
  }
  ::close(fds[0]);

  int status = 0;
  ::waitpid(pid, &status, 0);
  result.exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  return result;
}

}  // namespace vow::demo
