// A child process with its own log file. It is killed when this object is destroyed or the thread that
// started it exits (PR_SET_PDEATHSIG), so start it from a long-lived thread.
#pragma once

#include <map>
#include <string>
#include <vector>

#include <sys/types.h>

namespace vow::demo {

class Process {
 public:
  struct Command {
    std::vector<std::string> args;  // args[0] is the path of the binary
    std::map<std::string, std::string> environment;
    std::string log;
  };
  explicit Process(Command command) : command_(std::move(command)) {}
  ~Process() { kill(); }
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  void start();
  // Sends SIGKILL and waits for the process to exit.
  void kill();
  // Sends SIGTERM and waits for the process to exit.
  void stop();
  void signal(int number) const;
  [[nodiscard]] bool has_logged(const std::string& text) const;
  [[nodiscard]] bool is_running();
  [[nodiscard]] const std::string& log() const { return command_.log; }

 private:
  void wait_for_exit();

  const Command command_;
  pid_t pid_ = 0;  // 0 if not running
};

struct CommandResult {
  int exit_code = 0;
  std::string output;
};
// Runs a command to completion and captures its standard output and standard error.
[[nodiscard]] CommandResult run(const std::vector<std::string>& args);

}  // namespace vow::demo
