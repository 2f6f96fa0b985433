#include "broker/admin/operations/codec.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "broker/access/auth/rule_text.h"
#include "broker/base/absl_view.h"
#include "broker/base/json_text.h"
#include "broker/base/time_text.h"

namespace skein::ops {
namespace {

using Kind = Type::Kind;

void* MemberOf(const Field& field, const void* object) {
  return static_cast<char*>(const_cast<void*>(object)) + field.offset;
}

bool IsOptional(const Type& type) {
  return type.kind == Kind::kOptional;
}

bool IsEmpty(const Type& container, const void* value) {
  bool empty = true;
  container.for_each(value,
                     [&empty](const std::string& /*key*/, void* /*element*/) { empty = false; });
  return empty;
}

// --- writing ---

// Emit() describes a value to one of these two.
class TreeSink {
 public:
  void Scalar(const auto& value) { Next() = value; }
  void Key(std::string_view name) { member_ = &(*open_.back())[std::string(name)]; }
  void Open(bool list) { open_.push_back(&(Next() = list ? Json::array() : Json::object())); }
  void Close(bool /*list*/) { open_.pop_back(); }

  Json Take() { return std::move(root_); }

 private:
  Json& Next() {
    if (open_.empty()) return root_;
    return open_.back()->is_array() ? open_.back()->emplace_back() : *member_;
  }

  Json root_;
  std::vector<Json*> open_;
  Json* member_ = nullptr;
};

// An answer is not printed from a tree, which would take most of a long list's time. Each value is
// followed by a comma, which a closing bracket replaces.
class LineSink {
 public:
  void Scalar(std::nullptr_t) { line_.append("null,"); }
  void Scalar(bool value) { line_.append(value ? "true," : "false,"); }
  void Scalar(int64_t value) { absl::StrAppend(&line_, value, ","); }
  void Scalar(uint64_t value) { absl::StrAppend(&line_, value, ","); }
  void Scalar(double value) { Scalar(Json(value)); }
  void Scalar(const Json& value) { line_.append(JsonText(value)).push_back(','); }
  void Scalar(std::string_view text) {
    for (const char each : text) {
      if (each < ' ' || each > '~' || each == '"' || each == '\\') return Scalar(Json(text));
    }
    line_.append(1, '"').append(text).append("\",");
  }
  void Key(std::string_view name) {
    Scalar(name);
    line_.back() = ':';
  }
  void Open(bool list) { line_.push_back(list ? '[' : '{'); }
  void Close(bool list) {
    if (line_.back() == ',') line_.pop_back();
    line_.append(list ? "]," : "},");
  }

  std::string Take() {
    line_.back() = '\n';
    return std::move(line_);
  }

 private:
  std::string line_;
};

template <class Sink>
void Emit(const Type& type, const void* value, Sink* sink);

template <class Sink>
void EmitContainer(const Type& type, const void* value, Sink* sink) {
  const bool list = type.kind == Kind::kList;
  const bool map = type.kind == Kind::kMap;
  if (!list && !map && IsEmpty(type, value)) return sink->Scalar(nullptr);
  if (list || map) sink->Open(list);
  type.for_each(value, [&](const std::string& key, void* element) {
    if (map) sink->Key(key);
    Emit(type.element(), element, sink);
  });
  if (list || map) sink->Close(list);
}

template <class Sink>
void EmitObject(const Type& type, const void* object, Sink* sink) {
  sink->Open(/*list=*/false);
  for (const Field& field : type.fields) {
    const void* const member = MemberOf(field, object);
    if (IsOptional(field.type()) && IsEmpty(field.type(), member)) continue;
    if (type.usage != Usage::kAnswer && HasDefault(type, field, object)) continue;
    sink->Key(field.name);
    Emit(field.type(), member, sink);
  }
  sink->Close(/*list=*/false);
}

template <class Sink>
void Emit(const Type& type, const void* value, Sink* sink) {
  switch (type.kind) {
    case Kind::kBool:
      return sink->Scalar(*static_cast<const bool*>(value));
    case Kind::kSigned:
      return sink->Scalar(static_cast<int64_t>(type.get(value)));
    case Kind::kUnsigned:
      return sink->Scalar(type.get(value));
    case Kind::kNumber:
      return sink->Scalar(*static_cast<const double*>(value));
    case Kind::kText:
      return sink->Scalar(std::string_view(*static_cast<const std::string*>(value)));
    case Kind::kEnum:
      return sink->Scalar(type.get(value) < type.names.size() ? type.names[type.get(value)]
                                                              : kUnknownName);
    case Kind::kTime:
      return sink->Scalar(std::string_view(TimeText(static_cast<const Time*>(value)->ms)));
    case Kind::kAny:
      return sink->Scalar(static_cast<const Any*>(value)->json());
    case Kind::kObject:
      return EmitObject(type, value, sink);
    default:
      return EmitContainer(type, value, sink);
  }
}

Json JsonOf(const Type& type, const void* value) {
  TreeSink tree;
  Emit(type, value, &tree);
  return tree.Take();
}

// --- reading ---

// Where a value stands, and which rules it has to keep.
struct Place {
  std::string path;  // "rules[2].action"; empty: it is the whole text
  FieldRules rules;
  bool in_url = false;

  absl::Status Refuse(const std::string& what) const {
    if (!rules.problem.empty()) return absl::InvalidArgumentError(AsAbsl(rules.problem));
    return absl::InvalidArgumentError(path.empty() ? what : absl::StrCat(path, ": ", what));
  }
  absl::Status Allow(const std::string& what) const {
    return Refuse(in_url ? what : "allowed: " + what);
  }
  std::string Below(std::string_view name) const {
    return absl::StrCat(path, path.empty() ? "" : ".", AsAbsl(name));
  }
};

absl::Status ReadValue(const Type& type, const Json& json, const Place& place, void* value);

absl::Status ReadInteger(const Type& type, const Json& json, const Place& place, void* value) {
  const int64_t lowest = type.kind == Kind::kSigned ? -static_cast<int64_t>(type.largest) : 0;
  const int64_t least = place.rules.least.value_or(lowest);
  const uint64_t most = place.rules.most ? static_cast<uint64_t>(*place.rules.most) : type.largest;
  if (json.is_number_integer()) {
    const bool negative = !json.is_number_unsigned() && json.get<int64_t>() < 0;
    const auto number = json.get<uint64_t>();
    if (negative ? json.get<int64_t>() >= least
                 : std::cmp_greater_equal(number, least) && number <= most) {
      type.set(value, number);
      return absl::OkStatus();
    }
  }
  return place.Allow(
      absl::StrCat(place.in_url ? "a number" : "a whole number", " from ", least, " to ", most));
}

absl::Status ReadString(const Json& json, const Place& place, std::string* text) {
  const bool empty = json.is_null() && place.rules.null_is_empty;
  if (!empty && !json.is_string()) return place.Allow("a text");
  *text = empty ? "" : json.get<std::string>();
  const std::span<const std::string_view> names = place.rules.one_of;
  if (names.empty() || std::ranges::count(names, *text) > 0) return absl::OkStatus();
  return place.Allow(absl::StrCat(place.in_url ? "one of " : "",
                                  absl::StrJoin(names, ", ", absl::StreamFormatter())));
}

absl::Status ReadEnum(const Type& type, const Json& json, const Place& place, void* value) {
  if (!json.is_string()) return place.Allow("a text");
  const auto name = std::ranges::find(type.names, json.get_ref<const std::string&>());
  type.set(value, static_cast<uint64_t>(name - type.names.begin()));
  return absl::OkStatus();
}

absl::Status ReadTime(const Json& json, const Place& place, Time* time) {
  absl::Time parsed;
  if (!json.is_string() ||
      !absl::ParseTime(absl::RFC3339_full, json.get<std::string>(), &parsed, nullptr))
    return place.Allow("a time such as 2026-11-28T17:03:47Z");
  time->ms = absl::ToUnixMillis(parsed);
  return absl::OkStatus();
}

absl::Status ReadList(const Type& type, const Json& json, const Place& place, void* list) {
  const Type& element = type.element();
  const char* const allowed = element.kind == Kind::kText ? "a list of texts" : "a list";
  if (!json.is_array() && (!place.rules.one_or_list || json.is_object()))
    return place.Allow(allowed);
  size_t index = 0;
  for (const Json& each : json) {  // a single value is a range of one
    if (element.kind == Kind::kText && !each.is_string()) return place.Allow(allowed);
    Place inside = place;
    if (!place.in_url) absl::StrAppend(&inside.path, "[", index++, "]");
    RETURN_IF_ERROR(ReadValue(element, each, inside, type.add(list, {})));
  }
  return absl::OkStatus();
}

absl::Status ReadContainer(const Type& type, const Json& json, const Place& place, void* value) {
  type.clear(value);
  if (type.kind == Kind::kList) return ReadList(type, json, place, value);
  if (type.kind == Kind::kNullable && json.is_null()) return absl::OkStatus();
  if (type.kind != Kind::kMap) return ReadValue(type.element(), json, place, type.add(value, {}));
  if (!json.is_object()) return place.Allow("an object");
  for (const auto& [key, each] : json.items()) {
    RETURN_IF_ERROR(
        ReadValue(type.element(), each, {place.Below(key), place.rules}, type.add(value, key)));
  }
  return absl::OkStatus();
}

absl::Status RefuseUnknownFields(const Type& type, const Json& json, const Place& place) {
  for (const auto& [key, value] : json.items()) {
    if (std::ranges::count(type.fields, key, &Field::name) > 0) continue;
    const auto name = [](std::string* out, const Field& field) { out->append(field.name); };
    const std::string known = absl::StrJoin(type.fields, ", ", name);
    return Place{place.path, {}}.Refuse(
        type.unknown_field.empty()
            ? absl::StrCat("unknown field ", auth::Quoted(key), "; allowed: ", known)
            : absl::StrReplaceAll(AsAbsl(type.unknown_field), {{"$0", key}, {"$1", known}}));
  }
  return absl::OkStatus();
}

// A newer node may answer with values that this release does not know, so an answer has no rules.
absl::Status ReadObject(const Type& type, const Json& json, const Place& place, void* object) {
  if (!json.is_object()) return place.Refuse("a JSON object is expected");
  if (type.usage == Usage::kStrictRequest) RETURN_IF_ERROR(RefuseUnknownFields(type, json, place));
  const bool answer = type.usage == Usage::kAnswer;
  for (const Field& field : type.fields) {
    const Place inside{place.Below(field.name), answer ? FieldRules() : field.rules};
    if (const auto found = json.find(field.name); found != json.end()) {
      RETURN_IF_ERROR(ReadValue(field.type(), *found, inside, MemberOf(field, object)));
    } else if (answer ? !IsOptional(field.type())
                      : field.rules.required && !field.rules.checked_later) {
      return inside.Refuse("is missing");
    }
  }
  return absl::OkStatus();
}

absl::Status ReadValue(const Type& type, const Json& json, const Place& place, void* value) {
  switch (type.kind) {
    case Kind::kBool:
      if (!json.is_boolean()) return place.Allow("true or false");
      *static_cast<bool*>(value) = json.get<bool>();
      return absl::OkStatus();
    case Kind::kSigned:
    case Kind::kUnsigned:
      return ReadInteger(type, json, place, value);
    case Kind::kNumber:
      if (!json.is_number()) return place.Allow("a number");
      *static_cast<double*>(value) = json.get<double>();
      return absl::OkStatus();
    case Kind::kText:
      return ReadString(json, place, static_cast<std::string*>(value));
    case Kind::kEnum:
      return ReadEnum(type, json, place, value);
    case Kind::kTime:
      return ReadTime(json, place, static_cast<Time*>(value));
    case Kind::kAny:
      *static_cast<Any*>(value) = Any(json);
      return absl::OkStatus();
    case Kind::kObject:
      return ReadObject(type, json, place, value);
    default:
      return ReadContainer(type, json, place, value);
  }
}

// A text that is not of the type stays a text, which the type's reader then refuses.
Json JsonOfParameter(const Type& type, const std::vector<std::string>& texts) {
  const std::string& text = texts.front();
  if (type.kind == Kind::kList) {
    Json list = Json::array();
    for (const std::string& each : texts)
      list.push_back(JsonOfParameter(type.element(), {each}));
    return list;
  }
  if (type.element != nullptr) return JsonOfParameter(type.element(), texts);
  if (type.kind == Kind::kBool && (text == "true" || text == "false")) return text == "true";
  if (uint64_t number = 0; type.kind == Kind::kUnsigned && absl::SimpleAtoi(text, &number))
    return number;
  if (int64_t number = 0; type.kind == Kind::kSigned && absl::SimpleAtoi(text, &number))
    return number;
  if (double number = 0; type.kind == Kind::kNumber && absl::SimpleAtod(text, &number))
    return number;
  return text;
}

void VisitTextsThatHold(Holds holds, const Type& type, void* value, TextVisitor visit) {
  if (type.kind == Kind::kText) visit(holds, static_cast<std::string*>(value));
  for (const Field& field : type.fields)
    VisitTextsThatHold(field.rules.holds, field.type(), MemberOf(field, value), visit);
  if (type.element == nullptr) return;
  type.for_each(value, [&](const std::string& /*key*/, void* element) {
    VisitTextsThatHold(holds, type.element(), element, visit);
  });
}

}  // namespace

Any::Any(Json json) : json_(std::make_shared<const Json>(std::move(json))) {}

const Json& Any::json() const {
  static const Json null;
  return json_ == nullptr ? null : *json_;
}

Nullable<std::string> OrNull(std::string_view text) {
  return text.empty() ? Nullable<std::string>() : std::string(text);
}

Nullable<Time> TimeOrNull(TimeMs time) {
  return time <= 0 || time >= kNever / 2 ? Nullable<Time>() : Time{time};
}

Any Write(const Type& type, const void* value) {
  return Any(JsonOf(type, value));
}

std::string WriteLine(const Type& type, const void* value) {
  LineSink line;
  Emit(type, value, &line);
  return line.Take();
}

std::string LineOf(const Any& value) {
  return JsonText(value.json()) + "\n";
}

absl::Status Read(const Type& type, const Json& json, void* value) {
  return ReadValue(type, json, {}, value);
}

absl::Status ReadText(const Type& type, std::string_view text, void* value) {
  const Json json = Json::parse(text, nullptr, /*allow_exceptions=*/false);
  return json.is_discarded() ? absl::InvalidArgumentError("it is no JSON")
                             : Read(type, json, value);
}

void VisitTexts(const Type& type, void* value, TextVisitor visit) {
  VisitTextsThatHold(Holds::kOther, type, value, visit);
}

absl::Status ReadParameter(const Field& field, const std::vector<std::string>& texts,
                           void* object) {
  const Place place{std::string(field.name), field.rules, /*in_url=*/true};
  if (texts.empty()) return field.rules.required ? place.Refuse("is missing") : absl::OkStatus();
  return ReadValue(field.type(), JsonOfParameter(field.type(), texts), place,
                   MemberOf(field, object));
}

std::vector<std::string> ParameterTexts(const Field& field, const void* object) {
  std::vector<std::string> texts;
  for (const Json& each : JsonOf(field.type(), MemberOf(field, object)))
    texts.push_back(each.is_string() ? each.get<std::string>() : each.dump());
  return texts;
}

bool HasDefault(const Type& type, const Field& field, const void* object) {
  const void* const member = MemberOf(field, object);
  if (IsOptional(field.type())) return IsEmpty(field.type(), member);
  return !field.rules.required &&
         JsonOf(field.type(), member) == JsonOf(field.type(), MemberOf(field, type.defaults));
}

}  // namespace skein::ops
