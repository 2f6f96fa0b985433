#include "broker/rules/formats/protobuf.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <bit>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/rules/formats/protobuf_wire.h"

namespace skein::rules {
namespace {

class ProtobufReader {
 public:
  using Type = google::protobuf::Descriptor;
  using Field = google::protobuf::FieldDescriptor;
  using Occurrences = std::span<const WireField>;

  explicit ProtobufReader(Decoding* out) : out_(*out) {}

  // A message that occurs several times is merged.
  void WriteMessage(const Type& type, Occurrences parts) {
    const WireFields fields = ReadKnownFields(type, parts);
    out_.Open('{');
    out_.Spend(type.field_count());
    for (int i = 0; i < type.field_count() && out_.ok(); ++i) {
      const Field& field = *type.field(i);
      const Occurrences found = OccurrencesOf(field, fields);
      if (found.empty() && field.is_required())
        out_.Fail({}, "the required field " + field.full_name() + " is missing");
      if (found.empty() && field.has_presence()) continue;
      out_.Key(field.name());
      WriteField(field, found);
    }
    out_.Close('}');
  }

 private:
  static WireType WireTypeOf(const Field& field) {
    switch (field.type()) {
      case Field::TYPE_DOUBLE:
      case Field::TYPE_FIXED64:
      case Field::TYPE_SFIXED64:
        return WireType::kFixed64;
      case Field::TYPE_FLOAT:
      case Field::TYPE_FIXED32:
      case Field::TYPE_SFIXED32:
        return WireType::kFixed32;
      case Field::TYPE_STRING:
      case Field::TYPE_BYTES:
      case Field::TYPE_MESSAGE:
        return WireType::kSized;
      default:
        return WireType::kVarint;
    }
  }

  static bool IsPacked(const Field& field, const WireField& value) {
    return field.is_packable() && value.type == WireType::kSized;
  }

  static Occurrences OccurrencesOf(const Field& field, const WireFields& sorted) {
    const auto number = static_cast<uint32_t>(field.number());
    const auto first = std::partition_point(
        sorted.begin(), sorted.end(), [number](const auto& each) { return each.number < number; });
    return {first, std::find_if(first, sorted.end(),
                                [number](const auto& each) { return each.number != number; })};
  }

  // Sorted by their numbers. A member of a oneof replaces the members before it.
  WireFields ReadKnownFields(const Type& type, Occurrences parts) {
    constexpr uint32_t kReplaced = UINT32_MAX;
    WireFields fields;
    for (const WireField& part : parts)
      ReadWireFields(part.bytes, &fields, &out_);
    std::vector<uint32_t> members(type.real_oneof_decl_count());
    for (auto each = fields.rbegin(); each != fields.rend(); ++each) {
      const Field* const field = type.FindFieldByNumber(static_cast<int>(each->number));
      if (field == nullptr) {
        out_.NoteUnknown(each->number, type.name());
      } else if (each->type != WireTypeOf(*field) && !IsPacked(*field, *each)) {
        out_.Fail(each->bytes, absl::StrCat("field ", each->number, " is no ", field->type_name(),
                                            ", as the schema has it for ", field->full_name()));
      } else if (field->real_containing_oneof() != nullptr) {
        uint32_t& member = members[field->real_containing_oneof()->index()];
        if (member != 0 && member != each->number) each->number = kReplaced;
        member = each->number;
      }
    }
    const auto by_number = [](const auto& a, const auto& b) { return a.number < b.number; };
    if (!std::is_sorted(fields.begin(), fields.end(), by_number))
      std::stable_sort(fields.begin(), fields.end(), by_number);
    return fields;
  }

  void WriteField(const Field& field, Occurrences found) {
    if (field.is_map()) return WriteMap(*field.message_type(), found);
    if (field.is_repeated()) return WriteList(field, found);
    if (field.type() == Field::TYPE_MESSAGE) return WriteMessage(*field.message_type(), found);
    WriteValue(field, found.empty() ? WireField() : found.back());
  }

  void WriteList(const Field& field, Occurrences found) {
    out_.Open('[');
    for (const WireField& each : found) {
      if (!out_.ok()) break;
      std::string_view packed = IsPacked(field, each) ? each.bytes : "";
      if (!IsPacked(field, each)) WriteValue(field, each);
      while (!packed.empty() && out_.ok())
        WriteValue(field, TakeWireValue(WireTypeOf(field), &packed, &out_));
    }
    out_.Close(']');
  }

  static std::string IdentityOfKey(const Field& key, Occurrences found) {
    const WireField value = found.empty() ? WireField() : found.back();
    if (key.type() == Field::TYPE_STRING) return std::string(value.bytes);
    if (key.type() == Field::TYPE_BOOL) return value.bits == 0 ? "false" : "true";
    const bool wide =
        key.cpp_type() == Field::CPPTYPE_INT64 || key.cpp_type() == Field::CPPTYPE_UINT64;
    return absl::StrCat(wide ? value.bits : static_cast<uint32_t>(value.bits));
  }

  // The last entry of a key counts.
  void WriteMap(const Type& entry, Occurrences found) {
    const Field& key = *entry.map_key();
    std::set<std::string> seen;
    std::vector<WireFields> newest_first;
    for (size_t i = found.size(); i > 0 && out_.ok(); --i) {
      WireFields fields = ReadKnownFields(entry, found.subspan(i - 1, 1));
      if (seen.insert(IdentityOfKey(key, OccurrencesOf(key, fields))).second)
        newest_first.push_back(std::move(fields));
    }
    out_.Open('{');
    for (auto each = newest_first.rbegin(); each != newest_first.rend() && out_.ok(); ++each) {
      WriteField(key, OccurrencesOf(key, *each));
      out_.MakeKey({});
      WriteField(*entry.map_value(), OccurrencesOf(*entry.map_value(), *each));
    }
    out_.Close('}');
  }

  void WriteEnum(const Field& field, uint64_t bits) {
    const auto* const known = field.enum_type()->FindValueByNumber(static_cast<int32_t>(bits));
    known != nullptr ? out_.Text(known->name()) : out_.Signed(bits, 4);
  }

  void WriteValue(const Field& field, const WireField& value) {
    const auto low = static_cast<uint32_t>(value.bits);
    const auto unzigzag = [](uint64_t bits) { return (bits >> 1U) ^ (0 - (bits & 1U)); };
    switch (field.cpp_type()) {
      case Field::CPPTYPE_INT32:
        return out_.Signed(field.type() == Field::TYPE_SINT32 ? unzigzag(low) : low, 4);
      case Field::CPPTYPE_INT64:
        return out_.Signed(field.type() == Field::TYPE_SINT64 ? unzigzag(value.bits) : value.bits,
                           8);
      case Field::CPPTYPE_UINT32:
        return out_.Unsigned(low);
      case Field::CPPTYPE_UINT64:
        return out_.Unsigned(value.bits);
      case Field::CPPTYPE_FLOAT:
        return out_.Float(std::bit_cast<float>(low));
      case Field::CPPTYPE_DOUBLE:
        return out_.Double(std::bit_cast<double>(value.bits));
      case Field::CPPTYPE_BOOL:
        return out_.Bool(value.bits != 0);
      case Field::CPPTYPE_ENUM:
        return WriteEnum(field, value.bits);
      case Field::CPPTYPE_STRING:
        return field.type() == Field::TYPE_BYTES ? out_.Bytes(value.bytes) : out_.Text(value.bytes);
      case Field::CPPTYPE_MESSAGE:
        return WriteMessage(*field.message_type(), {&value, 1});
    }
  }

  Decoding& out_;
};

}  // namespace

void DecodeProtobuf(const google::protobuf::Descriptor& type, std::string_view payload,
                    Decoding* out) {
  const WireField whole{.bytes = payload};
  ProtobufReader(out).WriteMessage(type, {&whole, 1});
}

}  // namespace skein::rules
