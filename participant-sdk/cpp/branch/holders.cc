#include "participant-sdk/cpp/branch/holders.h"

#include <array>
#include <cstdlib>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "common/base/check.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {
namespace {

constexpr std::size_t process_digits = 16;
constexpr std::size_t signature_digits = 32;
constexpr std::size_t key_digits = 64;
constexpr std::size_t holder_url_offset = process_digits + 1 + signature_digits + 1;
constexpr std::chrono::seconds max_key_age{10};

std::string read_variable(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

std::string without_final_slash(std::string url) {
  if (url.ends_with('/')) url.pop_back();
  return url;
}

std::string in_lower_case(std::string text) {
  for (char& c : text) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return text;
}

std::string secure_random_hex(std::size_t digits) {
  std::vector<unsigned char> bytes(digits / 2);
  const bool is_filled = RAND_bytes(bytes.data(), static_cast<int>(bytes.size())) == 1;
  VOW_CHECK(is_filled, "OpenSSL cannot generate random bytes");
  return fmt::format("{:02x}", fmt::join(bytes, ""));
}

std::string signature_of(std::string_view secret, std::string_view text) {
  std::array<unsigned char, 32> mac{};
  const bool is_computed =
      HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
           reinterpret_cast<const unsigned char*>(text.data()), text.size(), mac.data(), nullptr) != nullptr;
  VOW_CHECK(is_computed, "OpenSSL cannot compute HMAC-SHA256");
  return fmt::format("{:02x}", fmt::join(mac, "")).substr(0, signature_digits);
}

bool equals_in_constant_time(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace

Holders::Holders(Runtime& runtime, ResourceRegistry& resources)
    : runtime_(runtime),
      resources_(resources),
      process_(secure_random_hex(process_digits)),
      instance_url_(without_final_slash(read_variable("VOW_INSTANCE_URL"))),
      service_(read_variable("VOW_SERVICE")) {}

std::string Holders::describe(const std::string& xid, const std::string& resource, const arrival& here) {
  const std::string& url = own_url(here);
  if (url.empty()) return {};

  std::string holder = sign(xid, resource, here, process_, url);
  if (holder.empty() || is_valid_holder(holder)) return holder;

  runtime_.warn_once(fmt::format(
      "other instances cannot forward shared calls to '{}'; set VOW_INSTANCE_URL to http://HOST:PORT", url));
  return {};
}

std::optional<Holders::Found> Holders::find(const std::string& xid, const Uses& uses, const arrival& here) {
  for (const std::string& resource : resources_.names()) {
    const auto use = uses.find(use_name(resource));
    if (use == uses.end() || use->second.holder.size() <= holder_url_offset) continue;

    const std::string& holder = use->second.holder;
    const std::string process = holder.substr(0, process_digits);
    const std::string url = holder.substr(holder_url_offset);
    if (process == process_) continue;
    if (!equals_in_constant_time(holder, sign(xid, resource, here, process, url))) continue;

    // Another process with this URL is a predecessor, or a worker on the same port.
    const bool would_drop_tls = here.url.starts_with("https://") && !url.starts_with("https://");
    if (url == own_url(here) || would_drop_tls) return std::nullopt;
    return Found{resource, url};
  }
  return std::nullopt;
}

std::string Holders::sign(const std::string& xid, const std::string& resource, const arrival& here,
                          std::string_view process, std::string_view url) {
  const std::string secret = secret_of(resource);
  if (secret.empty()) return {};

  const std::string service = service_.empty() ? in_lower_case(here.host) : service_;
  const std::string text = fmt::format("{}\n{}\n{}\n{}\n{}", xid, service, use_name(resource), process, url);
  return fmt::format("{}:{}:{}", process, signature_of(secret, text), url);
}

// Reads the key again from time to time, because a restore of the database can replace it.
std::string Holders::secret_of(const std::string& resource) {
  const Instant now = std::chrono::steady_clock::now();
  std::unique_lock lock(mutex_);
  std::string secret = keys_[resource].secret;
  if (!secret.empty() && now - keys_[resource].read_at < max_key_age) return secret;
  lock.unlock();

  try {
    const ResourceRegistry::Pin served = resources_.pin(resource);
    record::store* const store = served ? served->db.records() : nullptr;
    if (store != nullptr) secret = store->holder_key(secure_random_hex(key_digits));
  } catch (const std::exception& cause) {
    runtime_.warn_once(
        fmt::format("cannot read the key of {}, without which shared calls are not forwarded: {}", resource,
                    without_retry_advice(cause)));
  }

  lock.lock();
  keys_[resource] = {secret, now};
  return secret;
}

}  // namespace vow::sdk
