#include "coordinator/state/machine/command.h"

#include <limits>
#include <tuple>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "coordinator/state/machine/record_fields.h"

namespace vow::machine {

// The extension omits the fields that decode_decide() derives from the core.
void map_fields(auto& codec, Is<sagas::StartSaga> auto& v) { map_fields(codec, v.definition); }
void map_fields(auto& codec, Is<sagas::TransactionalStep> auto& v) {
  schema::TransactionalStep(codec, v.saga, v.task.step, v.task.compensation, v.output);
}
void map_fields(auto& codec, Is<Decide> auto& v) {
  schema::DecideExtension(codec, v.sagas, v.step, v.labels);
}

namespace {

using schema::CommandKind;

template <class T>
struct KindOf {
  CommandKind kind;
};

// The commands that consist of a single Thrift struct.
constexpr std::tuple struct_commands{
    KindOf<txn::Finish>{CommandKind::finish},
    KindOf<txn::AdvanceTime>{CommandKind::advance_time},
    KindOf<txn::ForceBranch>{CommandKind::force_branch},
    KindOf<Bootstrap>{CommandKind::bootstrap},
    KindOf<UpdateMember>{CommandKind::update_member},
    KindOf<DeclareMembers>{CommandKind::declare_members},
    KindOf<RemoveMember>{CommandKind::remove_member},
    KindOf<Placement>{CommandKind::set_placement},
    KindOf<txn::ResetTime>{CommandKind::reset_time},
    KindOf<txn::BeginEpoch>{CommandKind::begin_epoch},
    KindOf<txn::ForceOutcome>{CommandKind::force_outcome},
    KindOf<FinishRecovery>{CommandKind::finish_recovery},
    KindOf<RecordBackup>{CommandKind::record_backup},
    KindOf<sagas::CompleteStep>{CommandKind::complete_step},
    KindOf<sagas::CompensateStep>{CommandKind::compensate_step},
    KindOf<sagas::AbortSaga>{CommandKind::abort_saga},
    KindOf<sagas::AdministerSaga>{CommandKind::administer_saga},
    KindOf<sagas::AddStep>{CommandKind::add_step},
    KindOf<sagas::CloseSaga>{CommandKind::close_saga},
    KindOf<sagas::FireTimer>{CommandKind::fire_timer},
    KindOf<sagas::SignalSaga>{CommandKind::signal_saga},
    KindOf<sagas::ExpireKeys>{CommandKind::expire_keys},
    KindOf<locks::OpenLease>{CommandKind::open_lease},
    KindOf<locks::EndLease>{CommandKind::end_lease},
    KindOf<locks::AcquireLock>{CommandKind::acquire_lock},
    KindOf<locks::ReleaseLock>{CommandKind::release_lock},
    KindOf<locks::RevokeLock>{CommandKind::revoke_lock},
    KindOf<access::Grant>{CommandKind::set_grant},
    KindOf<access::RemoveGrant>{CommandKind::remove_grant},
    KindOf<access::Token>{CommandKind::add_token},
    KindOf<access::RevokeToken>{CommandKind::revoke_token},
    KindOf<registered::Open>{CommandKind::open_registered},
    KindOf<registered::Register>{CommandKind::register_branch},
    KindOf<registered::UpdateBranch>{CommandKind::update_branch},
    KindOf<registered::Conclude>{CommandKind::conclude},
    KindOf<registered::ReleaseRows>{CommandKind::release_rows},
    KindOf<registered::Force>{CommandKind::force_registered},
    KindOf<RememberedResource>{CommandKind::remember_resource},
    KindOf<ForgetResource>{CommandKind::forget_resource},
};

// The encoding of a struct without fields. Most decisions have no extension, and bypass Thrift.
constexpr std::string_view empty_extension("\0", 1);

std::string encode_decide(const Decide& decide) {
  VOW_CHECK(decide.branches.size() <= std::numeric_limits<std::uint16_t>::max(), "a decision has {} branches",
            decide.branches.size());

  ByteWriter out;
  out.reserve(64 + decide.name.size() + 32 * decide.branches.size());  // enough for short resource names
  out.u8(static_cast<std::uint8_t>(CommandKind::decide));
  out.u64(decide.timestamp_ms);
  write_xid(out, decide.xid);
  out.bytes(decide.name);

  out.fixed(static_cast<std::uint16_t>(decide.branches.size()));
  for (const txn::ProposedBranch& branch : decide.branches) {
    const std::string_view branch_name = branch.preparation.branch.view();
    out.u8(static_cast<std::uint8_t>(branch_name.size()));
    for (const char c : branch_name) out.u8(static_cast<std::uint8_t>(c));
    out.u64(branch.preparation.nonce.value());
    out.bytes(branch.resource);
  }

  const bool has_extension = !decide.sagas.empty() || decide.step || !decide.labels.empty();
  if (!has_extension) return out.take() + empty_extension[0];
  return encode_struct(decide, out.take());
}

bool decode_decide(std::string_view bytes, Decide& decide) {
  ByteReader in(bytes);
  decide.timestamp_ms = in.u64();
  const auto xid = read_xid(in);
  if (!xid) return false;
  decide.xid = *xid;
  decide.name = in.bytes();

  // Every branch takes at least one byte, which bounds the allocation.
  const std::size_t branch_count = in.fixed<std::uint16_t>();
  if (branch_count > in.remaining()) return false;
  decide.branches.resize(branch_count);
  for (txn::ProposedBranch& branch : decide.branches) {
    std::string text(in.u8(), '\0');
    for (char& c : text) c = static_cast<char>(in.u8());
    const auto branch_name = txn::BranchName::parse(text);
    if (!branch_name) return false;
    branch.preparation = {*branch_name, txn::Nonce(in.u64())};
    branch.resource = in.bytes();
    if (branch.resource.empty()) return false;  // in a snapshot, an empty name marks an unused number
  }

  // A truncated core leaves no bytes, which is not a valid extension.
  const std::string_view extension = bytes.substr(bytes.size() - in.remaining());
  if (extension == empty_extension) return true;
  if (!decode_struct(extension, decide)) return false;

  // Fill in the fields that the extension omits.
  std::uint32_t index = 0;
  for (sagas::StartSaga& start : decide.sagas) {
    start.saga = {decide.xid, index};
    ++index;
    start.start_time_ms = decide.timestamp_ms;
  }
  if (decide.step) decide.step->xid = decide.xid;
  return true;
}

template <class T>
std::string encode_alternative(const T& command) {
  if constexpr (Is<T, Decide>) {
    return encode_decide(command);
  } else if constexpr (Is<T, locks::Record> || Is<T, access::Record> || Is<T, registered::Record>) {
    return std::visit([](const auto& record) { return encode_alternative(record); }, command);
  } else {
    return encode_struct(command, {static_cast<char>(std::get<KindOf<T>>(struct_commands).kind)});
  }
}

template <class T>
std::string describe_alternative([[maybe_unused]] const T& command) {
  if constexpr (Is<T, locks::Record> || Is<T, access::Record> || Is<T, registered::Record>) {
    return std::visit([](const auto& record) { return describe_alternative(record); }, command);
  } else if constexpr (requires { command.saga; }) {
    return "saga " + to_string(command.saga);
  } else if constexpr (requires { command.request; }) {
    return fmt::format("request {} of lease {}", command.request.request_id,
                       command.request.lease_id.value());
  } else if constexpr (requires { command.xid; }) {
    return "transaction " + to_string(command.xid);
  } else if constexpr (Is<T, locks::EndLease>) {
    return fmt::format("lease {}", command.lease_id.value());
  } else if constexpr (Is<T, locks::RevokeLock>) {
    return "lock " + command.name;
  } else if constexpr (Is<T, RememberedResource> || Is<T, ForgetResource>) {
    return "resource " + command.name;
  } else if constexpr (requires { command.id; }) {
    return "token " + command.id;
  } else if constexpr (requires { command.principal; }) {
    return "principal " + command.principal;
  } else if constexpr (requires { command.node_id; }) {
    return "node " + to_string(command.node_id);
  } else {
    return "the cluster";
  }
}

}  // namespace

std::string describe_object(const Command& command) {
  return std::visit([](const auto& alternative) { return describe_alternative(alternative); }, command);
}

std::string encode(const Command& command) {
  return std::visit([](const auto& alternative) { return encode_alternative(alternative); }, command);
}

std::optional<Command> decode(std::string_view bytes) {
  std::optional<Command> command;
  if (bytes.empty()) return command;
  const auto kind = static_cast<CommandKind>(bytes.front());
  bytes.remove_prefix(1);

  if (kind == CommandKind::decide) {
    command.emplace(std::in_place_type<Decide>);
    if (!decode_decide(bytes, std::get<Decide>(*command))) command.reset();
    return command;
  }

  const auto decode_if_kind = [&]<class T>(KindOf<T> candidate) {
    if (candidate.kind != kind) return;
    T value;
    if (decode_struct(bytes, value)) command = std::move(value);
  };
  std::apply([&](auto... candidates) { (decode_if_kind(candidates), ...); }, struct_commands);
  return command;
}

bool is_update_member(std::string_view bytes) {
  return bytes.starts_with(static_cast<char>(CommandKind::update_member));
}

}  // namespace vow::machine
