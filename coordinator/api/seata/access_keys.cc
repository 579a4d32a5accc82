#include "coordinator/api/seata/access_keys.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <fstream>

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "common/base/strings.h"

namespace vow::seata {
namespace {

constexpr std::size_t max_access_key_bytes = 128;
constexpr std::string_view metadata_user_prefix = "metadata:";

const unsigned char* unsigned_data(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

std::string hmac_sha256(std::string_view key, std::string_view text) {
  std::array<unsigned char, 32> mac{};
  const bool is_computed = HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), unsigned_data(text),
                                text.size(), mac.data(), nullptr) != nullptr;
  VOW_CHECK(is_computed, "OpenSSL cannot compute HMAC-SHA256");
  return {mac.begin(), mac.end()};
}

bool is_same_digest(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

// Returns the value of the first line NAME=VALUE, or an empty string.
std::string_view extra_field(std::string_view extra, std::string_view name) {
  for (const std::string_view line : split_at(extra, '\n')) {
    if (line.starts_with(name) && line.substr(name.size()).starts_with('=')) {
      return line.substr(name.size() + 1);
    }
  }
  return {};
}

}  // namespace

std::string sign(std::string_view secret, std::string_view text, std::uint64_t time_ms) {
  const auto seconds = static_cast<std::time_t>(time_ms / 1'000);
  std::tm day{};
  ::gmtime_r(&seconds, &day);
  const std::string date = fmt::format("{:04}{:02}{:02}", day.tm_year + 1900, day.tm_mon + 1, day.tm_mday);

  // Each HMAC is the key of the next. The constant parts are those that Seata's client uses.
  const std::array<std::string_view, 5> parts{date, "cn-beijing", "seata", "aliyun_v4_request", text};
  std::string mac = fmt::format("aliyun_v4{}", secret);
  for (const std::string_view part : parts) mac = hmac_sha256(mac, part);

  std::array<unsigned char, 64> base64{};
  const int size = EVP_EncodeBlock(base64.data(), unsigned_data(mac), static_cast<int>(mac.size()));
  return {base64.begin(), base64.begin() + size};
}

Result<bool, std::string> AccessKeys::reload() {
  std::ifstream file(path_);
  if (!file) return Failure{fmt::format("cannot read {}", path_)};

  decltype(secrets_) secrets;
  std::size_t number = 0;
  for (std::string text; std::getline(file, text);) {
    ++number;
    if (text.ends_with('\r')) text.pop_back();
    const std::string_view line = trim_blanks(text);
    if (line.empty() || line.starts_with('#')) continue;

    const std::size_t equals = line.find('=');
    const std::string_view key = trim_blanks(line.substr(0, equals));
    const std::string_view secret =
        equals == std::string_view::npos ? std::string_view() : trim_blanks(line.substr(equals + 1));
    const bool is_valid_key = !key.empty() && key.size() <= max_access_key_bytes && is_printable(key);
    if (!is_valid_key || secret.empty() || secrets.contains(key)) {
      // The message omits the line, which may contain a secret.
      return Failure{fmt::format("{}:{}: expected ACCESS_KEY=SECRET_KEY with a unique key", path_, number)};
    }
    secrets.emplace(key, secret);
  }

  const std::lock_guard lock(mutex_);
  secrets_.swap(secrets);
  return secrets_ != secrets;
}

Result<std::string, std::string> AccessKeys::verify(std::string_view extra, std::uint64_t now_ms) const {
  const std::string_view key = extra_field(extra, "ak");
  const std::string_view digest = extra_field(extra, "digest");
  const std::string_view timestamp = extra_field(extra, "timestamp");
  const auto time_ms = parse_number(timestamp);
  if (key.empty() || digest.empty() || !time_ms || extra_field(extra, "authVersion") != "V4") {
    return Failure{std::string("no V4 signature; set seata.access-key and seata.secret-key in the client")};
  }

  const std::uint64_t skew_ms = std::max(*time_ms, now_ms) - std::min(*time_ms, now_ms);
  if (skew_ms > max_signature_age_ms) {
    return Failure{std::string("the signature's timestamp is more than 15 minutes off; check the clocks")};
  }

  const std::string text =
      fmt::format("{},{},{}", extra_field(extra, "vgroup"), extra_field(extra, "ip"), timestamp);
  const std::lock_guard lock(mutex_);
  const auto secret = key.starts_with(metadata_user_prefix) ? secrets_.end() : secrets_.find(key);
  const bool is_known = secret != secrets_.end();

  // The client reads its clock again for the date, and midnight may have passed by then.
  for (const std::uint64_t signed_ms : {*time_ms, *time_ms + 60'000}) {
    // An unknown key costs the same computation as a known one.
    const std::string expected = sign(is_known ? secret->second : "", text, signed_ms);
    if (is_known && is_same_digest(digest, expected)) return std::string(key);
  }
  return Failure{fmt::format("the access key {} is unknown, or its secret key is wrong", vow::quoted(key))};
}

std::optional<std::string> AccessKeys::log_in(std::string_view user, std::string_view password) const {
  std::string token = sign(password, fmt::format("{}{}", metadata_user_prefix, user), /*time_ms=*/0);
  return accepts_token(token) ? std::optional(std::move(token)) : std::nullopt;
}

bool AccessKeys::accepts_token(std::string_view token) const {
  const std::lock_guard lock(mutex_);
  bool is_open = true;
  for (auto it = secrets_.lower_bound(metadata_user_prefix);
       it != secrets_.end() && it->first.starts_with(metadata_user_prefix); ++it) {
    if (is_same_digest(token, sign(it->second, it->first, /*time_ms=*/0))) return true;
    is_open = false;
  }
  return is_open;
}

}  // namespace vow::seata
