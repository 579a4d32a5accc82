#include "coordinator/raft/configuration.h"

#include <algorithm>
#include <vector>

#include "common/base/bug_injection.h"
#include "common/base/bytes.h"
#include "common/base/limits.h"

namespace vow::raft {
namespace {

std::uint64_t majority_value(const std::set<NodeId>& voters,
                             const std::function<std::uint64_t(NodeId)>& value) {
  if (voters.empty()) return 0;

  std::vector<std::uint64_t> values;
  values.reserve(voters.size());
  for (const NodeId voter : voters) values.push_back(value(voter));
  std::sort(values.begin(), values.end(), std::greater<>());

  // A majority of the voters have at least this value.
  return values[voters.size() / 2];
}

void encode_nodes(ByteWriter& out, const std::set<NodeId>& nodes) {
  out.u32(static_cast<std::uint32_t>(nodes.size()));
  for (const NodeId node : nodes) out.u64(node.value());
}

bool decode_nodes(ByteReader& in, std::set<NodeId>& nodes) {
  const std::uint32_t count = in.u32();
  if (count > limits::max_members) return false;
  for (std::uint32_t i = 0; i < count; ++i) nodes.insert(NodeId(in.u64()));
  return in.ok() && nodes.size() == count && !nodes.contains(NodeId());
}

std::string join_ids(const std::set<NodeId>& nodes) {
  std::string text;
  for (const NodeId node : nodes) text += (text.empty() ? "" : " ") + to_string(node);
  return text;
}

}  // namespace

std::set<NodeId> Configuration::members() const {
  std::set<NodeId> all = voters;
  all.insert(voters_outgoing.begin(), voters_outgoing.end());
  all.insert(learners.begin(), learners.end());
  return all;
}

std::uint64_t Configuration::quorum_value(const std::function<std::uint64_t(NodeId)>& value) const {
  if (VOW_INJECTED_BUG(learner_counts_in_quorum)) return majority_value(members(), value);
  const std::uint64_t incoming = majority_value(voters, value);
  if (!joint() || VOW_INJECTED_BUG(outgoing_voters_ignored)) return incoming;
  return std::min(incoming, majority_value(voters_outgoing, value));
}

bool Configuration::is_quorum(const std::function<bool(NodeId)>& agrees) const {
  return quorum_value([&](NodeId node) { return std::uint64_t{agrees(node) ? 1U : 0U}; }) == 1;
}

std::string encode(const Configuration& configuration) {
  ByteWriter out;
  out.u32(configuration.version);
  encode_nodes(out, configuration.voters);
  encode_nodes(out, configuration.voters_outgoing);
  encode_nodes(out, configuration.learners);
  return out.take();
}

std::optional<Configuration> decode_configuration(std::string_view bytes) {
  ByteReader in(bytes);
  Configuration configuration;
  configuration.version = in.u32();
  const bool valid = decode_nodes(in, configuration.voters) &&
                     decode_nodes(in, configuration.voters_outgoing) &&
                     decode_nodes(in, configuration.learners) && in.at_end();
  if (!valid) return std::nullopt;
  return configuration;
}

std::string describe(const Configuration& configuration) {
  std::string text = join_ids(configuration.voters);
  if (configuration.joint()) text += " outgoing " + join_ids(configuration.voters_outgoing);
  if (!configuration.learners.empty()) text += ", learners " + join_ids(configuration.learners);
  return text;
}

}  // namespace vow::raft
