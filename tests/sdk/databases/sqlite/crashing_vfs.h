// A wrapper of the default VFS that kills the process just before the nth write, truncate or sync.
#pragma once

#include <csignal>
#include <cstring>
#include <map>
#include <string>

#include <sqlite3.h>
#include <unistd.h>

namespace vow::testing {

// Only one instance may exist at a time.
class CrashingVfs {
 public:
  explicit CrashingVfs(int nth) {
    left_ = nth;
    base_ = sqlite3_vfs_find(nullptr);
    vfs_ = *base_;
    vfs_.zName = "deadly";
    vfs_.pNext = nullptr;
    vfs_.xOpen = open;
    sqlite3_vfs_register(&vfs_, 0);
  }
  ~CrashingVfs() { sqlite3_vfs_unregister(&vfs_); }
  CrashingVfs(const CrashingVfs&) = delete;
  CrashingVfs& operator=(const CrashingVfs&) = delete;

  [[nodiscard]] const char* name() const { return vfs_.zName; }

 private:
  static void count() {
    if (--left_ == 0) ::kill(::getpid(), SIGKILL);
  }
  static int open(sqlite3_vfs*, const char* path, sqlite3_file* file, int flags, int* opened) {
    const int result = base_->xOpen(base_, path, file, flags, opened);
    if (result != SQLITE_OK || file->pMethods == nullptr) return result;
    const auto [it, is_new] = methods_.try_emplace(file->pMethods, *file->pMethods);
    if (is_new) {
      bases_[&it->second] = file->pMethods;
      it->second.xWrite = [](sqlite3_file* to, const void* data, int size, sqlite3_int64 offset) {
        count();
        return bases_.at(to->pMethods)->xWrite(to, data, size, offset);
      };
      it->second.xSync = [](sqlite3_file* to, int how) {
        count();
        return bases_.at(to->pMethods)->xSync(to, how);
      };
      it->second.xTruncate = [](sqlite3_file* to, sqlite3_int64 size) {
        count();
        return bases_.at(to->pMethods)->xTruncate(to, size);
      };
    }
    file->pMethods = &it->second;
    return result;
  }

  inline static int left_ = 0;
  inline static sqlite3_vfs* base_ = nullptr;
  inline static std::map<const sqlite3_io_methods*, sqlite3_io_methods> methods_;
  inline static std::map<const sqlite3_io_methods*, const sqlite3_io_methods*> bases_;
  sqlite3_vfs vfs_{};
};

}  // namespace vow::testing
