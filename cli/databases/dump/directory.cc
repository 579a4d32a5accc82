#include "cli/databases/dump/directory.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <memory>
#include <type_traits>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/evp.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/errors/codes.h"

namespace vow::cli {
namespace {

constexpr std::uint64_t digest_chunk_bytes = 1 << 20;

vow::error cannot_write_dump(std::string cause) {
  return vow::error({.code = codes::cannot_write_the_destination,
                     .message = std::move(cause),
                     .remedy = "Pass a new or empty directory, in a writable directory with free space.",
                     .xid = {}});
}

template <class T>
T disk_result(storage::Result<T> result) {
  if (!result) throw cannot_write_dump(result.error().message);
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

// Returns the result of a system call, unless it has failed.
int checked_call(int result, std::string_view operation, const std::string& path) {
  if (result < 0) disk_result<void>(storage::posix_failure(operation, path, errno));
  return result;
}

int open_for_reading(const std::string& path) {
  return checked_call(::open(path.c_str(), O_RDONLY | O_CLOEXEC), "open", path);
}

}  // namespace

DumpDirectory::DumpDirectory(std::filesystem::path path) : path_(std::move(path)) {
  const std::string text = path_.string();
  is_new_ = ::mkdir(text.c_str(), 0700) == 0;
  if (!is_new_ && errno == ENOENT)
    throw cannot_write_dump("the parent directory of " + text + " does not exist");
  if (!is_new_ && errno != EEXIST) checked_call(-1, "create", text);

  // Lock before the check, or two dumps could both find the directory empty. Some network file systems cannot
  // lock a directory, which is no reason to fail.
  const int descriptor = checked_call(::open(text.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC), "open", text);
  handle_.emplace(descriptor, text);
  if (::flock(descriptor, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    throw cannot_write_dump("another dump is writing to " + text);
  }

  std::error_code ignored;
  if (!std::filesystem::is_empty(path_, ignored)) throw cannot_write_dump(text + " is not empty");
}

DumpDirectory::~DumpDirectory() {
  if (is_committed_) return;

  // Remove the newest file first, so that a manifest never outlives the files that it lists.
  for (auto file = files_.rbegin(); file != files_.rend(); ++file) ::unlink(file->c_str());
  if (is_new_) ::rmdir(path_.c_str());
}

std::string DumpDirectory::add(const std::string& file_name) {
  return files_.emplace_back((path_ / file_name).string());
}

void DumpDirectory::commit(const std::string& manifest) {
  const std::string partial = add("manifest.partial");
  storage::PosixFile file(create_dump_file(partial), partial);
  disk_result(file.write(0, manifest));
  disk_result(file.sync());

  // Make the names of the other files durable before the manifest can appear.
  disk_result(handle_->sync());
  const std::string complete = add("manifest.json");
  checked_call(::rename(partial.c_str(), complete.c_str()), "create", complete);
  disk_result(handle_->sync());

  if (is_new_) {
    const std::string parent = (path_ / "..").string();
    disk_result(storage::PosixFile(open_for_reading(parent), parent).sync());
  }
  is_committed_ = true;
}

int create_dump_file(const std::string& path) {
  ::unlink(path.c_str());
  return checked_call(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600), "create", path);
}

FileDigest seal_dump_file(const std::string& path, const std::stop_token& stop) {
  storage::PosixFile file(open_for_reading(path), path);
  disk_result(file.sync());
  const std::uint64_t size = disk_result(file.size());

  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> state(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  bool is_computed = EVP_DigestInit_ex(state.get(), EVP_sha256(), nullptr) == 1;
  for (std::uint64_t offset = 0; offset < size; offset += digest_chunk_bytes) {
    if (stop.stop_requested()) throw dump_interrupted();
    const std::string chunk = disk_result(file.read(offset, std::min(digest_chunk_bytes, size - offset)));
    is_computed = is_computed && EVP_DigestUpdate(state.get(), chunk.data(), chunk.size()) == 1;
  }

  std::array<unsigned char, 32> digest{};
  is_computed = is_computed && EVP_DigestFinal_ex(state.get(), digest.data(), nullptr) == 1;
  VOW_CHECK(is_computed, "OpenSSL cannot compute SHA-256");
  return {.bytes = size, .sha256 = fmt::format("{:02x}", fmt::join(digest, ""))};
}

vow::error dump_failed(std::string message, std::string remedy) {
  return vow::error(
      {.code = codes::dump_failed, .message = std::move(message), .remedy = std::move(remedy), .xid = {}});
}

vow::error dump_interrupted() { return dump_failed("the dump was interrupted", ""); }

}  // namespace vow::cli
