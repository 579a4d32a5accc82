#include "coordinator/state/machine/codec.h"

namespace vow::machine {

void write_xid(ByteWriter& out, const txn::Xid& xid) {
  out.u32(xid.cluster_id);
  out.u32(xid.epoch);
  out.u32(xid.term);
  out.u32(xid.timeout_s);
  out.u64(xid.begin_ms);
  out.u32(xid.session);
  out.u32(xid.sequence);
}

std::optional<txn::Xid> read_xid(ByteReader& in) {
  using txn::Xid;
  const Xid xid{.cluster_id = in.u32(),
                .epoch = in.u32(),
                .term = in.u32(),
                .timeout_s = in.u32(),
                .begin_ms = in.u64(),
                .session = in.u32(),
                .sequence = in.u32()};

  const bool fits = xid.epoch <= Xid::max_epoch && xid.term <= Xid::max_term &&
                    xid.timeout_s <= Xid::max_timeout_s && xid.begin_ms <= Xid::max_begin_ms &&
                    xid.session <= Xid::max_session && xid.sequence <= Xid::max_sequence;
  return fits ? std::optional(xid) : std::nullopt;
}

Encoder::Encoder() : buffer_(std::make_shared<TMemoryBuffer>()), protocol_(buffer_) {}

void Encoder::write(bool value) { protocol_.writeBool(value); }

void Encoder::write(const std::string& value) { protocol_.writeBinary(value); }

void Encoder::write(const txn::Xid& xid) {
  scratch_.clear();
  scratch_.reserve(sizeof(xid));
  write_xid(scratch_, xid);
  write(scratch_.view());
}

std::string Encoder::take(std::string prefix) {
  buffer_->appendBufferToString(prefix);
  buffer_->resetBuffer();
  return prefix;
}

// TMemoryBuffer does not write to a buffer that it only observes. No string or list can be longer than the
// input, and the protocol checks these limits before it allocates.
Decoder::Decoder(std::string_view bytes)
    : buffer_(std::make_shared<TMemoryBuffer>(
          reinterpret_cast<std::uint8_t*>(const_cast<char*>(bytes.empty() ? "" : bytes.data())),
          static_cast<std::uint32_t>(bytes.size()), TMemoryBuffer::OBSERVE)),
      protocol_(buffer_, static_cast<std::int32_t>(bytes.size()), static_cast<std::int32_t>(bytes.size())) {}

void Decoder::require(bool condition) {
  if (!condition) throw protocol::TProtocolException(protocol::TProtocolException::INVALID_DATA);
}

void Decoder::read(bool& value) { protocol_.readBool(value); }

void Decoder::read(std::string& value) { protocol_.readBinary(value); }

void Decoder::read(txn::Xid& xid) {
  ByteReader in(read_binary());
  const auto parsed = read_xid(in);
  require(parsed && in.at_end());
  xid = *parsed;
}

void Decoder::read(txn::BranchName& name) {
  const auto parsed = txn::BranchName::parse(read_binary());
  require(parsed.has_value());
  name = *parsed;
}

std::int32_t Decoder::read_i32() {
  std::int32_t number = 0;
  protocol_.readI32(number);
  return number;
}

std::uint64_t Decoder::read_u64() {
  std::int64_t number = 0;
  protocol_.readI64(number);
  return static_cast<std::uint64_t>(number);
}

std::string_view Decoder::read_binary() {
  read(scratch_);
  return scratch_;
}

std::uint32_t Decoder::read_list_header(protocol::TType element_type) {
  protocol::TType type = protocol::T_STOP;
  std::uint32_t size = 0;
  protocol_.readListBegin(type, size);
  require(type == element_type);
  return size;
}

void Decoder::read_field_header() { protocol_.readFieldBegin(scratch_, next_type_, next_id_); }

void Decoder::begin_struct() {
  protocol_.readStructBegin(scratch_);
  read_field_header();
}

// A field that is still unread is unknown, repeated or out of order.
void Decoder::end_struct() {
  require(next_type_ == protocol::T_STOP);
  protocol_.readStructEnd();
}

}  // namespace vow::machine
