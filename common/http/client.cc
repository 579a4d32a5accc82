#include "common/http/client.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <thread>
#include <tuple>

#include <curl/curl.h>
#include <fmt/format.h>
#include <pthread.h>
#include <unistd.h>

#include "common/base/check.h"

namespace vow::http {
namespace {

template <auto release>
struct Deleter {
  template <class T>
  void operator()(T* pointer) const {
    release(pointer);
  }
};
using Handle = std::unique_ptr<CURL, Deleter<&curl_easy_cleanup>>;
using Handles = std::unique_ptr<CURLM, Deleter<&curl_multi_cleanup>>;
using Url = std::unique_ptr<CURLU, Deleter<&curl_url_cleanup>>;
using HeaderList = std::unique_ptr<curl_slist, Deleter<&curl_slist_free_all>>;

// Returns the file with the system's certificate authorities, or null. libcurl knows only the path of the
// distribution that has built it, and the release archive also runs on others.
const char* find_system_authorities() {
  static const char* const built_in = curl_version_info(CURLVERSION_NOW)->cainfo;
  for (const char* const path : {built_in, "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                                 "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"}) {
    if (path != nullptr && ::access(path, R_OK) == 0) return path;
  }
  return nullptr;
}

void use_system_authorities(CURL* handle) {
  if (const char* const path = find_system_authorities()) curl_easy_setopt(handle, CURLOPT_CAINFO, path);
}

void use_certificates(CURL* handle, const tls::Pem& pem) {
  for (const auto& [option, contents] :
       {std::pair(CURLOPT_CAINFO_BLOB, &pem.ca), std::pair(CURLOPT_SSLCERT_BLOB, &pem.certificate),
        std::pair(CURLOPT_SSLKEY_BLOB, &pem.key)}) {
    if (contents->empty()) continue;
    curl_blob blob{const_cast<char*>(contents->data()), contents->size(), CURL_BLOB_COPY};
    curl_easy_setopt(handle, option, &blob);
  }

  // The given authorities replace those of the system.
  if (pem.ca.empty()) return;
  curl_easy_setopt(handle, CURLOPT_CAINFO, nullptr);
  curl_easy_setopt(handle, CURLOPT_CAPATH, nullptr);
}

struct Transfer {
  Client::OutgoingRequest request;
  std::string host;
  std::string port;
  std::string error;  // replaces libcurl's message; a transfer that is queued with one is not sent
  std::chrono::steady_clock::time_point start_time;
  Client::Done done;
  Handle handle;
  const Client::Options* options = nullptr;
  std::size_t* buffered_bytes = nullptr;  // of all transfers
  HeaderList headers;
  HeaderList addresses;
  bool was_sent = false;
  std::string response;
  bool is_too_long = false;
  std::size_t header_bytes = 0;   // including trailers and interim responses
  std::size_t encoded_bytes = 0;  // of the body, including chunk sizes and extensions
  char error_buffer[CURL_ERROR_SIZE] = {};
};

constexpr std::size_t max_header_bytes = 64u << 10;
constexpr std::size_t small_response_bytes = 64u << 10;
constexpr int lookup_poll_ms = 5;
constexpr int repost_delay_ms = 10;
constexpr int idle_poll_ms = 1'000;

bool exceeds_limits(const Transfer& transfer) {
  // One chunk for each byte takes six times the size of the body.
  return transfer.header_bytes > max_header_bytes ||
         transfer.encoded_bytes > 8 * transfer.request.max_response_bytes + max_header_bytes;
}

std::size_t receive_header(const char*, std::size_t, std::size_t count, void* user_data) {
  Transfer& transfer = *static_cast<Transfer*>(user_data);
  transfer.header_bytes += count + 100;  // libcurl keeps each line in an allocation of its own
  return exceeds_limits(transfer) ? 0 : count;
}

// Only the debug callback sees the bytes that libcurl skips, and only the progress callback can abort then.
int count_encoded(CURL*, curl_infotype type, char*, std::size_t count, void* user_data) {
  if (type == CURLINFO_DATA_IN) static_cast<Transfer*>(user_data)->encoded_bytes += count;
  return 0;
}
int check_progress(void* user_data, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  const Transfer& transfer = *static_cast<Transfer*>(user_data);
  return exceeds_limits(transfer) || transfer.request.cancellation.stop_requested() ? 1 : 0;
}

std::size_t receive(const char* bytes, std::size_t, std::size_t count, void* user_data) {
  Transfer& transfer = *static_cast<Transfer*>(user_data);
  transfer.is_too_long = transfer.response.size() + count > transfer.request.max_response_bytes;
  if (transfer.is_too_long) return 0;

  const bool is_large = transfer.response.size() + count > small_response_bytes;
  if (is_large && *transfer.buffered_bytes + count > transfer.options->max_buffered_bytes) {
    transfer.error = "there is no memory for another large response";
    return 0;
  }

  *transfer.buffered_bytes += count;
  transfer.response.append(bytes, count);
  return count;
}

void set_response_handling(CURL* handle, Transfer* transfer) {
  curl_easy_setopt(handle, CURLOPT_WRITEFUNCTION, &receive);
  curl_easy_setopt(handle, CURLOPT_WRITEDATA, transfer);
  curl_easy_setopt(handle, CURLOPT_ERRORBUFFER, transfer->error_buffer);

  // HTTP/2 has frames that no callback sees.
  curl_easy_setopt(handle, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  curl_easy_setopt(handle, CURLOPT_HEADERFUNCTION, &receive_header);
  curl_easy_setopt(handle, CURLOPT_HEADERDATA, transfer);

  curl_easy_setopt(handle, CURLOPT_DEBUGFUNCTION, &count_encoded);
  curl_easy_setopt(handle, CURLOPT_DEBUGDATA, transfer);
  curl_easy_setopt(handle, CURLOPT_VERBOSE, 1L);
  curl_easy_setopt(handle, CURLOPT_XFERINFOFUNCTION, &check_progress);
  curl_easy_setopt(handle, CURLOPT_XFERINFODATA, transfer);
  curl_easy_setopt(handle, CURLOPT_NOPROGRESS, 0L);
}

// Runs each time that libcurl is about to send the request.
int check_connection(void* user_data, char*, char*, int, int) {
  Transfer& transfer = *static_cast<Transfer*>(user_data);
  const bool is_resend = std::exchange(transfer.was_sent, true);
  if (is_resend && transfer.request.never_resends) {
    transfer.error = "the connection closed without a response";
    return CURL_PREREQFUNC_ABORT;
  }

  if (!transfer.options->tls) return CURL_PREREQFUNC_OK;

  // A shared authority may also have issued certificates for a member's host to others.
  curl_tlssessioninfo* session = nullptr;
  curl_easy_getinfo(transfer.handle.get(), CURLINFO_TLS_SSL_PTR, &session);
  const bool has_session =
      session != nullptr && session->backend == CURLSSLBACKEND_OPENSSL && session->internals != nullptr;
  if (!has_session) return CURL_PREREQFUNC_ABORT;

  const bool is_node = transfer.options->tls->identify(*static_cast<const SSL*>(session->internals)).is_node;
  return is_node ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT;
}

void append_line(HeaderList& list, const std::string& line) {
  list.reset(curl_slist_append(list.release(), line.c_str()));
}

// In libcurl's syntax, "name;" sends an empty header and "name:" suppresses a default one.
void set_headers(CURL* handle, Transfer& transfer) {
  for (const auto& [name, value] : transfer.request.headers)
    append_line(transfer.headers, value.empty() ? name + ';' : fmt::format("{}: {}", name, value));
  append_line(transfer.headers, "expect:");  // avoids a 1 s delay for large bodies
  if (transfer.request.body.empty()) append_line(transfer.headers, "content-type:");
  curl_easy_setopt(handle, CURLOPT_HTTPHEADER, transfer.headers.get());
}

// Returns the part of `timeout` that remains, which is at least 1, or 0 if there is no timeout.
long remaining_ms(const Transfer& transfer, std::chrono::milliseconds timeout) {
  const auto elapsed = std::chrono::steady_clock::now() - transfer.start_time;
  const long left =
      static_cast<long>(std::chrono::ceil<std::chrono::milliseconds>(timeout - elapsed).count());
  return timeout.count() == 0 ? 0 : std::max(left, 1L);
}

void set_request(CURL* handle, Transfer& transfer) {
  const Client::OutgoingRequest& request = transfer.request;
  set_headers(handle, transfer);
  curl_easy_setopt(handle, CURLOPT_URL, request.url.c_str());
  if (request.method == "GET") return;

  curl_easy_setopt(handle, CURLOPT_POSTFIELDSIZE, static_cast<long>(request.body.size()));
  curl_easy_setopt(handle, CURLOPT_POSTFIELDS, request.body.c_str());
  curl_easy_setopt(handle, CURLOPT_CUSTOMREQUEST, request.method.c_str());
}

void set_connection(CURL* handle, Transfer& transfer) {
  const Client::OutgoingRequest& request = transfer.request;
  curl_easy_setopt(handle, CURLOPT_RESOLVE, transfer.addresses.get());
  curl_easy_setopt(handle, CURLOPT_PROTOCOLS_STR, "http,https");
  curl_easy_setopt(handle, CURLOPT_PROXY, "");  // ignores the proxies of the environment
  curl_easy_setopt(handle, CURLOPT_NOSIGNAL, 1L);

  // The name lookup has used a part of the timeouts.
  curl_easy_setopt(handle, CURLOPT_TIMEOUT_MS, remaining_ms(transfer, request.timeout));
  curl_easy_setopt(handle, CURLOPT_CONNECTTIMEOUT_MS, remaining_ms(transfer, request.connect_timeout));

  curl_easy_setopt(handle, CURLOPT_MAXAGE_CONN, 20L);  // seconds; below the idle timeout of a member
  curl_easy_setopt(handle, CURLOPT_FRESH_CONNECT, request.may_resend ? 0L : 1L);
  curl_easy_setopt(handle, CURLOPT_PREREQFUNCTION, &check_connection);
  curl_easy_setopt(handle, CURLOPT_PREREQDATA, &transfer);

  curl_easy_setopt(handle, CURLOPT_SSLVERSION, static_cast<long>(CURL_SSLVERSION_TLSv1_2));
  if (!request.url.starts_with("http://")) use_system_authorities(handle);
  if (transfer.options->tls) {
    use_certificates(handle, transfer.options->tls->current()->pem);
  } else if (request.certificates) {
    use_certificates(handle, *request.certificates);
  }
}

Client::ClientResponse take_response(Transfer& transfer) {
  long status = 0;
  curl_easy_getinfo(transfer.handle.get(), CURLINFO_RESPONSE_CODE, &status);

  // Newer versions of libcurl apply this limit themselves.
  constexpr curl_off_t max_retry_after_s = 6 * 3'600;
  curl_off_t retry_after_s = 0;
  curl_easy_getinfo(transfer.handle.get(), CURLINFO_RETRY_AFTER, &retry_after_s);
  retry_after_s = std::clamp<curl_off_t>(retry_after_s, 0, max_retry_after_s);

  std::map<std::string, std::string> headers;
  for (const std::string& name : transfer.request.response_headers) {
    curl_header* header = nullptr;
    const CURLHcode result =
        curl_easy_header(transfer.handle.get(), name.c_str(), 0, CURLH_HEADER, -1, &header);
    if (result == CURLHE_OK) headers.emplace(name, header->value);
  }

  return {.status = static_cast<int>(status),
          .body = transfer.is_too_long ? "" : std::move(transfer.response),
          .is_too_long = transfer.is_too_long,
          .retry_after_ms = static_cast<std::uint64_t>(retry_after_s) * 1'000,
          .headers = std::move(headers)};
}

// libcurl does not know why a callback has aborted the transfer, so those causes come first.
const char* failure_cause(const Transfer& transfer, CURLcode result) {
  if (!transfer.error.empty()) return transfer.error.c_str();
  if (exceeds_limits(transfer)) return "the response's headers, trailers or chunk extensions are too large";
  if (result == CURLE_SSL_CACERT_BADFILE && find_system_authorities() == nullptr) {
    return "this system trusts no certificate authority; install the package ca-certificates";
  }
  return transfer.error_buffer[0] == 0 ? curl_easy_strerror(result) : transfer.error_buffer;
}

Client::TransportError transport_error(const Transfer& transfer, CURLcode result) {
  long sent_bytes = 0;
  curl_easy_getinfo(transfer.handle.get(), CURLINFO_REQUEST_SIZE, &sent_bytes);
  return {.message = fmt::format("{}:{}: {}", transfer.host, transfer.port, failure_cause(transfer, result)),
          .may_have_arrived = sent_bytes > 0};
}

}  // namespace

std::pair<std::string, std::string> parse_host_and_port(const std::string& url) {
  const Url parsed(curl_url());
  if (curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), CURLU_DISALLOW_USER) != CURLUE_OK) return {};

  const auto part = [&](CURLUPart id) {
    char* text = nullptr;
    if (curl_url_get(parsed.get(), id, &text, CURLU_DEFAULT_PORT) != CURLUE_OK) return std::string();
    std::string copy(text);
    curl_free(text);
    return copy;
  };

  // libcurl normalizes the host, so the URL must spell it in the same way.
  std::string host = part(CURLUPART_HOST);
  if (url.find("://" + host) != url.find("://")) return {};
  return {std::move(host), part(CURLUPART_PORT)};
}

class Client::Worker {
 public:
  Worker(Options options, Executor executor) : options_(std::move(options)), executor_(std::move(executor)) {
    static const CURLcode ready = curl_global_init(CURL_GLOBAL_DEFAULT);
    VOW_CHECK(ready == CURLE_OK, "cannot initialize libcurl: {}", curl_easy_strerror(ready));

    multi_.reset(curl_multi_init());
    curl_multi_setopt(multi_.get(), CURLMOPT_MAX_TOTAL_CONNECTIONS,
                      static_cast<long>(options_.max_connections));

    thread_ = std::thread([this] { run(); });
    pthread_setname_np(thread_.native_handle(), options_.thread_name);
  }
  ~Worker() {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    curl_multi_wakeup(multi_.get());
    thread_.join();

    for (auto& [handle, request] : in_flight_) curl_multi_remove_handle(multi_.get(), handle);
  }
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  void add(std::unique_ptr<Transfer> transfer) {
    {
      const std::lock_guard lock(mutex_);
      queued_.push_back(std::move(transfer));
    }
    curl_multi_wakeup(multi_.get());
  }

 private:
  using Completed = std::pair<Done, Result<ClientResponse, TransportError>>;

  void run() {
    while (start_queued()) {
      int running = 0;
      curl_multi_perform(multi_.get(), &running);

      int left = 0;
      while (const CURLMsg* const message = curl_multi_info_read(multi_.get(), &left))
        finish(message->easy_handle, message->data.result);
      post_completions();

      curl_multi_poll(multi_.get(), nullptr, 0, poll_timeout_ms(), nullptr);
    }
  }

  [[nodiscard]] int poll_timeout_ms() const {
    if (!resolving_.empty()) return lookup_poll_ms;
    // Completions remain only if the executor had no capacity.
    return completed_.empty() ? idle_poll_ms : repost_delay_ms;
  }

  // Starts the queued transfers. Returns false if the worker must stop.
  bool start_queued() {
    std::vector<std::unique_ptr<Transfer>> batch;
    {
      const std::lock_guard lock(mutex_);
      if (stopping_) return false;
      batch.swap(queued_);
    }

    // Poll the transfers that wait for a name lookup.
    const auto now = std::chrono::steady_clock::now();
    if (now >= next_lookup_poll_) {
      next_lookup_poll_ = now + std::chrono::milliseconds(lookup_poll_ms);
      for (auto& transfer : std::exchange(resolving_, {})) resolve_and_send(std::move(transfer));
    }

    // Start the new transfers. Those that wait for a lookup count toward the limit on connections.
    for (auto& transfer : batch) {
      std::tie(transfer->host, transfer->port) = parse_host_and_port(transfer->request.url);
      transfer->start_time = now;

      if (!transfer->error.empty()) {
        reject(*transfer, transfer->error);
      } else if (transfer->host.empty()) {
        reject(*transfer, "the URL is invalid");
      } else if (in_flight_.size() + resolving_.size() >= options_.max_connections) {
        reject(*transfer, "too many concurrent requests");
      } else {
        resolve_and_send(std::move(transfer));
      }
    }
    return true;
  }

  void reject(Transfer& transfer, std::string message) {
    completed_.emplace_back(std::move(transfer.done), Failure{TransportError{std::move(message)}});
  }

  void resolve_and_send(std::unique_ptr<Transfer> transfer) {
    const std::string& host = transfer->host;
    if (host.starts_with('[') || net::is_ip_address(host)) {
      send(std::move(transfer));
      return;
    }

    const auto found = resolver_.find(host);
    if (!found) {
      await_lookup(std::move(transfer));
    } else if (!found->ok()) {
      reject(*transfer, found->error());
    } else {
      append_line(transfer->addresses, fmt::format("{}:{}:{}", host, transfer->port, **found));
      send(std::move(transfer));
    }
  }

  void await_lookup(std::unique_ptr<Transfer> transfer) {
    const OutgoingRequest& request = transfer->request;
    const bool has_timed_out = remaining_ms(*transfer, request.timeout) == 1 ||
                               remaining_ms(*transfer, request.connect_timeout) == 1;
    if (has_timed_out || request.cancellation.stop_requested()) {
      reject(*transfer, fmt::format("cannot resolve host {}: the lookup timed out", transfer->host));
      return;
    }

    resolving_.push_back(std::move(transfer));
  }

  void send(std::unique_ptr<Transfer> transfer) {
    if (free_.empty()) free_.emplace_back(curl_easy_init());
    transfer->handle = std::move(free_.back());
    free_.pop_back();
    transfer->options = &options_;
    transfer->buffered_bytes = &buffered_bytes_;

    CURL* const handle = transfer->handle.get();
    set_request(handle, *transfer);
    set_connection(handle, *transfer);
    set_response_handling(handle, transfer.get());

    curl_multi_add_handle(multi_.get(), handle);
    in_flight_.emplace(handle, std::move(transfer));
  }

  void finish(CURL* handle, CURLcode result) {
    curl_multi_remove_handle(multi_.get(), handle);
    const std::unique_ptr<Transfer> transfer = std::move(in_flight_.extract(handle).mapped());
    buffered_bytes_ -= transfer->response.size();

    // A transfer that was aborted because of its body still has a status.
    if (result == CURLE_OK || transfer->is_too_long) {
      completed_.emplace_back(std::move(transfer->done), take_response(*transfer));
    } else {
      completed_.emplace_back(std::move(transfer->done), Failure{transport_error(*transfer, result)});
    }

    curl_easy_reset(handle);  // drops the pointers to the transfer, but keeps the connection
    free_.push_back(std::move(transfer->handle));
  }

  void post_completions() {
    if (completed_.empty()) return;

    const auto batch = std::make_shared<std::vector<Completed>>(std::move(completed_));
    completed_.clear();
    if (!executor_) {
      for (auto& [done, result] : *batch) done(std::move(result));
      return;
    }

    // A response may be large, so the executor can yield after each.
    const auto run_next = [batch, next = std::size_t{0}]() mutable {
      auto& [done, result] = (*batch)[next];
      done(std::move(result));
      ++next;
      return next < batch->size();
    };
    if (!executor_(run_next)) completed_ = std::move(*batch);
  }

  const Options options_;
  const Executor executor_;  // may be null
  Handles multi_;
  std::mutex mutex_;  // guards the next two
  std::vector<std::unique_ptr<Transfer>> queued_;
  bool stopping_ = false;
  // Worker thread only.
  std::map<CURL*, std::unique_ptr<Transfer>> in_flight_;
  HostResolver resolver_{options_.lookup};
  std::vector<std::unique_ptr<Transfer>> resolving_;
  std::chrono::steady_clock::time_point next_lookup_poll_;
  std::size_t buffered_bytes_ = 0;
  std::vector<Handle> free_;
  std::vector<Completed> completed_;
  std::thread thread_;
};

Client::Client(Options options, Executor executor)
    : worker_(std::make_unique<Worker>(std::move(options), std::move(executor))) {}
Client::~Client() = default;

void Client::send(OutgoingRequest request, Done done) {
  auto transfer = std::make_unique<Transfer>();
  transfer->request = std::move(request);
  transfer->done = std::move(done);
  worker_->add(std::move(transfer));
}

void Client::fail(std::string message, Done done) {
  auto transfer = std::make_unique<Transfer>();
  transfer->error = std::move(message);
  transfer->done = std::move(done);
  worker_->add(std::move(transfer));
}

}  // namespace vow::http
