#include "storage/disk/posix_disk.h"

#include <algorithm>

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/errors/codes.h"
#include "storage/disk/posix_file.h"

namespace vow::storage {
namespace {

constexpr mode_t file_mode = 0600;  // decisions and membership are private to this user
constexpr off_t truncate_step_bytes = 1 << 20;

// Shrinks an unlinked file in steps. Freeing a large file in one operation occupies the file system's journal
// for tens of milliseconds and delays every sync.
void free_gradually(int descriptor) {
  struct stat status{};
  const bool has_links = ::fstat(descriptor, &status) != 0 || status.st_nlink > 0;
  if (has_links) return;

  for (off_t size = status.st_size - truncate_step_bytes; size > 0; size -= truncate_step_bytes) {
    if (::ftruncate(descriptor, size) != 0) return;
  }
}

}  // namespace

Result<std::unique_ptr<PosixDisk>> PosixDisk::open_directory(const std::string& path) {
  const int directory =
      retry_on_eintr([&] { return ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); });
  if (directory == -1) return posix_failure("open the data directory", path, errno);

  // `disk` owns both descriptors, so that every failure below closes them.
  const int lock = retry_on_eintr(
      [&] { return ::openat(directory, lock_name, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, file_mode); });
  std::unique_ptr<PosixDisk> disk(new PosixDisk(path, directory, lock));
  if (lock == -1) return posix_failure("create", disk->path_of(lock_name), errno);

  const bool is_locked = retry_on_eintr([&] { return ::flock(lock, LOCK_EX | LOCK_NB); }) == 0;
  if (is_locked) return disk;
  if (errno != EWOULDBLOCK) return posix_failure("lock", disk->path_of(lock_name), errno);
  return failure(Fault::failed,
                 fmt::format("cannot lock {}: another process is using this data directory; stop it, "
                             "or choose another directory",
                             disk->path_of(lock_name)),
                 codes::data_directory_unusable);
}

PosixDisk::~PosixDisk() {
  if (lock_ != -1) ::close(lock_);
  ::close(directory_);
}

Result<std::unique_ptr<File>> PosixDisk::open(const std::string& name, OpenMode mode) {
  const int flags = O_RDWR | O_CLOEXEC | O_NOFOLLOW | (mode == OpenMode::create ? O_CREAT : 0);
  const int descriptor = retry_on_eintr([&] { return ::openat(directory_, name.c_str(), flags, file_mode); });
  if (descriptor == -1) return posix_failure("open", path_of(name), errno);

  (void)retry_on_eintr([&] { return ::flock(descriptor, LOCK_SH); });  // see remove()
  return std::unique_ptr<File>(std::make_unique<PosixFile>(descriptor, path_of(name)));
}

Result<bool> PosixDisk::exists(const std::string& name) {
  struct stat status{};
  if (::fstatat(directory_, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0) return true;
  if (errno == ENOENT) return false;
  return posix_failure("stat", path_of(name), errno);
}

Result<void> PosixDisk::rename(const std::string& from, const std::string& to) {
  if (::renameat(directory_, from.c_str(), directory_, to.c_str()) == 0) return {};
  return posix_failure("rename", path_of(from), errno);
}

Result<void> PosixDisk::remove(const std::string& name) {
  // An open descriptor keeps the unlink from freeing the whole file in one operation.
  const int flags = O_RDWR | O_CLOEXEC | O_NOFOLLOW;
  const int descriptor = retry_on_eintr([&] { return ::openat(directory_, name.c_str(), flags); });
  const bool removed = ::unlinkat(directory_, name.c_str(), 0) == 0;
  const int error_number = errno;

  if (descriptor != -1) {
    // Do not truncate a file that is still open elsewhere, because it may still be read.
    const bool is_unused = removed && ::flock(descriptor, LOCK_EX | LOCK_NB) == 0;
    if (is_unused) free_gradually(descriptor);
    ::close(descriptor);
  }

  if (!removed) return posix_failure("remove", path_of(name), error_number);
  return {};
}

Result<void> PosixDisk::sync_directory() {
  if (retry_on_eintr([&] { return ::fsync(directory_); }) == 0) return {};

  // Report a failed sync as permanent, whatever its errno. It is unknown which changes are durable, and a
  // second sync could succeed without saving them.
  Error error = posix_failure("sync the directory", path_, errno).error;
  error.fault = Fault::failed;
  return Failure{std::move(error)};
}

Result<std::vector<std::string>> PosixDisk::list() {
  // Use a separate descriptor, because reading a directory moves the descriptor's position.
  const int descriptor =
      retry_on_eintr([&] { return ::openat(directory_, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC); });
  if (descriptor == -1) return posix_failure("open the directory", path_, errno);
  const std::unique_ptr<DIR, int (*)(DIR*)> entries(::fdopendir(descriptor), ::closedir);
  if (entries == nullptr) {
    const int error_number = errno;
    ::close(descriptor);
    return posix_failure("list", path_, error_number);
  }

  // readdir() returns null both at the end and on an error; only errno distinguishes them.
  std::vector<std::string> names;
  for (;;) {
    errno = 0;
    const dirent* entry = ::readdir(entries.get());
    if (entry == nullptr) break;
    const std::string name = entry->d_name;
    if (name != "." && name != ".." && name != lock_name) names.push_back(name);
  }
  if (errno != 0) return posix_failure("list", path_, errno);

  std::sort(names.begin(), names.end());
  return names;
}

}  // namespace vow::storage
