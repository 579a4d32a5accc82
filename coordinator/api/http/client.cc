#include "coordinator/api/http/client.h"

#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include <curl/curl.h>
#include <fmt/format.h>
#include <pthread.h>

#include "coordinator/common/base/check.h"

namespace vow::http {
namespace {

template <auto release>
struct Releases {
  template <class T>
  void operator()(T* what) const {
    release(what);
  }
};
using Handle = std::unique_ptr<CURL, Releases<&curl_easy_cleanup>>;
using Handles = std::unique_ptr<CURLM, Releases<&curl_multi_cleanup>>;
using Url = std::unique_ptr<CURLU, Releases<&curl_url_cleanup>>;
using Headers = std::unique_ptr<curl_slist, Releases<&curl_slist_free_all>>;

// Returns the host and port as libcurl parses them.
std::pair<std::string, std::string> host_and_port(const std::string& url) {
  const Url parsed(curl_url());
  if (curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0) != CURLUE_OK) return {};
  const auto part = [&](CURLUPart which) {
    char* text = nullptr;
    if (curl_url_get(parsed.get(), which, &text, CURLU_DEFAULT_PORT) != CURLUE_OK) return std::string();
    std::string kept(text);
    curl_free(text);
    return kept;
  };
  return {part(CURLUPART_HOST), part(CURLUPART_PORT)};
}

struct Transfer {
  Sender::Outgoing what;
  std::string host;
  Sender::Done done;
  Handle handle;
  Headers headers;
  std::string response;
  bool is_too_long = false;
  char problem[CURL_ERROR_SIZE] = {};
};

std::size_t receive(const char* bytes, std::size_t, std::size_t count, void* of) {
  Transfer& request = *static_cast<Transfer*>(of);
  request.is_too_long =
      request.is_too_long || request.response.size() + count > request.what.response_bytes_max;
  if (!request.is_too_long) request.response.append(bytes, count);
  return count;
}

}  // namespace

class Sender::Worker {
 public:
  Worker(Options options, services::Loop& loop) : options_(std::move(options)), loop_(loop) {
    static const CURLcode ready = curl_global_init(CURL_GLOBAL_DEFAULT);
    VOW_CHECK(ready == CURLE_OK, "cannot initialize libcurl: {}", curl_easy_strerror(ready));
    multi_.reset(curl_multi_init());
    thread_ = std::thread([this] { run(); });
    pthread_setname_np(thread_.native_handle(), options_.thread);
  }
  ~Worker() {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    curl_multi_wakeup(multi_.get());
    thread_.join();
    for (auto& [handle, request] : at_work_) curl_multi_remove_handle(multi_.get(), handle);
  }
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  void add(std::unique_ptr<Transfer> one) {
    {
      const std::lock_guard lock(mutex_);
      new_.push_back(std::move(one));
    }
    curl_multi_wakeup(multi_.get());
  }

 private:
  using Answered = std::pair<Done, Result<Received, std::string>>;

  void run() {
    while (take_new()) {
      int running = 0;
      curl_multi_perform(multi_.get(), &running);
      int left = 0;
      while (const CURLMsg* const message = curl_multi_info_read(multi_.get(), &left))
        ended(message->easy_handle, message->data.result);
      tell();
      // Retry soon if the loop's queue was full.
      curl_multi_poll(multi_.get(), nullptr, 0, answered_.empty() ? 1'000 : 10, nullptr);
    }
  }

  // Starts the queued transfers. Returns false if the worker must stop.
  bool take_new() {
    std::vector<std::unique_ptr<Transfer>> all;
    {
      const std::lock_guard lock(mutex_);
      if (stopping_) return false;
      all.swap(new_);
    }
    for (auto& each : all) {
      const auto [host, port] = host_and_port(each->what.url);
      each->host = host.empty() ? each->what.url : host + ':' + port;
      std::string refusal = options_.refusal(host, each->host);
      if (at_work_.size() >= each->what.at_once_max) refusal = "too many concurrent requests";
      if (!refusal.empty()) {
        answered_.emplace_back(std::move(each->done), Failure{std::move(refusal)});
        continue;
      }
      send(std::move(each));
    }
    return true;
  }

  void send(std::unique_ptr<Transfer> one) {
    if (free_.empty()) free_.emplace_back(curl_easy_init());
    one->handle = std::move(free_.back());
    free_.pop_back();
    CURL* const handle = one->handle.get();
    curl_easy_reset(handle);  // keeps its connections
    for (const auto& [name, value] : one->what.headers)
      one->headers.reset(curl_slist_append(one->headers.release(), (name + ": " + value).c_str()));
    one->headers.reset(
        curl_slist_append(one->headers.release(), "expect:"));  // avoids a 1 s delay for large bodies
    curl_easy_setopt(handle, CURLOPT_URL, one->what.url.c_str());
    curl_easy_setopt(handle, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(handle, CURLOPT_PROXY, "");
    curl_easy_setopt(handle, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(handle, CURLOPT_HTTPHEADER, one->headers.get());
    if (one->what.method != "GET") {
      curl_easy_setopt(handle, CURLOPT_POSTFIELDSIZE, static_cast<long>(one->what.body.size()));
      curl_easy_setopt(handle, CURLOPT_POSTFIELDS, one->what.body.c_str());
      curl_easy_setopt(handle, CURLOPT_CUSTOMREQUEST, one->what.method.c_str());
    }
    curl_easy_setopt(handle, CURLOPT_TIMEOUT_MS, static_cast<long>(one->what.timeout.count()));
    curl_easy_setopt(handle, CURLOPT_WRITEFUNCTION, &receive);
    curl_easy_setopt(handle, CURLOPT_WRITEDATA, one.get());
    curl_easy_setopt(handle, CURLOPT_ERRORBUFFER, one->problem);
    curl_multi_add_handle(multi_.get(), handle);
    at_work_.emplace(handle, std::move(one));
  }

  void ended(CURL* handle, CURLcode result) {
    curl_multi_remove_handle(multi_.get(), handle);
    const std::unique_ptr<Transfer> one = std::move(at_work_.extract(handle).mapped());
    if (result == CURLE_OK) {
      long status = 0;
      curl_easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &status);
      answered_.emplace_back(
          std::move(one->done),
          Received{static_cast<int>(status), one->is_too_long ? "" : std::move(one->response)});
    } else {
      const char* const why = one->problem[0] == 0 ? curl_easy_strerror(result) : one->problem;
      answered_.emplace_back(std::move(one->done), Failure{fmt::format("{}: {}", one->host, why)});
    }
    free_.push_back(std::move(one->handle));
  }

  void tell() {
    if (answered_.empty()) return;
    const auto all = std::make_shared<std::vector<Answered>>(std::move(answered_));
    answered_.clear();
    const bool is_taken = loop_.post([all](services::Coordinator&) {
      for (auto& [done, answer] : *all) done(std::move(answer));
    });
    if (!is_taken) answered_ = std::move(*all);
  }

  const Options options_;
  services::Loop& loop_;
  Handles multi_;
  std::mutex mutex_;  // guards the next two
  std::vector<std::unique_ptr<Transfer>> new_;
  bool stopping_ = false;
  // Worker thread only.
  std::map<CURL*, std::unique_ptr<Transfer>> at_work_;
  std::vector<Handle> free_;
  std::vector<Answered> answered_;
  std::thread thread_;
};

Sender::Sender(Options options, services::Loop& loop)
    : worker_(std::make_unique<Worker>(std::move(options), loop)) {}
Sender::~Sender() = default;

void Sender::send(Outgoing request, Done done) {
  auto one = std::make_unique<Transfer>();
  one->what = std::move(request);
  one->done = std::move(done);
  worker_->add(std::move(one));
}

}  // namespace vow::http
