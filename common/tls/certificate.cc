#include "common/tls/certificate.h"

#include <fmt/format.h>
#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "common/base/strings.h"

namespace vow::tls {
namespace {

using Kind = CertificateRequest::Kind;

// A certificate is valid slightly before it is issued, in case a clock is behind.
constexpr long backdate_s = 3'600;

template <class Write>
std::string write_to_string(Write write) {
  const Owned<BIO> output(BIO_new(BIO_s_mem()));
  if (!output || write(output.get()) != 1) return {};

  BUF_MEM* buffer = nullptr;
  if (BIO_ctrl(output.get(), BIO_C_GET_BUF_MEM_PTR, 0, &buffer) != 1) return {};
  return {buffer->data, buffer->length};
}

// Returns the value of the subjectAltName extension in OpenSSL's configuration syntax.
Result<std::string, std::string> alternative_names(const std::vector<std::string>& hosts) {
  constexpr std::string_view dns_characters =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.*";
  std::string names;
  for (const std::string& host : hosts) {
    ASN1_OCTET_STRING* const address = a2i_IPADDRESS(host.c_str());
    const bool is_address = address != nullptr;
    ASN1_OCTET_STRING_free(address);

    if (!is_address && (host.empty() || host.find_first_not_of(dns_characters) != std::string::npos)) {
      return Failure{fmt::format("{} is not a host name or an IP address", vow::quoted(host))};
    }
    names += fmt::format("{}{}:{}", names.empty() ? "" : ",", is_address ? "IP" : "DNS", host);
  }
  return names;
}

bool add_extensions(X509* certificate, X509* issuer, Kind kind, const std::string& hosts) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const auto add = [&](int id, const char* value) {
    X509_EXTENSION* const extension = X509V3_EXT_conf_nid(nullptr, &context, id, value);
    const bool is_added = extension != nullptr && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return is_added;
  };

  if (!add(NID_subject_key_identifier, "hash")) return false;
  if (kind == Kind::authority) {
    return add(NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
           add(NID_key_usage, "critical,keyCertSign,cRLSign");
  }
  return add(NID_basic_constraints, "critical,CA:FALSE") && add(NID_key_usage, "critical,digitalSignature") &&
         add(NID_ext_key_usage, kind == Kind::node ? "serverAuth,clientAuth" : "clientAuth") &&
         add(NID_authority_key_identifier, "keyid") &&
         (hosts.empty() || add(NID_subject_alt_name, hosts.c_str()));
}

bool set_random_serial(X509* certificate) {
  const std::unique_ptr<BIGNUM, void (*)(BIGNUM*)> serial(BN_new(), BN_free);
  return serial && BN_rand(serial.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr;
}

bool set_common_name(X509* certificate, const std::string& name) {
  const auto* const bytes = reinterpret_cast<const unsigned char*>(name.c_str());
  return X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName, MBSTRING_UTF8, bytes,
                                    /*len=*/-1, /*loc=*/-1, /*set=*/0) == 1;
}

// Sets all fields of a certificate except its extensions and its signature.
bool set_certificate_fields(X509* certificate, const X509* issuer, const CertificateRequest& request,
                            EVP_PKEY* key) {
  if (X509_set_version(certificate, X509_VERSION_3) != 1) return false;
  if (!set_random_serial(certificate)) return false;

  // The subject comes first, because a self-signed certificate is its own issuer.
  if (!set_common_name(certificate, request.name)) return false;
  if (X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) != 1) return false;

  if (X509_gmtime_adj(X509_getm_notBefore(certificate), -backdate_s) == nullptr) return false;
  if (X509_gmtime_adj(X509_getm_notAfter(certificate), request.lifetime.count()) == nullptr) return false;
  return X509_set_pubkey(certificate, key) == 1;
}

std::string private_key_to_pem(const EVP_PKEY& key) {
  return write_to_string([&](BIO* output) {
    return PEM_write_bio_PrivateKey(output, &key, nullptr, nullptr, 0, nullptr, nullptr);
  });
}

}  // namespace

Result<KeyPair, std::string> issue(const CertificateRequest& request, const KeyPair& issuer) {
  const auto hosts = alternative_names(request.hosts);
  if (!hosts) return Failure{hosts.error()};

  const std::vector<Owned<X509>> authorities = parse_certificates(issuer.certificate);
  const Owned<EVP_PKEY> authority_key = parse_key(issuer.key);
  const bool is_self_signed = request.kind == Kind::authority;
  if (!is_self_signed) {
    const bool key_matches = !authorities.empty() && authority_key &&
                             X509_check_private_key(authorities.front().get(), authority_key.get()) == 1;
    if (!key_matches) {
      return Failure{
          std::string("the authority's key is invalid, or does not belong to its first certificate")};
    }
  }

  const Owned<EVP_PKEY> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  const Owned<X509> certificate(X509_new());
  if (!key || !certificate) return Failure{take_error()};

  X509* const signer = is_self_signed ? certificate.get() : authorities.front().get();
  EVP_PKEY* const signing_key = is_self_signed ? key.get() : authority_key.get();
  if (!set_certificate_fields(certificate.get(), signer, request, key.get())) return Failure{take_error()};
  if (!add_extensions(certificate.get(), signer, request.kind, *hosts)) return Failure{take_error()};
  if (X509_sign(certificate.get(), signing_key, EVP_sha256()) <= 0) return Failure{take_error()};

  return KeyPair{to_pem(*certificate), private_key_to_pem(*key)};
}

std::string to_pem(const X509& certificate) {
  return write_to_string([&](BIO* output) { return PEM_write_bio_X509(output, &certificate); });
}

}  // namespace vow::tls
