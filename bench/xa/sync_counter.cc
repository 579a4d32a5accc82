#include "bench/xa/sync_counter.h"

#include <new>

#include <fmt/format.h>

#include "common/base/check.h"

namespace vow::bench {

namespace {

sqlite3_vfs& original() { return *sqlite3_vfs_find("unix"); }

// Per-file state, stored directly after SQLite's own file object.
struct FileState {
  std::atomic<std::uint64_t>* syncs = nullptr;
  const sqlite3_io_methods* methods =
      nullptr;  // the original methods, which differ for journals and databases
  sqlite3_io_methods counted{};
};
FileState& file_state(sqlite3_file* file) {
  return *reinterpret_cast<FileState*>(reinterpret_cast<char*>(file) + original().szOsFile);
}

}  // namespace

SyncCounter::SyncCounter() : vfs_(original()) {
  static std::atomic<int> instances{0};
  name_ = fmt::format("sync-counter-{}", ++instances);
  vfs_.zName = name_.c_str();
  vfs_.szOsFile += static_cast<int>(sizeof(FileState));
  vfs_.pAppData = this;
  vfs_.xOpen = open;
  VOW_CHECK(sqlite3_vfs_register(&vfs_, 0) == SQLITE_OK, "cannot register VFS {}", name_);
}

SyncCounter::~SyncCounter() { sqlite3_vfs_unregister(&vfs_); }

int SyncCounter::open(sqlite3_vfs* self, const char* name, sqlite3_file* file, int flags, int* flags_out) {
  const int result = original().xOpen(&original(), name, file, flags, flags_out);
  if (result != SQLITE_OK) return result;
  FileState& state = *new (&file_state(file)) FileState;
  state.syncs = &static_cast<SyncCounter*>(self->pAppData)->syncs_;
  state.methods = file->pMethods;
  state.counted = *state.methods;
  state.counted.xSync = sync;
  file->pMethods = &state.counted;
  return SQLITE_OK;
}

int SyncCounter::sync(sqlite3_file* file, int flags) {
  FileState& state = file_state(file);
  state.syncs->fetch_add(1, std::memory_order_relaxed);
  return state.methods->xSync(file, flags);
}

}  // namespace vow::bench
