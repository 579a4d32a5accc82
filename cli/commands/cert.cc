// vow cert
#include <cerrno>
#include <cstring>
#include <filesystem>

#include <fcntl.h>
#include <fmt/chrono.h>
#include <unistd.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "common/errors/codes.h"
#include "common/net/socket.h"
#include "common/tls/certificate.h"
#include "common/tls/context.h"

namespace vow::cli {
namespace {

using CertificateKind = tls::CertificateRequest::Kind;

struct CertFlags {
  std::string dir = "certs";
  std::string name;
  std::vector<std::string> hosts;
  unsigned days = 0;
  bool overwrite = false;

  [[nodiscard]] std::string path(const std::string& file) const { return std::filesystem::path(dir) / file; }
};

[[noreturn]] void fail_cert(std::string message, std::string file, std::string cause, std::string remedy) {
  throw CommandFailed({std::move(message), std::move(file), std::move(cause), std::move(remedy),
                       codes::invalid_certificate_or_secret});
}

std::string read_pem(const std::string& path) {
  if (const auto text = read_input(path)) return *text;
  fail_cert("cannot read a file", path, std::strerror(errno),
            "Check --dir, or run `vow cert create-ca` first.");
}

// Replaces the file atomically, so that a running node never reads part of it.
void write_pem(const std::string& path, const std::string& contents, mode_t mode) {
  const std::string temporary = path + ".new";
  ::unlink(temporary.c_str());

  const auto fail = [&] {
    fail_cert("cannot write a file", path, std::strerror(errno), "Check --dir and its permissions.");
  };
  const net::Socket file(::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode));
  if (!file.is_open()) fail();
  if (::write(file.get(), contents.data(), contents.size()) != std::ssize(contents)) fail();
  if (::fsync(file.get()) != 0) fail();
  if (::rename(temporary.c_str(), path.c_str()) != 0) fail();
}

// Writes STEM.crt and STEM.key. `next_steps` may refer to them as {0} and {1}, and to the authority's file as
// {2}.
Exit create_pair(const Context& context, const CertFlags& flags, const std::string& stem,
                 tls::CertificateRequest request, const std::string& next_steps) {
  const bool is_authority = request.kind == CertificateKind::authority;
  const std::string cert_file = flags.path(stem + ".crt");
  const std::string key_file = flags.path(stem + ".key");
  const std::string ca_file = flags.path("ca.crt");

  if (!is_authority && (stem == "ca" || stem.find('/') != std::string::npos)) {
    fail_cert(fmt::format("invalid name '{}'", stem), "", "a name must not be 'ca' or contain '/'",
              "Choose another name.");
  }
  const bool exists = std::filesystem::exists(cert_file) || std::filesystem::exists(key_file);
  if (exists && !flags.overwrite) {
    fail_cert("the certificate already exists", cert_file, "",
              is_authority ? "To replace the authority, add --rotate." : "To replace it, add --overwrite.");
  }

  const unsigned default_days = is_authority ? 3650 : 365;
  request.lifetime = std::chrono::days(flags.days != 0 ? flags.days : default_days);
  tls::KeyPair issuer;  // an authority signs itself
  if (!is_authority) issuer = {read_pem(ca_file), read_pem(flags.path("ca.key"))};
  auto pair = tls::issue(request, issuer);
  if (!pair) {
    fail_cert("cannot create the certificate", cert_file, pair.error(), "Check the name and the hosts.");
  }
  // During a rotation, the previous authorities remain trusted.
  if (is_authority && exists) pair->certificate += read_pem(ca_file);

  std::error_code ignored;  // write_pem() reports the cause
  std::filesystem::create_directories(flags.dir, ignored);
  write_pem(key_file, pair->key, 0600);
  write_pem(cert_file, pair->certificate, 0644);

  context.print(
      json_object({{"cert_file", cert_file}, {"key_file", key_file}, {"ca_file", ca_file}}),
      fmt::format(fmt::runtime("Created {0} and {1}.\n" + next_steps), cert_file, key_file, ca_file));
  return Exit::ok;
}

Exit create_ca(const Context& context, const CertFlags& flags) {
  // The time distinguishes the authorities during a rotation.
  const std::string name = fmt::format("Vow authority {:%Y-%m-%d %H:%M:%S}", fmt::gmtime(std::time(nullptr)));
  return create_pair(context, flags, "ca", {.kind = CertificateKind::authority, .name = name},
                     flags.overwrite
                         ? "{0} also contains the previous authorities. Install it on all nodes and clients, "
                           "reissue their certificates, then run `vow cert retire-ca`.\n"
                         : "Keep {1} off the nodes: it can create any identity.\n"
                           "Next, run `vow cert create-node HOST...` and `vow cert create-client admin`.\n");
}

Exit retire_ca(const Context& context, const CertFlags& flags) {
  const std::string ca_file = flags.path("ca.crt");
  const auto authorities = tls::parse_certificates(read_pem(ca_file));
  if (authorities.empty()) fail_cert("invalid file", ca_file, "it contains no certificate", "Check --dir.");

  write_pem(ca_file, tls::to_pem(*authorities.front()), 0644);
  context.print(
      json_object({{"ca_file", ca_file}, {"removed", authorities.size() - 1}}),
      fmt::format("{} now contains only the newest authority. Install it on all nodes and clients.\n",
                  ca_file));
  return Exit::ok;
}

Exit create_node(const Context& context, const CertFlags& flags) {
  return create_pair(context, flags, flags.name.empty() ? "node" : flags.name,
                     {.kind = CertificateKind::node, .name = tls::default_node_name, .hosts = flags.hosts},
                     "Start the node with:\n  --tls.ca_file {2} --tls.cert_file {0} --tls.key_file {1} "
                     "--auth.admins admin\n");
}

Exit create_client(const Context& context, const CertFlags& flags) {
  if (flags.name == tls::default_node_name) {
    fail_cert(fmt::format("invalid name '{}'", flags.name), "", "it is reserved for nodes",
              "Choose another name.");
  }
  return create_pair(context, flags, flags.name, {.kind = CertificateKind::client, .name = flags.name},
                     "The command line and the SDK use them after:\n  export VOW_CA_FILE={2} "
                     "VOW_CERT_FILE={0} VOW_KEY_FILE={1}\n");
}

}  // namespace

void add_certificates(CLI::App& app, Context& context) {
  const auto flags = std::make_shared<CertFlags>();
  const auto add_plain = subcommand_adder(*add_group(app, "cert", "Create TLS certificates"), context, flags);
  const auto add = [&](const char* name, const char* help, const char* example, auto run,
                       const char* default_days) {
    CLI::App* const subcommand = add_plain(name, help, example, run);
    subcommand
        ->add_option("--dir", flags->dir, "Directory of the authority and the new files (default: certs)")
        ->option_text("DIR");
    if (default_days == nullptr) return subcommand;
    subcommand
        ->add_option("--days", flags->days,
                     fmt::format("Lifetime of the certificate (default: {})", default_days))
        ->check(CLI::Range(1, 36'500))
        ->option_text("N");
    return subcommand;
  };

  add("create-ca", "Create a certificate authority", "vow cert create-ca", create_ca, "3650")
      ->add_flag("--rotate", flags->overwrite, "Replace the authority, and keep trusting the previous ones");

  CLI::App* const node =
      add("create-node", "Create the certificate of a node",
          "vow cert create-node vow-1.example.com 10.0.0.1 --name vow-1", create_node, "365");
  node->add_option("hosts", flags->hosts,
                   "All names and IP addresses at which clients and members reach the node")
      ->required()
      ->option_text("HOST...");
  node->add_option("--name", flags->name, "Name of the files (default: node)")->option_text("NAME");

  CLI::App* const client = add("create-client", "Create the certificate of a service or an operator",
                               "vow cert create-client orders", create_client, "365");
  client->add_option("name", flags->name, "The principal is cert:NAME")->required()->option_text("NAME");
  for (CLI::App* const subcommand : {node, client}) {
    subcommand->add_flag("--overwrite", flags->overwrite, "Replace existing files");
  }

  add("retire-ca", "Remove the previous authorities from ca.crt, to finish a rotation", "vow cert retire-ca",
      retire_ca, nullptr);
}

}  // namespace vow::cli
