// A client for etcd's lock service. It uses gRPC, because the JSON gateway would put etcd at a disadvantage.
// Renewals share one stream, as in etcd's own client. The messages are small enough to encode manually.
#include <csignal>
#include <deque>
#include <filesystem>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include <Poco/Net/StreamSocket.h>
#include <nghttp2/nghttp2.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "bench/locks/lock_service.h"
#include "bench/options.h"
#include "bench/processes.h"
#include "tests/support/free_ports.h"

namespace vow::bench {
namespace {

// Protocol Buffers encoding.

std::string varint(std::uint64_t value) {
  std::string bytes;
  for (; value >= 0x80; value >>= 7) bytes += static_cast<char>(value | 0x80);
  return bytes + static_cast<char>(value);
}
std::string field(unsigned number, std::int64_t value) {
  return varint(number << 3) + varint(static_cast<std::uint64_t>(value));
}
std::string field(unsigned number, const std::string& text) {
  return varint(number << 3 | 2) + varint(text.size()) + text;
}
// Skips the response header, which is always shorter than 128 bytes.
std::string after_header(const std::string& response) {
  return response.substr(2 + static_cast<std::size_t>(response.at(1)));
}

// A minimal gRPC client. Thread-safe.
class Grpc {
 public:
  using Callback = std::function<void(const std::string& message)>;

  explicit Grpc(std::uint16_t port) : socket_(Poco::Net::SocketAddress("127.0.0.1", port)) {
    socket_.setNoDelay(true);
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_client_new(&session_, callbacks, this);
    nghttp2_session_callbacks_del(callbacks);
    const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 16 << 20};
    nghttp2_submit_settings(session_, 0, &window, 1);
    nghttp2_session_set_local_window_size(session_, 0, 0, 16 << 20);
    reader_ = std::thread([this] { read(); });
  }
  ~Grpc() {
    socket_.shutdown();
    reader_.join();
    nghttp2_session_del(session_);
  }

  // If `shared` is not null, the call uses that long-lived stream, opening it first if the id is 0.
  void call(std::string_view path, const std::string& message, Callback done,
            std::int32_t* shared = nullptr) {
    const std::lock_guard lock(mutex_);
    const std::int32_t id = shared != nullptr && *shared != 0 ? *shared : open_stream(path);
    if (shared != nullptr) *shared = id;
    Stream& stream = streams_[id];
    stream.keep_open = shared != nullptr;
    stream.out += std::string(4, '\0') + static_cast<char>(message.size()) + message;
    stream.waiting.push_back(std::move(done));
    nghttp2_session_resume_data(session_, id);
    if (std::this_thread::get_id() != reader_.get_id()) flush();
  }

 private:
  struct Stream {
    std::string out;
    std::string in;
    std::deque<Callback> waiting;
    bool keep_open = false;
  };

  std::int32_t open_stream(std::string_view path) {
    const auto header = [](std::string_view name, std::string_view value) {
      const auto bytes = [](std::string_view text) {
        return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
      };
      return nghttp2_nv{bytes(name), bytes(value), name.size(), value.size(), 0};
    };
    const nghttp2_nv headers[] = {header(":method", "POST"),
                                  header(":scheme", "http"),
                                  header(":path", path),
                                  header(":authority", "localhost"),
                                  header("content-type", "application/grpc"),
                                  header("te", "trailers")};
    const nghttp2_data_provider body{{}, on_send};
    return nghttp2_submit_request(session_, nullptr, headers, std::size(headers), &body, nullptr);
  }
  static ssize_t on_send(nghttp2_session*, std::int32_t id, std::uint8_t* buffer, std::size_t capacity,
                         std::uint32_t* flags, nghttp2_data_source*, void* self) {
    Stream& stream = static_cast<Grpc*>(self)->streams_.at(id);
    const std::size_t size = stream.out.copy(reinterpret_cast<char*>(buffer), capacity);
    stream.out.erase(0, size);
    if (stream.out.empty() && !stream.keep_open) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return size == 0 ? ssize_t{NGHTTP2_ERR_DEFERRED} : static_cast<ssize_t>(size);
  }
  // Each message has a five-byte prefix, whose last byte is the length of these short messages.
  static int on_data(nghttp2_session*, std::uint8_t, std::int32_t id, const std::uint8_t* data,
                     std::size_t size, void* self) {
    Stream& stream = static_cast<Grpc*>(self)->streams_.at(id);
    stream.in.append(reinterpret_cast<const char*>(data), size);
    while (stream.in.size() >= 5) {
      const std::size_t length = static_cast<unsigned char>(stream.in[4]);
      if (stream.in.size() < 5 + length) break;
      stream.waiting.front()(stream.in.substr(5, length));
      stream.waiting.pop_front();
      stream.in.erase(0, 5 + length);
    }
    return 0;
  }
  static int on_close(nghttp2_session*, std::int32_t id, std::uint32_t, void* self) {
    if (!static_cast<Grpc*>(self)->streams_.extract(id).mapped().waiting.empty())
      fatal("etcd rejected a call; see its log");
    return 0;
  }
  void flush() {
    std::string output;
    const std::uint8_t* data = nullptr;
    for (ssize_t size = 0; (size = nghttp2_session_mem_send(session_, &data)) > 0;)
      output.append(data, data + size);
    if (!output.empty()) ::send(socket_.impl()->sockfd(), output.data(), output.size(), MSG_NOSIGNAL);
  }
  void read() {
    std::uint8_t bytes[1 << 16];
    for (ssize_t size = 0; (size = ::recv(socket_.impl()->sockfd(), bytes, sizeof bytes, 0)) > 0;) {
      const std::lock_guard lock(mutex_);
      if (nghttp2_session_mem_recv(session_, bytes, static_cast<std::size_t>(size)) < 0)
        fatal("cannot parse the response from etcd");
      flush();
    }
  }

  Poco::Net::StreamSocket socket_;
  std::recursive_mutex mutex_;  // guards session_ and streams_; callbacks may call again
  nghttp2_session* session_ = nullptr;
  std::map<std::int32_t, Stream> streams_;
  std::thread reader_;
};

class Etcd final : public LockService {
 public:
  explicit Etcd(const std::string& dir) : dir_(fmt::format("{}/etcd-{}", dir, ::getpid())) {
    std::filesystem::create_directories(dir_);
    const std::uint16_t port = testing::free_port();
    const std::string clients = fmt::format("http://127.0.0.1:{}", port);
    process_ = spawn(
        {"etcd", "--data-dir", dir_ + "/data", "--listen-client-urls", clients, "--advertise-client-urls",
         clients, "--listen-peer-urls", fmt::format("http://127.0.0.1:{}", testing::free_port())},
        dir_ + "/log");
    for (int attempt = 0; !grpc_; ++attempt) {
      try {
        grpc_.emplace(port);
      } catch (const Poco::Exception&) {
        if (attempt == 200)
          fatal("cannot connect to etcd; check that etcd-server is installed, and see " + dir_ + "/log");
        std::this_thread::sleep_for(std::chrono::milliseconds(100));
      }
    }
  }
  ~Etcd() override {
    grpc_.reset();
    ::kill(process_, SIGKILL);
    ::waitpid(process_, nullptr, 0);
    std::filesystem::remove_all(dir_);
  }

  void open_lease(Holder& holder, Done done) override {
    holder.lease = ++leases_;
    grpc_->call("/etcdserverpb.Lease/LeaseGrant", field(1, lease_s) + field(2, holder.lease),
                [done](const std::string&) { done(); });
  }
  void renew(Holder& holder, Done done) override {
    const auto renewed = [done](const std::string& response) {
      if (!response.ends_with(field(3, lease_s))) fatal("etcd did not renew a lease");
      done();
    };
    grpc_->call("/etcdserverpb.Lease/LeaseKeepAlive", field(1, holder.lease), renewed, &renewal_stream_);
  }
  void acquire(Holder& holder, Done done) override {
    grpc_->call("/v3lockpb.Lock/Lock", field(1, holder.name) + field(2, holder.lease),
                [&holder, done](const std::string& response) {
                  holder.key = after_header(response).substr(2);
                  if (!holder.key.starts_with(holder.name)) fatal("etcd granted the wrong lock");
                  done();
                });
  }
  void release(Holder& holder, Done done) override {
    grpc_->call("/v3lockpb.Lock/Unlock", field(1, holder.key), [done](const std::string&) { done(); });
  }

 private:
  const std::string dir_;
  pid_t process_ = 0;
  std::optional<Grpc> grpc_;
  std::int64_t leases_ = 0;
  std::int32_t renewal_stream_ = 0;  // stream id
};

}  // namespace

std::unique_ptr<LockService> start_etcd(const std::string& dir) { return std::make_unique<Etcd>(dir); }

}  // namespace vow::bench
