// How a struct of the admin API declares its fields.
//
// Purpose: a field's name, type and description stand once, and stay a plain member. codec.h and
// openapi.h work from the Type that the declaration gives. Thread: pure.
//
//   struct Ban {
//     SKEIN_OBJECT(Ban, "Keeps clients out.");
//     SKEIN_FIELD(std::string, client_id);
//     SKEIN_FIELD(Nullable<Time>, until, "null: for good.");
//   };
//
// A field is a bool, a number, a std::string, a NamedEnum, a Time, an Any or another such struct,
// or one of these in a std::vector, a Map, a std::optional or a Nullable. An empty std::optional
// is left out of the JSON.
#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "broker/base/types.h"

namespace skein::ops {

using Json = nlohmann::ordered_json;

// If it is empty, the field is null.
template <class T>
struct Nullable : std::optional<T> {
  using std::optional<T>::optional;
  friend bool operator==(const Nullable& a, const Nullable& b) {
    return a.has_value() == b.has_value() && (!a.has_value() || *a == *b);
  }
};

// Returns an empty list, or null, for a missing field.
template <class T>
T ValueOrEmpty(const std::optional<T>& field) {
  return field.has_value() ? *field : T();
}

template <class T>
using Map = std::map<std::string, T>;

// In JSON, "2026-11-28T17:03:47.123Z".
struct Time {
  TimeMs ms = 0;  // since 1970
  auto operator<=>(const Time&) const = default;
};

// An enum of an answer. NamesOf() stands beside it, and returns the texts of its values from 0 on.
// A text that only a newer node knows is read as the value after the last.
template <class T>
concept NamedEnum = std::is_enum_v<T> && requires(T value) {
  NamesOf(value);
};
inline constexpr std::string_view kUnknownName = "unknown";

template <NamedEnum T>
std::string TextOf(T value) {
  const auto index = static_cast<size_t>(value);
  return std::string(index < NamesOf(value).size() ? NamesOf(value)[index] : kUnknownName);
}

// A free-form value, such as a payload, a row of SQL or a definition.
class Any {
 public:
  Any() = default;  // null
  explicit Any(Json json);
  const Json& json() const;

 private:
  std::shared_ptr<const Json> json_;
};

// These return null for an empty text, and for the times 0 and kNever.
Nullable<std::string> OrNull(std::string_view text);
Nullable<Time> TimeOrNull(TimeMs time);
// Returns nothing for an empty text or list.
template <class T>
std::optional<T> UnlessEmpty(T value) {
  return value.empty() ? std::nullopt : std::optional<T>(std::move(value));
}

struct Type;
using TypeGetter = const Type& (*)();

// The texts that a tenant's clients know under another name.
enum class Holds : uint8_t { kOther, kClientId, kTopic, kGroup };

// All of these appear in the OpenAPI document. They are checked only in requests.
struct FieldRules {
  bool required = false;  // in a request
  // The handler refuses an empty text in its own words. So a missing text is read as empty.
  bool checked_later = false;
  bool null_is_empty = false;  // of a text
  std::optional<int64_t> least = {};
  std::optional<int64_t> most = {};
  std::span<const std::string_view> one_of = {};
  bool one_or_list = false;       // a single value stands for a list of one
  std::string_view problem = {};  // the whole error for a wrong or missing value
  Holds holds = Holds::kOther;
  // For a field whose reader takes more or less than its type says. `schema` is JSON.
  TypeGetter documented_as = nullptr;
  std::string_view schema = {};
};

enum class Usage : uint8_t {
  kAnswer,         // a missing field is an error, unless it is a std::optional
  kRequest,        // a missing field keeps its default, and a default is not sent
  kStrictRequest,  // likewise, and an unknown field is refused; see Type::unknown_field
};

struct Field {
  std::string_view name;
  size_t offset = 0;
  TypeGetter type = nullptr;
  std::string_view description;
  FieldRules rules;
};

// What the codec knows of a C++ type.
struct Type {
  enum class Kind : uint8_t {
    kBool,
    kSigned,
    kUnsigned,
    kNumber,
    kText,
    kEnum,
    kTime,
    kAny,
    kOptional,
    kNullable,
    kList,
    kMap,
    kObject,
  };
  using Visitor = absl::FunctionRef<void(const std::string& key, void* element)>;

  Kind kind = Kind::kObject;

  // Of an integer or an enum. A signed integer is cast.
  uint64_t (*get)(const void* value) = nullptr;
  void (*set)(void* value, uint64_t number) = nullptr;
  uint64_t largest = 0;
  std::span<const std::string_view> names = {};  // of an enum

  // Of an optional, a list or a map. Only a map has keys.
  TypeGetter element = nullptr;
  void (*clear)(void* container) = nullptr;
  void* (*add)(void* container, const std::string& key) = nullptr;
  void (*for_each)(const void* container, Visitor visit) = nullptr;

  // Of an object.
  std::string_view name = {};
  std::string_view description = {};
  Usage usage = Usage::kAnswer;
  std::span<const Field> fields = {};
  const void* defaults = nullptr;  // a value-initialized object
  // The error for an unknown field of a strict request. $0 is its name, and $1 the known ones.
  std::string_view unknown_field = {};
};

template <class T>
const Type& TypeOf();

namespace detail {

// Converts to each lower rank, so overload resolution finds a struct's last field so far.
template <int kNumber>
struct Rank : Rank<kNumber - 1> {
  using Next = Rank<kNumber + 1>;
  using Previous = Rank<kNumber - 1>;
};
template <>
struct Rank<0> {
  using Next = Rank<1>;
};
using HighestRank = Rank<64>;

// Collects the fields of a struct. It is no template, so that a field costs the compiler one call.
class FieldList {
 public:
  // `defaults` is an object of the struct that is never destroyed.
  explicit FieldList(const void* defaults) : type_{.defaults = defaults} {}

  void Name(std::string_view name, Usage usage, std::string_view description = {});
  // `member` is the field in `defaults`.
  void Add(const void* member, TypeGetter type, std::string_view name,
           std::string_view description = {}, const FieldRules& rules = {});
  template <class... Bases>
  void Inherit(const auto* object) {
    (Bases::Declare(HighestRank(), object, this), ...);
  }
  // The type is never destroyed.
  const Type& Finish(std::string_view unknown_field = {});

 private:
  Type type_;
  std::vector<Field> fields_;
};

template <class T>
const Type& ObjectType() {
  static const Type& type = []() -> const Type& {
    const T* const defaults = new T();
    FieldList fields(defaults);
    T::Declare(HighestRank(), defaults, &fields);
    if constexpr (requires { T::kUnknownField; }) return fields.Finish(T::kUnknownField);
    return fields.Finish();
  }();
  return type;
}

// The same, but only types.cc has its definition. There, DeclaredType() of each struct names an
// instance, and `used` keeps that for the other sources.
template <class T>
[[gnu::used]] const Type& SharedObjectType();

// What the codec does with an optional, a list or a map.
template <class Container, class Element, Type::Kind kKind>
struct ContainerType {
  static constexpr bool kIsMap = kKind == Type::Kind::kMap;
  static constexpr bool kIsList = kKind == Type::Kind::kList;

  static void Clear(void* container) {
    if constexpr (kIsMap || kIsList) {
      static_cast<Container*>(container)->clear();
    } else {
      static_cast<Container*>(container)->reset();
    }
  }
  static void* Add(void* container, [[maybe_unused]] const std::string& key) {
    auto& all = *static_cast<Container*>(container);
    if constexpr (kIsMap) {
      return &all[key];
    } else if constexpr (kIsList) {
      all.push_back(Element());  // handlers instantiate push_back() anyway
      return all.data() + all.size() - 1;
    } else {
      return &all.emplace();
    }
  }
  static void ForEach(const void* container, Type::Visitor visit) {
    auto& all = *static_cast<Container*>(const_cast<void*>(container));
    if constexpr (kIsMap) {
      for (auto& [key, element] : all)
        visit(key, &element);
    } else if constexpr (kIsList) {
      for (size_t index = 0; index < all.size(); ++index)
        visit({}, all.data() + index);
    } else if (all.has_value()) {
      visit({}, &*all);
    }
  }

  static constexpr Type kType = {.kind = kKind,
                                 .element = &TypeOf<Element>,
                                 .clear = &Clear,
                                 .add = &Add,
                                 .for_each = &ForEach};
};

template <class T>
uint64_t GetNumber(const void* value) {
  return static_cast<uint64_t>(*static_cast<const T*>(value));
}
template <class T>
void SetNumber(void* value, uint64_t number) {
  *static_cast<T*>(value) = static_cast<T>(number);
}

template <class T>
constexpr Type ScalarType() {
  if constexpr (std::is_same_v<T, bool>) {
    return {Type::Kind::kBool};
  } else if constexpr (std::is_integral_v<T>) {
    return {std::is_signed_v<T> ? Type::Kind::kSigned : Type::Kind::kUnsigned, &GetNumber<T>,
            &SetNumber<T>, std::numeric_limits<T>::max()};
  } else if constexpr (std::is_same_v<T, double>) {
    return {Type::Kind::kNumber};
  } else if constexpr (std::is_same_v<T, std::string>) {
    return {Type::Kind::kText};
  } else if constexpr (std::is_same_v<T, Time>) {
    return {Type::Kind::kTime};
  } else {
    static_assert(std::is_same_v<T, Any>, "no field can have this type");
    return {Type::Kind::kAny};
  }
}

// For each type that is no declared struct, kType describes it.
template <class T>
struct PlainType {
  static constexpr Type kType = ScalarType<T>();
};
template <NamedEnum T>
struct PlainType<T> {
  static constexpr auto kNames = NamesOf(T());
  static constexpr Type kType = {
      .kind = Type::Kind::kEnum, .get = &GetNumber<T>, .set = &SetNumber<T>, .names = kNames};
};
template <class T>
struct PlainType<std::optional<T>> : ContainerType<std::optional<T>, T, Type::Kind::kOptional> {};
template <class T>
struct PlainType<Nullable<T>> : ContainerType<Nullable<T>, T, Type::Kind::kNullable> {};
template <class T>
struct PlainType<std::vector<T>> : ContainerType<std::vector<T>, T, Type::Kind::kList> {};
template <class T>
struct PlainType<Map<T>> : ContainerType<Map<T>, T, Type::Kind::kMap> {};

}  // namespace detail

template <class T>
const Type& TypeOf() {
  if constexpr (requires { typename T::Self; }) {
    static_assert(std::is_same_v<typename T::Self, T>, "the struct lacks its own declaration");
    return T::DeclaredType();
  } else {
    return detail::PlainType<T>::kType;
  }
}

}  // namespace skein::ops

// NOLINTBEGIN(bugprone-macro-parentheses): types and names cannot stand in parentheses

// One of these three comes first in a struct of this folder. The description is optional.
#define SKEIN_OBJECT(Struct, ...) \
  SKEIN_STRUCT(Struct, SharedObjectType, kAnswer __VA_OPT__(, ) __VA_ARGS__)
#define SKEIN_REQUEST(Struct, ...) \
  SKEIN_STRUCT(Struct, SharedObjectType, kRequest __VA_OPT__(, ) __VA_ARGS__)
#define SKEIN_STRICT_REQUEST(Struct, ...) \
  SKEIN_STRUCT(Struct, SharedObjectType, kStrictRequest __VA_OPT__(, ) __VA_ARGS__)
// The same for a struct that types.cc does not see. `usage` is a value of Usage, such as kAnswer.
#define SKEIN_LOCAL_STRUCT(Struct, usage) SKEIN_STRUCT(Struct, ObjectType, usage)

// A member, with an optional description and optional FieldRules.
#define SKEIN_FIELD(T, name, ...) SKEIN_FIELD_OR(T, name, {} __VA_OPT__(, ) __VA_ARGS__)
// The same with a default.
#define SKEIN_FIELD_OR(T, name, value, ...)                             \
  SKEIN_NEXT(name, fields->Add(&object->name, &::skein::ops::TypeOf<T>, \
                               #name __VA_OPT__(, ) __VA_ARGS__))       \
  T name = value

// The fields of these base classes stand here.
#define SKEIN_INHERIT(...)                                         \
  SKEIN_NEXT(bases, fields->template Inherit<__VA_ARGS__>(object)) \
  static_assert(true)

#define SKEIN_STRUCT(Struct, TypeFunction, ...)                                          \
  static const ::skein::ops::Type& DeclaredType() {                                      \
    return ::skein::ops::detail::TypeFunction<Struct>();                                 \
  }                                                                                      \
  static ::skein::ops::detail::Rank<0> Declare(::skein::ops::detail::Rank<0> rank,       \
                                               const Struct* /*object*/, auto* fields) { \
    fields->Name(#Struct, ::skein::ops::Usage::__VA_ARGS__);                             \
    return rank;                                                                         \
  }                                                                                      \
  using Self = Struct

#define SKEIN_NEXT(name, ...)                                                                 \
  using name##_rank = typename decltype(Declare(::skein::ops::detail::HighestRank(), nullptr, \
                                                static_cast<int*>(nullptr)))::Next;           \
  static name##_rank Declare(name##_rank rank, const Self* object, auto* fields) {            \
    Declare(typename name##_rank::Previous(), object, fields);                                \
    __VA_ARGS__;                                                                              \
    return rank;                                                                              \
  }

// NOLINTEND(bugprone-macro-parentheses)
