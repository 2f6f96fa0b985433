// Sparkplug B as JSON; see decoders.h. The numbers are those of chapter 6 of its specification.
#include <algorithm>
#include <array>
#include <bit>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/routing/topic.h"
#include "broker/rules/formats/decoders.h"
#include "broker/rules/formats/protobuf_wire.h"

namespace skein::rules {
namespace {

struct SparkplugType {
  enum Kind : uint8_t { kOther, kSigned, kUnsigned, kFloat, kBoolean, kString };

  const char* name;
  Kind kind = kOther;  // of the value, or of an array's elements
  uint8_t size = 0;    // in bytes
  bool array = false;
};

// By their numbers.
constexpr auto kSparkplugTypes = [] {
  using enum SparkplugType::Kind;
  return std::to_array<SparkplugType>({
      {nullptr},
      {"Int8", kSigned, 1},
      {"Int16", kSigned, 2},
      {"Int32", kSigned, 4},
      {"Int64", kSigned, 8},
      {"UInt8"},
      {"UInt16"},
      {"UInt32"},
      {"UInt64"},
      {"Float"},
      {"Double"},
      {"Boolean"},
      {"String"},
      {"DateTime"},
      {"Text"},
      {"UUID"},
      {"DataSet"},
      {"Bytes"},
      {"File"},
      {"Template"},
      {"PropertySet"},
      {"PropertySetList"},
      {"Int8Array", kSigned, 1, true},
      {"Int16Array", kSigned, 2, true},
      {"Int32Array", kSigned, 4, true},
      {"Int64Array", kSigned, 8, true},
      {"UInt8Array", kUnsigned, 1, true},
      {"UInt16Array", kUnsigned, 2, true},
      {"UInt32Array", kUnsigned, 4, true},
      {"UInt64Array", kUnsigned, 8, true},
      {"FloatArray", kFloat, 4, true},
      {"DoubleArray", kFloat, 8, true},
      {"BooleanArray", kBoolean, 0, true},
      {"StringArray", kString, 0, true},
      {"DateTimeArray", kUnsigned, 8, true},
  });
}();

// The levels behind spBv1.0, before which a tenant's prefix may stand. Empty for another topic.
std::vector<std::string_view> SparkplugLevels(std::string_view topic) {
  std::vector<std::string_view> levels;
  for (routing::LevelIterator it(topic); !it.done(); it.Next())
    levels.push_back(it.level());
  for (const size_t count : {4U, 3U, 2U}) {
    if (levels.size() > count && levels[levels.size() - count - 1] == "spBv1.0")
      return {levels.end() - static_cast<ptrdiff_t>(count), levels.end()};
  }
  return {};
}

class SparkplugReader {
 public:
  explicit SparkplugReader(Decoding* out) : out_(*out) {}

  void WritePayload(std::string_view topic, std::string_view payload) {
    enum : uint32_t { kTime = 1, kMetrics, kSeq, kUuid, kBody };
    const WireFields fields = Read(payload);
    for (const WireField& field : fields) {
      if (field.number > kBody) out_.NoteUnknown(field.number, "Payload");
    }
    const WireField* const uuid = Find(fields, kUuid, WireType::kSized);
    if (uuid != nullptr && uuid->bytes == "SPBV1.0_COMPRESSED")
      return out_.Fail({}, "compressed payloads are not supported");
    time_ = Find(fields, kTime, WireType::kVarint);
    out_.Open('{');
    WriteTopic(topic);
    WriteUnsigned("seq", Find(fields, kSeq, WireType::kVarint));
    WriteUnsigned("time_ms", time_);
    WriteMetrics(fields, kMetrics);
    if (uuid != nullptr) WriteText("uuid", uuid);
    if (const WireField* const body = Find(fields, kBody, WireType::kSized)) {
      out_.Key("body");
      out_.Bytes(body->bytes);
    }
    out_.Close('}');
  }

 private:
  // Metrics, properties, parameters and cells number their values in this order.
  enum Slot : uint8_t { kInt, kLong, kFloat, kDouble, kBoolean, kString, kSlots };

  WireFields Read(std::string_view message) {
    WireFields fields;
    ReadWireFields(message, &fields, &out_);
    return fields;
  }

  bool Has(const WireField& field, WireType type) {
    if (field.type != type)
      out_.Fail(field.bytes,
                absl::StrCat("field ", field.number, " has another type in Sparkplug"));
    return out_.ok();
  }

  // Returns the last occurrence, or null.
  const WireField* Find(const WireFields& fields, uint32_t number, WireType type) {
    const auto found = std::find_if(fields.rbegin(), fields.rend(),
                                    [number](const auto& each) { return each.number == number; });
    return found != fields.rend() && Has(*found, type) ? &*found : nullptr;
  }

  uint64_t NumberOr0(const WireFields& fields, uint32_t number) {
    const WireField* const found = Find(fields, number, WireType::kVarint);
    return found == nullptr ? 0 : found->bits;
  }

  // Of a repeated message or text.
  std::vector<std::string_view> All(const WireFields& fields, uint32_t number) {
    std::vector<std::string_view> all;
    for (const WireField& field : fields) {
      if (field.number == number && Has(field, WireType::kSized)) all.push_back(field.bytes);
    }
    return all;
  }

  static const SparkplugType& TypeOf(uint64_t number) {
    return kSparkplugTypes[number < kSparkplugTypes.size() ? number : 0];
  }

  void WriteUnsigned(const char* key, const WireField* field) {
    out_.Key(key);
    field == nullptr ? out_.Null() : out_.Unsigned(field->bits);
  }

  void WriteText(const char* key, const WireField* field) {
    out_.Key(key);
    field == nullptr ? out_.Null() : out_.Text(field->bytes);
  }

  void WriteTopic(std::string_view topic) {
    constexpr std::array kNames = {"group", "event", "node", "device"};
    const std::vector<std::string_view> levels = SparkplugLevels(topic);
    for (size_t i = 0; i < kNames.size(); ++i) {
      out_.Key(kNames[i]);
      i < levels.size() ? out_.Text(levels[i]) : out_.Null();
    }
  }

  // first: the number of the field for Slot::kInt. as_number: booleans are 0 and 1, and texts null.
  void WriteScalar(const WireFields& fields, uint32_t first, const SparkplugType& type,
                   bool as_number = false) {
    using enum WireType;
    constexpr std::array kWireTypes = {kVarint, kVarint, kFixed32, kFixed64, kVarint, kSized};
    const auto found = std::find_if(fields.rbegin(), fields.rend(), [first](const auto& each) {
      return each.number >= first && each.number < first + kSlots;
    });
    if (found == fields.rend() || !Has(*found, kWireTypes[found->number - first]))
      return out_.Null();
    const uint32_t slot = found->number - first;
    const uint64_t bits = slot == kInt ? static_cast<uint32_t>(found->bits) : found->bits;
    if (slot == kString) return as_number ? out_.Null() : out_.Text(found->bytes);
    if (slot == kBoolean) return as_number ? out_.Unsigned(bits != 0) : out_.Bool(bits != 0);
    if (slot == kFloat || slot == kDouble) return WriteFraction(bits, found->bytes.size());
    // Data messages usually lack the type. Small negative values are more common than huge ones.
    if (type.name == nullptr)
      return out_.Signed(bits, slot == kInt ? sizeof(int32_t) : sizeof(int64_t));
    // Libraries extend the sign of a narrow integer to 32 or 64 bits, or not at all.
    type.kind == SparkplugType::kSigned ? out_.Signed(bits, type.size) : out_.Unsigned(bits);
  }

  void WriteFraction(uint64_t bits, size_t size) {
    size == sizeof(float) ? out_.Float(std::bit_cast<float>(static_cast<uint32_t>(bits)))
                          : out_.Double(std::bit_cast<double>(bits));
  }

  void WriteBooleans(std::string_view bytes) {
    const uint64_t count = out_.TakeLittleEndian(&bytes, 4);
    const std::string_view packed = out_.Take(&bytes, (count + 7) / 8);
    for (uint64_t i = 0; i < count && out_.ok(); ++i)
      out_.Bool((static_cast<uint8_t>(packed[i / 8]) & (0x80U >> (i % 8))) != 0);
  }

  void WriteElement(std::string_view* bytes, const SparkplugType& type) {
    if (type.kind == SparkplugType::kString) {
      const std::string_view text = out_.Take(bytes, std::min(bytes->find('\0'), bytes->size()));
      out_.Take(bytes, 1);
      return out_.Text(text);
    }
    const uint64_t bits = out_.TakeLittleEndian(bytes, type.size);
    if (type.kind == SparkplugType::kFloat) return WriteFraction(bits, type.size);
    type.kind == SparkplugType::kSigned ? out_.Signed(bits, type.size) : out_.Unsigned(bits);
  }

  void WriteArray(std::string_view bytes, const SparkplugType& type) {
    out_.Open('[');
    if (type.kind == SparkplugType::kBoolean) WriteBooleans(bytes);
    while (type.kind != SparkplugType::kBoolean && !bytes.empty() && out_.ok())
      WriteElement(&bytes, type);
    out_.Close(']');
  }

  std::vector<uint64_t> NumbersIn(const WireFields& fields, uint32_t number) {
    std::vector<uint64_t> numbers;
    for (const WireField& field : fields) {
      if (field.number != number) continue;
      if (field.type != WireType::kSized) Has(field, WireType::kVarint);
      for (std::string_view rest = field.bytes; !rest.empty() && out_.ok();)
        numbers.push_back(TakeWireValue(WireType::kVarint, &rest, &out_).bits);
    }
    return numbers;
  }

  // A list with an object for each row.
  void WriteDataSet(std::string_view message) {
    enum : uint32_t { kColumns = 2, kTypes, kRows };
    enum : uint32_t { kCells = 1, kFirstOfCell = 1 };
    const WireFields fields = Read(message);
    const std::vector<std::string_view> columns = All(fields, kColumns);
    const std::vector<uint64_t> types = NumbersIn(fields, kTypes);
    out_.Open('[');
    for (const std::string_view row : All(fields, kRows)) {
      const std::vector<std::string_view> cells = All(Read(row), kCells);
      if (cells.size() != columns.size() || types.size() != columns.size())
        out_.Fail(row, "a data set's row does not fit its columns");
      out_.Open('{');
      for (size_t i = 0; i < cells.size() && out_.ok(); ++i) {
        out_.Key(columns[i]);
        WriteScalar(Read(cells[i]), kFirstOfCell, TypeOf(types[i]));
      }
      out_.Close('}');
    }
    out_.Close(']');
  }

  void WriteTemplate(std::string_view message) {
    enum : uint32_t { kVersion = 1, kMetrics, kParameters, kReference, kIsDefinition };
    enum : uint32_t { kName = 1, kType, kFirstOfParameter };
    const WireFields fields = Read(message);
    out_.Open('{');
    WriteText("template", Find(fields, kReference, WireType::kSized));
    WriteText("version", Find(fields, kVersion, WireType::kSized));
    out_.Key("definition");
    out_.Bool(NumberOr0(fields, kIsDefinition) != 0);
    out_.Key("parameters");
    out_.Open('{');
    for (const std::string_view bytes : All(fields, kParameters)) {
      const WireFields parameter = Read(bytes);
      const WireField* const name = Find(parameter, kName, WireType::kSized);
      out_.Key(name == nullptr ? "" : name->bytes);
      WriteScalar(parameter, kFirstOfParameter, TypeOf(NumberOr0(parameter, kType)));
    }
    out_.Close('}');
    WriteMetrics(fields, kMetrics);
    out_.Close('}');
  }

  void WriteProperty(std::string_view message) {
    enum : uint32_t { kType = 1, kIsNull, kFirstOfProperty, kSet = 9, kListOfSets };
    enum : uint32_t { kSets = 1 };
    const WireFields fields = Read(message);
    if (NumberOr0(fields, kIsNull) != 0) return out_.Null();
    if (const WireField* const set = Find(fields, kSet, WireType::kSized))
      return WriteProperties(set->bytes);
    const WireField* const list = Find(fields, kListOfSets, WireType::kSized);
    if (list == nullptr)
      return WriteScalar(fields, kFirstOfProperty, TypeOf(NumberOr0(fields, kType)));
    out_.Open('[');
    for (const std::string_view each : All(Read(list->bytes), kSets))
      WriteProperties(each);
    out_.Close(']');
  }

  void WriteProperties(std::string_view message) {
    enum : uint32_t { kKeys = 1, kValues };
    const WireFields fields = Read(message);
    const std::vector<std::string_view> keys = All(fields, kKeys);
    const std::vector<std::string_view> values = All(fields, kValues);
    if (keys.size() != values.size()) out_.Fail(message, "properties lack a key or a value");
    out_.Open('{');
    for (size_t i = 0; i < keys.size() && out_.ok(); ++i) {
      out_.Key(keys[i]);
      WriteProperty(values[i]);
    }
    out_.Close('}');
  }

  void WriteValueAndNumber(const WireFields& metric, const SparkplugType& type) {
    enum : uint32_t { kIsNull = 7, kFirstOfMetric = 10, kBytes = 16, kDataSet, kTemplate };
    const WireFields none;
    const WireFields& fields = NumberOr0(metric, kIsNull) != 0 ? none : metric;
    out_.Key("value");
    if (const WireField* const bytes = Find(fields, kBytes, WireType::kSized)) {
      type.array ? WriteArray(bytes->bytes, type) : out_.Bytes(bytes->bytes);
    } else if (const WireField* const table = Find(fields, kDataSet, WireType::kSized)) {
      WriteDataSet(table->bytes);
    } else if (const WireField* const nested = Find(fields, kTemplate, WireType::kSized)) {
      WriteTemplate(nested->bytes);
    } else {
      WriteScalar(fields, kFirstOfMetric, type);
    }
    out_.Key("number");
    WriteScalar(fields, kFirstOfMetric, type, /*as_number=*/true);
  }

  void WriteMetric(std::string_view message) {
    enum : uint32_t { kName = 1, kAlias, kTime, kType, kHistorical, kProperties = 9 };
    const WireFields fields = Read(message);
    const SparkplugType& type = TypeOf(NumberOr0(fields, kType));
    const WireField* const name = Find(fields, kName, WireType::kSized);
    const WireField* const time = Find(fields, kTime, WireType::kVarint);
    out_.Open('{');
    WriteText("name", name == nullptr || name->bytes.empty() ? nullptr : name);
    WriteUnsigned("alias", Find(fields, kAlias, WireType::kVarint));
    out_.Key("type");
    type.name == nullptr ? out_.Null() : out_.Text(type.name);
    WriteValueAndNumber(fields, type);
    WriteUnsigned("time_ms", time != nullptr ? time : time_);
    out_.Key("historical");
    out_.Bool(NumberOr0(fields, kHistorical) != 0);
    if (const WireField* const properties = Find(fields, kProperties, WireType::kSized)) {
      out_.Key("properties");
      WriteProperties(properties->bytes);
    }
    out_.Close('}');
  }

  void WriteMetrics(const WireFields& fields, uint32_t number) {
    out_.Key("metrics");
    out_.Open('[');
    for (const std::string_view metric : All(fields, number)) {
      if (out_.ok()) WriteMetric(metric);
    }
    out_.Close(']');
  }

  Decoding& out_;
  const WireField* time_ = nullptr;  // of the payload
};

}  // namespace

void DecodeSparkplug(std::string_view topic, std::string_view payload, Decoding* out) {
  SparkplugReader(out).WritePayload(topic, payload);
}

bool IsSparkplugState(std::string_view topic) {
  const std::vector<std::string_view> levels = SparkplugLevels(topic);
  return levels.size() == 2 ? levels[0] == "STATE" : topic.starts_with("STATE/");
}

}  // namespace skein::rules
