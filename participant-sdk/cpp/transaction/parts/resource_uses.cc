#include "participant-sdk/cpp/transaction/parts/resource_uses.h"

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

void ResourceUses::join(const Uses& received) { known_ = received; }

bool ResourceUses::has_shared_branch(const Gate::Lock&, const std::string& resource) const {
  const auto known = known_.find(use_name(resource));
  return known != known_.end() && known->second.kind == Use::Kind::shared;
}

void ResourceUses::check_begin(const Gate::Lock&, const std::string& resource, Use::Kind kind) const {
  const std::string name = use_name(resource);
  if (context_.calls != call_mode::separate && conflicts_with_known_use(name, kind)) {
    throw_second_use(name, context_.calls);
  }
}

void ResourceUses::add_branch(const Gate::Lock& lock, const std::string& resource, Use::Kind kind) {
  check_begin(lock, resource, kind);
  open_[use_name(resource)].may_write = kind != Use::Kind::read;
}

void ResourceUses::check_branch(const Gate::Lock&, const std::string& resource) const {
  const auto branch = open_.find(use_name(resource));
  const bool is_stale = branch != open_.end() && branch->second.is_stale;
  if (is_stale && context_.calls != call_mode::separate) throw unshared_use(context_.xid, branch->first);
}

// An open branch is listed as written even if it is shared, because a callback cannot continue it while it is in use.
Uses ResourceUses::for_request(const Gate::Lock&) const {
  Uses listed = known_;
  std::erase_if(listed, [](const auto& element) { return element.second.kind == Use::Kind::read; });

  for (const auto& [name, branch] : open_) {
    if (branch.may_write) listed[name] = {Use::Kind::written};
  }
  return listed;
}

void ResourceUses::add_response(const Gate::Lock&, const Uses& listed, call_mode mode,
                                std::uint32_t responses_before) {
  if (mode != call_mode::separate) check_response(listed, mode, responses_before);

  ++responses_;
  for (const auto& [name, use] : listed) {
    merge_use(known_, name, use);
    merge_use(of_calls_, name, use);

    if (use.kind == Use::Kind::read) {
      last_read_[name] = responses_;
    } else if (const auto branch = open_.find(name); branch != open_.end()) {
      branch->second.is_stale = true;
    }
  }
}

void ResourceUses::check_response(const Uses& listed, call_mode mode, std::uint32_t responses_before) const {
  for (const auto& [name, use] : listed) {
    if (conflicts_with_open_branch(name, use.kind)) throw unshared_use(context_.xid, name);

    // A concurrent call has read the resource, and may have missed this call's write.
    const auto read = last_read_.find(name);
    const bool was_read_meanwhile = read != last_read_.end() && read->second > responses_before;
    const bool was_missed = was_read_meanwhile && use.kind != Use::Kind::read;
    if (was_missed || conflicts_with_known_use(name, use.kind)) throw_second_use(name, mode);
  }
}

// A read-only branch conflicts with a write too. The application may have kept its handle, so check_branch() would miss
// the next statement.
bool ResourceUses::conflicts_with_open_branch(const std::string& name, Use::Kind kind) const {
  const auto branch = open_.find(name);
  return branch != open_.end() && (branch->second.may_write || kind != Use::Kind::read);
}

bool ResourceUses::conflicts_with_known_use(const std::string& name, Use::Kind kind) const {
  const auto known = known_.find(name);
  if (known == known_.end() || known->second.kind == Use::Kind::read) return false;

  const bool continues_shared_branch = known->second.kind == Use::Kind::shared && kind == Use::Kind::shared;
  return !continues_shared_branch;
}

void ResourceUses::throw_second_use(const std::string& name, call_mode mode) const {
  if (mode == call_mode::single) throw repeated_use(context_.xid, name);
  throw unshared_use(context_.xid, name);
}

}  // namespace vow::sdk
