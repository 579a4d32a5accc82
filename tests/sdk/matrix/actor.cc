// An initiator or participant process for the crash matrix. It pauses at the given points so that the test
// can kill it or another process.
//
//   actor initiator|participant ENDPOINTS DATABASE MODE ADDRESS SCHEMA DIR RESOURCE SOCKET NUMBER POINTS
//
// It prints "ready" at startup. At each point it prints "at POINT" and waits for a line on stdin. The
// initiator finally prints "committed", "rolled back", "unknown" or "failed".
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <mutex>
#include <set>
#include <sstream>

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "participant-sdk/cpp/support/test_hooks.h"
#include "tests/sdk/matrix/effect_writer.h"

namespace vow::sdk {
namespace {

std::mutex output_mutex;

void print_line(const std::string& line) {
  const std::lock_guard lock(output_mutex);
  std::cout << line << std::endl;
}

std::set<std::string> split_commas(const std::string& text) {
  std::set<std::string> args;
  std::stringstream stream(text);
  for (std::string arg; std::getline(stream, arg, ',');) args.insert(arg);
  return args;
}

// A probe that pauses once at each of the given points.
class PausingProbe final : public Probe {
 public:
  explicit PausingProbe(std::set<std::string> points) : points_(std::move(points)) {}
  void begin(ProbeTarget&) override {}
  void end() override {}
  void reached(step current, Edge edge, const std::string&) override {
    const std::string point = (edge == Edge::before ? "before " : "after ") + std::string(name(current));
    const std::lock_guard lock(mutex_);
    if (points_.erase(point) == 0) return;
    print_line("at " + point);
    std::string input;
    std::getline(std::cin, input);
  }
  void check_alive() override {}
  [[nodiscard]] std::chrono::nanoseconds offset() const override { return {}; }
  [[nodiscard]] std::chrono::milliseconds adjust_age(std::chrono::milliseconds age) const override {
    return age;
  }
  [[nodiscard]] std::unique_ptr<Interceptor> intercept(rpc::Caller&) override { return nullptr; }

 private:
  std::mutex mutex_;
  std::set<std::string> points_;
};

sockaddr_un unix_address(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::strncpy(address.sun_path, path.c_str(), sizeof(address.sun_path) - 1);
  return address;
}

// Sends one request and returns the response, or an empty string if there was none.
std::string send_request(const std::string& path, const std::string& request) {
  const int fd = ::socket(AF_UNIX, SOCK_STREAM, 0);
  const sockaddr_un address = unix_address(path);
  std::string response;
  if (::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0 &&
      ::send(fd, request.data(), request.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(request.size())) {
    char buffer[4'096];
    const ssize_t size = ::recv(fd, buffer, sizeof(buffer), 0);
    if (size > 0) response.assign(buffer, static_cast<std::size_t>(size));
  }
  ::close(fd);
  return response;
}

int initiate(client& app, EffectWriter& writer, const std::string& participant, int number) {
  run_options options;
  options.timeout = std::chrono::seconds(3);
  // A retry proves a rollback, and ends the case.
  options.retry.max_attempts = 2;
  struct Retried : std::exception {};
  int attempts = 0;
  options.outcome_timeout = std::chrono::seconds(20);
  options.completion_timeout = std::chrono::seconds(1);
  try {
    app.run("effect", options, [&](tx& txn) {
      if (++attempts > 1) throw Retried();
      writer.write(txn, number);
      call remote_call = txn.call();
      const std::string response =
          send_request(participant, remote_call.headers().at(std::string(context_header)));
      if (response.empty()) throw std::runtime_error("the participant did not respond");
      remote_call.complete({{std::string(branches_header), response}});
    });
    print_line("committed");
  } catch (const outcome_unknown&) {
    print_line("unknown");
  } catch (const rolled_back&) {
    print_line("rolled back");
  } catch (const Retried&) {
    print_line("rolled back");
  } catch (const std::exception& e) {
    std::fprintf(stderr, "%d: %s\n", number, e.what());
    print_line("failed");
  }
  std::string ignored;
  while (std::getline(std::cin, ignored)) {
  }
  return 0;
}

int participate(client& app, EffectWriter& writer, const std::string& path, int number) {
  const int listen_fd = ::socket(AF_UNIX, SOCK_STREAM, 0);
  const sockaddr_un address = unix_address(path);
  ::unlink(path.c_str());
  if (::bind(listen_fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0 ||
      ::listen(listen_fd, 4) != 0)
    return 1;
  print_line("ready");
  while (true) {
    const int fd = ::accept(listen_fd, nullptr, nullptr);
    char buffer[4'096];
    const ssize_t size = ::recv(fd, buffer, sizeof(buffer), 0);
    if (size > 0) {
      try {
        const std::string context(buffer, static_cast<std::size_t>(size));
        const reply response = app.serve("effect", {{std::string(context_header), context}},
                                         [&](tx& txn) { writer.write(txn, number); });
        const std::string& branches = response.headers.at(std::string(branches_header));
        (void)::send(fd, branches.data(), branches.size(), MSG_NOSIGNAL);
      } catch (const std::exception& e) {
        std::fprintf(stderr, "%d: %s\n", number, e.what());
      }
    }
    ::close(fd);
  }
}

}  // namespace
}  // namespace vow::sdk

int main(int argc, char** argv) {
  using namespace vow::sdk;
  if (argc != 12) return 2;
  vow::client_options options;
  std::stringstream addresses(argv[2]);
  for (std::string endpoint; std::getline(addresses, endpoint, ',');) options.endpoints.push_back(endpoint);
  options.process = std::string(argv[1]) + ' ' + argv[10];
  options.coordinator_timeout = std::chrono::minutes(2);  // The nodes may be slow to start or to fail over.
  options.call_timeout = std::chrono::milliseconds(500);
  options.recovery_interval = std::chrono::milliseconds(200);
  options.recovery_age = std::chrono::milliseconds(400);
  if (std::getenv("VOW_ACTOR_LOG") != nullptr) {
    options.log = [&](vow::log_level, std::string_view message) {
      std::fprintf(stderr, "%s %s: %s\n", argv[1], argv[10], std::string(message).c_str());
    };
  }
  options.probe = [&](const std::string&) { return std::make_shared<PausingProbe>(split_commas(argv[11])); };
  try {
    vow::client app(options);
    const auto writer = open_writer(app, {argv[3], argv[4], argv[5], argv[6], argv[7], argv[8]});
    const int number = std::stoi(argv[10]);
    if (std::string(argv[1]) == "participant") return participate(app, *writer, argv[9], number);
    print_line("ready");
    if (number == 0) {  // replaces a killed process and only runs recovery
      std::string ignored;
      while (std::getline(std::cin, ignored)) {
      }
      return 0;
    }
    return initiate(app, *writer, argv[9], number);
  } catch (const std::exception& e) {
    std::fprintf(stderr, "%s: %s\n", argv[1], e.what());
    return 1;
  }
}
