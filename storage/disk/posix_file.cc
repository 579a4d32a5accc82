#include "storage/disk/posix_file.h"

#include <system_error>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

namespace vow::storage {
namespace {

Fault fault_of(int error_number) {
  if (error_number == ENOSPC || error_number == EDQUOT || is_out_of_descriptors(error_number)) {
    return Fault::no_space;
  }
  return error_number == ENOENT ? Fault::not_found : Fault::failed;
}

const char* remedy_for(Fault fault) {
  switch (fault) {
    case Fault::no_space:
      return "free up space on this file system";
    case Fault::not_found:
      return "check the path of the data directory";
    default:
      return "check the disk and the permissions of the data directory";
  }
}

}  // namespace

Failure<Error> posix_failure(std::string_view operation, const std::string& path, int error_number) {
  const Fault fault = fault_of(error_number);
  const std::string cause = std::generic_category().message(error_number);
  const char* remedy = is_out_of_descriptors(error_number) ? open_files_remedy : remedy_for(fault);
  return failure(fault, fmt::format("cannot {} {}: {}; {}", operation, path, cause, remedy));
}

PosixFile::~PosixFile() { ::close(descriptor_); }

Result<std::string> PosixFile::read(std::uint64_t offset, std::size_t bytes) {
  std::string content(bytes, '\0');
  std::size_t bytes_read = 0;
  while (bytes_read < bytes) {
    const ssize_t n = retry_on_eintr([&] {
      return ::pread(descriptor_, content.data() + bytes_read, bytes - bytes_read,
                     static_cast<off_t>(offset + bytes_read));
    });
    if (n == -1) return posix_failure("read", path_, errno);
    if (n == 0) break;  // end of file
    bytes_read += static_cast<std::size_t>(n);
  }

  content.resize(bytes_read);
  return content;
}

Result<void> PosixFile::write(std::uint64_t offset, std::string_view bytes) {
  // Dirty pages count against a container's memory limit and cannot be reclaimed, so a growing file keeps few
  // of them.
  constexpr std::uint64_t writeback_bytes = 1u << 20;
  const bool crosses_boundary = offset / writeback_bytes != (offset + bytes.size()) / writeback_bytes;
  if (crosses_boundary) {
    const int result =
        ::sync_file_range(descriptor_, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
    if (result == -1 && errno != ENOSYS) return posix_failure("sync", path_, errno);
  }

  while (!bytes.empty()) {
    const ssize_t n = retry_on_eintr(
        [&] { return ::pwrite(descriptor_, bytes.data(), bytes.size(), static_cast<off_t>(offset)); });
    if (n == -1) return posix_failure("write", path_, errno);
    if (n == 0) return posix_failure("write", path_, EIO);  // no progress and no errno
    offset += static_cast<std::uint64_t>(n);
    bytes.remove_prefix(static_cast<std::size_t>(n));
  }
  return {};
}

Result<void> PosixFile::truncate(std::uint64_t size) {
  const int result = retry_on_eintr([&] { return ::ftruncate(descriptor_, static_cast<off_t>(size)); });
  if (result == -1) return posix_failure("truncate", path_, errno);
  return {};
}

Result<std::uint64_t> PosixFile::size() {
  struct stat status{};
  if (::fstat(descriptor_, &status) == -1) return posix_failure("stat", path_, errno);
  return static_cast<std::uint64_t>(status.st_size);
}

Result<void> PosixFile::sync() {
  if (retry_on_eintr([&] { return ::fdatasync(descriptor_); }) == 0) return {};

  // Report a failed sync as permanent, whatever its errno. It is unknown which writes are durable, and a
  // second sync could succeed without saving them.
  Error error = posix_failure("sync", path_, errno).error;
  error.fault = Fault::failed;
  return Failure{std::move(error)};
}

}  // namespace vow::storage
