#include "cli/databases/perf_probe.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <functional>
#include <numeric>
#include <thread>

#include <Poco/Net/ServerSocket.h>
#include <Poco/Net/StreamSocket.h>
#include <fcntl.h>
#include <sys/timex.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/rpc/channel.h"
#include "common/rpc/client.h"

namespace vow::cli {
namespace {

using Clock = std::chrono::steady_clock;
constexpr std::size_t block_bytes = 4096;
constexpr std::size_t file_blocks = 2048;

// Times `operation` repeatedly for `duration`.
Latency repeat(std::chrono::milliseconds duration, const std::function<void()>& operation) {
  std::vector<double> microseconds;
  const auto end = Clock::now() + duration;
  do {
    const auto start = Clock::now();
    operation();
    microseconds.push_back(std::chrono::duration<double, std::micro>(Clock::now() - start).count());
  } while (Clock::now() < end);
  return summarize_latency(std::move(microseconds));
}

class ScratchFile {
 public:
  explicit ScratchFile(const std::string& directory) {
    std::string path = directory + "/vow-check-XXXXXX";
    fd_ = ::mkostemp(path.data(), O_CLOEXEC);
    if (fd_ >= 0) ::unlink(path.c_str());
  }
  ~ScratchFile() {
    if (fd_ >= 0) ::close(fd_);
  }
  ScratchFile(const ScratchFile&) = delete;
  ScratchFile& operator=(const ScratchFile&) = delete;
  [[nodiscard]] int fd() const { return fd_; }

 private:
  int fd_ = -1;
};

// Echoes data until the peer closes the connection.
void echo(Poco::Net::StreamSocket socket) {
  std::array<char, 64> message{};
  try {
    socket.setNoDelay(true);
    while (true) {
      const int received = socket.receiveBytes(message.data(), message.size());
      if (received <= 0) return;
      socket.sendBytes(message.data(), received);
    }
  } catch (const Poco::Exception&) {
    return;  // the measuring thread reports the error
  }
}

std::string error_text() { return std::strerror(errno); }

}  // namespace

Latency summarize_latency(std::vector<double> microseconds) {
  std::sort(microseconds.begin(), microseconds.end());
  const double sum = std::accumulate(microseconds.begin(), microseconds.end(), 0.0);
  const std::size_t count = microseconds.size();
  return {count, microseconds[count / 2], microseconds[std::min(count - 1, count * 99 / 100)],
          static_cast<double>(count) / sum * 1e6};
}

Result<Latency, std::string> measure_sync(const std::string& directory, std::chrono::milliseconds duration) {
  const ScratchFile file(directory);
  if (file.fd() < 0) return Failure{error_text()};

  const std::vector<char> block(block_bytes, 'v');
  // The blocks are written before the measurement, as in a log that is overwritten in place.
  for (std::size_t i = 0; i < file_blocks; ++i) {
    if (::pwrite(file.fd(), block.data(), block_bytes, static_cast<off_t>(i * block_bytes)) < 0) {
      return Failure{error_text()};
    }
  }
  if (::fsync(file.fd()) != 0) return Failure{error_text()};

  std::size_t next_block = 0;
  std::string failure;
  const Latency latency = repeat(duration, [&] {
    const auto offset = static_cast<off_t>(next_block * block_bytes);
    next_block = (next_block + 1) % file_blocks;
    const bool written =
        ::pwrite(file.fd(), block.data(), block_bytes, offset) == static_cast<ssize_t>(block_bytes);
    if (!written || ::fdatasync(file.fd()) != 0) failure = error_text();
  });
  if (!failure.empty()) return Failure{failure};
  return latency;
}

Result<Latency, std::string> measure_loopback(std::chrono::milliseconds duration) {
  try {
    Poco::Net::ServerSocket listener(Poco::Net::SocketAddress("127.0.0.1", 0));
    Poco::Net::StreamSocket client_socket(listener.address());
    std::jthread echo_thread(echo, listener.acceptConnection());
    client_socket.setNoDelay(true);

    std::array<char, 64> message{};
    const Latency latency = repeat(duration, [&] {
      client_socket.sendBytes(message.data(), message.size());
      const auto size = static_cast<int>(message.size());
      int received = 0;
      while (received < size) received += client_socket.receiveBytes(message.data(), size - received);
    });
    client_socket.close();
    return latency;
  } catch (const Poco::Exception& error) {
    return Failure{error.displayText()};
  }
}

Result<Latency, std::string> measure_node(const Endpoint& endpoint, const rpc::Credentials& credentials,
                                          std::chrono::milliseconds duration) {
  net::EventLoop loop;
  rpc::Channel channel(loop, credentials.channel_to(endpoint));
  rpc::Client client(channel);

  std::optional<std::string> failure;
  const auto ping = [&] {
    const auto response = client.ping({}, std::chrono::milliseconds(2'000));
    if (!response) failure = response.error().message();
  };

  ping();  // connects
  if (failure) return Failure{*failure};
  const Latency latency = repeat(duration, ping);
  if (failure) return Failure{*failure};
  return latency;
}

Machine inspect_machine(const std::string& directory) {
  Machine machine;
  machine.cores = std::thread::hardware_concurrency();
  std::ifstream("/sys/devices/system/clocksource/clocksource0/current_clocksource") >> machine.clock_source;

  timex clock{};
  const int state = ::adjtimex(&clock);
  machine.clock_is_synchronized = state >= 0 && state != TIME_ERROR;

  constexpr long tmpfs_magic = 0x01021994;
  struct statfs disk{};
  machine.disk_is_memory = ::statfs(directory.c_str(), &disk) == 0 && disk.f_type == tmpfs_magic;
  return machine;
}

}  // namespace vow::cli
