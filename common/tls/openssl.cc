#include "common/tls/openssl.h"

#include <algorithm>
#include <ctime>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "common/base/strings.h"

namespace vow::tls {
namespace {

constexpr int max_name_bytes = 200;

// Keeps OpenSSL from prompting on the terminal.
int no_password(char*, int, int, void*) { return -1; }

Owned<BIO> open_memory(std::string_view bytes) {
  return Owned<BIO>(BIO_new_mem_buf(bytes.empty() ? "" : bytes.data(), static_cast<int>(bytes.size())));
}

void add_name(std::vector<std::string>& names, const ASN1_STRING* encoded) {
  unsigned char* utf8 = nullptr;
  const int size = ASN1_STRING_to_UTF8(&utf8, encoded);
  if (size > 0 && size <= max_name_bytes) {
    const std::string_view name(reinterpret_cast<const char*>(utf8), static_cast<std::size_t>(size));
    if (is_printable(name)) names.emplace_back(name);
  }
  OPENSSL_free(utf8);
}

}  // namespace

void Free::operator()(BIO* object) const { BIO_free(object); }
void Free::operator()(EVP_PKEY* object) const { EVP_PKEY_free(object); }
void Free::operator()(SSL* object) const { SSL_free(object); }
void Free::operator()(X509* object) const { X509_free(object); }
void Free::operator()(X509_STORE_CTX* object) const { X509_STORE_CTX_free(object); }

std::string take_error() {
  const char* const reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "unknown TLS error";
}

std::vector<Owned<X509>> parse_certificates(std::string_view pem) {
  const Owned<BIO> input = open_memory(pem);
  std::vector<Owned<X509>> certificates;
  while (X509* const next = PEM_read_bio_X509(input.get(), nullptr, no_password, nullptr)) {
    certificates.emplace_back(next);
  }

  // At the end of valid input, OpenSSL reports that it found no further certificate.
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) certificates.clear();
  ERR_clear_error();
  return certificates;
}

Owned<EVP_PKEY> parse_key(std::string_view pem) {
  Owned<EVP_PKEY> key(PEM_read_bio_PrivateKey(open_memory(pem).get(), nullptr, no_password, nullptr));
  ERR_clear_error();
  return key;
}

std::vector<std::string> names_of(const X509& certificate) {
  std::vector<std::string> names;

  const X509_NAME* const subject = X509_get_subject_name(&certificate);
  const int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (index >= 0 && X509_NAME_get_index_by_NID(subject, NID_commonName, index) < 0) {
    add_name(names, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
  }

  auto* const alternatives =
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(alternatives); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(alternatives, i);
    if (name->type == GEN_DNS || name->type == GEN_URI) add_name(names, name->d.ia5);
  }
  GENERAL_NAMES_free(alternatives);
  return names;
}

Validity validity_of(const X509& certificate) {
  constexpr std::uint64_t max_notice_ms = 30ull * 86'400'000;
  const auto to_ms = [](const ASN1_TIME* encoded) -> std::uint64_t {
    std::tm time{};
    if (ASN1_TIME_to_tm(encoded, &time) != 1) return 0;
    return static_cast<std::uint64_t>(std::max<std::time_t>(::timegm(&time), 0)) * 1000;
  };

  const std::uint64_t expiry_ms = to_ms(X509_get0_notAfter(&certificate));
  const std::uint64_t lifetime_ms = expiry_ms - std::min(expiry_ms, to_ms(X509_get0_notBefore(&certificate)));
  return {expiry_ms - std::min(max_notice_ms, lifetime_ms / 4), expiry_ms};
}

}  // namespace vow::tls
