// The errors of named locks, and their texts. `vow explain` explains the codes.
#pragma once

#include <string>
#include <vector>

#include <fmt/format.h>

#include "thrift/gen/client/client_types.h"

#include "vow/lock.h"

namespace vow::sdk {

inline unavailable lock_unavailable(const wire::AcquireLock& asked, const std::string& why) {
  return unavailable(
      {.code = "VOW-5040",
       .what = fmt::format("no coordinator has taken the request for the lock '{}': {}", asked.name, why),
       .hint = "check the cluster with `vow cluster status`, and try again",
       .xid = asked.xid,
       .retryable = true});
}

inline lock_timeout lock_held_by(const wire::AcquireLock& asked, const wire::LockRequestShown& holder) {
  std::string who = holder.process.empty() ? "a process that is gone" : holder.process;
  if (!holder.owner.empty()) who = holder.owner + " in " + who;
  if (!holder.xid.empty()) who += ", for transaction " + holder.xid;
  if (!holder.note.empty()) who += " (" + holder.note + ")";
  return lock_timeout(
      {.code = "VOW-5041",
       .what = fmt::format("the lock '{}' was not granted in time: it is held by {}", asked.name, who),
       .hint = "wait longer, or see who holds it and who waits with `vow lock list`",
       .xid = asked.xid});
}

inline deadlock lock_cycle(const wire::AcquireLock& asked, const std::vector<std::string>& cycle) {
  return deadlock({.code = "VOW-5042",
                   .what = fmt::format("deadlock: the caller wants the lock '{}', which the caller holds",
                                       fmt::join(cycle, "', whose holder waits for '")),
                   .hint = "release what it holds and begin again; take locks in the same order everywhere",
                   .xid = asked.xid,
                   .retryable = true});
}

inline lock_lost lock_is_lost(const std::string& xid, const std::string& name, const std::string& why) {
  return lock_lost({.code = "VOW-5043",
                    .what = fmt::format("the lock '{}' is lost: {}", name, why),
                    .hint = "take the lock anew, and read again whatever was read under the old one",
                    .xid = xid});
}

inline rolled_back lock_without_transaction(const wire::AcquireLock& asked) {
  return rolled_back(
      {.code = "VOW-5044",
       .what = fmt::format("the transaction ended, or lost its lease, while it asked for the lock '{}'",
                           asked.name),
       .hint = "run it again",
       .xid = asked.xid,
       .retryable = true});
}

}  // namespace vow::sdk
