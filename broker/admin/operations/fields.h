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
// A field is a bool, a number, a std::string, a Time, an Any or another such struct, or one of
// these in a std::vector, a Map, a std::optional, a Nullable or a Newer. An empty std::optional is
// left out of the JSON.
#pragma once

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

// An optional with another form in JSON.
template <class T, class Form>
struct OptionalAs : std::optional<T> {
  using std::optional<T>::optional;
  friend bool operator==(const OptionalAs& a, const OptionalAs& b) {
    return a.has_value() == b.has_value() && (!a.has_value() || *a == *b);
  }
};
// If it is empty, the field is null.
template <class T>
using Nullable = OptionalAs<T, struct AsNull>;
// This release always sets it. It is empty in the answer of an older release, which lacks the
// field.
template <class T>
using Newer = OptionalAs<T, struct AsUnknown>;

// It is missing in a row that comes from a node of an older release.
template <class T>
using NullableOrUnknown = std::optional<Nullable<T>>;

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
  kAnswer,         // a missing field is an error, unless it is a std::optional or a Newer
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
    kTime,
    kAny,
    kOptional,
    kNewer,
    kNullable,
    kList,
    kMap,
    kObject,
  };
  using Visitor = absl::FunctionRef<void(const std::string& key, void* element)>;

  Kind kind = Kind::kObject;

  // Of an integer. A signed one is cast.
  uint64_t (*get)(const void* value) = nullptr;
  void (*set)(void* value, uint64_t number) = nullptr;
  uint64_t largest = 0;

  // Of an optional, a list or a map. Only a map has keys.
  TypeGetter element = nullptr;
  void (*clear)(void* container) = nullptr;
  void* (*add)(void* container, const std::string& key) = nullptr;
  void (*for_each)(const void* container, Visitor visit) = nullptr;

  // Of an object.
  std::string_view name = {};
  std::string_view description = {};
  Usage usage = Usage::kAnswer;
  std::vector<Field> fields = {};
  std::shared_ptr<const void> defaults = {};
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

// Collects the fields of Object.
template <class Object>
class Collector {
 public:
  static Type Collect() {
    Collector collector;
    Object::Declare(HighestRank(), &collector);
    if constexpr (requires { Object::kUnknownField; })
      collector.type_.unknown_field = Object::kUnknownField;
    return std::move(collector.type_);
  }

  void Name(std::string_view name, Usage usage, std::string_view description = {}) {
    if (!type_.name.empty()) return;  // this is a base class
    type_.name = name;
    type_.usage = usage;
    type_.description = description;
  }
  template <class... Bases>
  void Inherit() {
    (Bases::Declare(HighestRank(), this), ...);
  }
  template <class T, class Owner>
  void Add(T Owner::*member, std::string_view name, std::string_view description = {},
           const FieldRules& rules = {}) {
    const auto* const object = static_cast<const Object*>(type_.defaults.get());
    const auto offset =
        reinterpret_cast<const char*>(&(object->*member)) - reinterpret_cast<const char*>(object);
    type_.fields.push_back({name, static_cast<size_t>(offset), &TypeOf<T>, description, rules});
  }

 private:
  Type type_{.defaults = std::make_shared<const Object>()};
};

template <class Container, class Element, Type::Kind kKind>
Type ContainerType() {
  Type type{.kind = kKind, .element = &TypeOf<Element>};
  type.clear = [](void* container) { *static_cast<Container*>(container) = Container(); };
  type.add = [](void* container, [[maybe_unused]] const std::string& key) -> void* {
    auto& all = *static_cast<Container*>(container);
    if constexpr (kKind == Type::Kind::kMap) {
      return &all[key];
    } else if constexpr (kKind == Type::Kind::kList) {
      return &all.emplace_back();
    } else {
      return &all.emplace();
    }
  };
  type.for_each = [](const void* container, Type::Visitor visit) {
    auto& all = *static_cast<Container*>(const_cast<void*>(container));
    if constexpr (kKind == Type::Kind::kMap) {
      for (auto& [key, element] : all)
        visit(key, &element);
    } else if constexpr (kKind == Type::Kind::kList) {
      for (Element& element : all)
        visit({}, &element);
    } else if (all.has_value()) {
      visit({}, &*all);
    }
  };
  return type;
}

template <class T>
Type MakeType(const T* /*value*/) {
  if constexpr (std::is_same_v<T, bool>) {
    return {Type::Kind::kBool};
  } else if constexpr (std::is_integral_v<T>) {
    return {std::is_signed_v<T> ? Type::Kind::kSigned : Type::Kind::kUnsigned,
            [](const void* value) { return static_cast<uint64_t>(*static_cast<const T*>(value)); },
            [](void* value, uint64_t number) { *static_cast<T*>(value) = static_cast<T>(number); },
            std::numeric_limits<T>::max()};
  } else if constexpr (std::is_same_v<T, double>) {
    return {Type::Kind::kNumber};
  } else if constexpr (std::is_same_v<T, std::string>) {
    return {Type::Kind::kText};
  } else if constexpr (std::is_same_v<T, Time>) {
    return {Type::Kind::kTime};
  } else if constexpr (std::is_same_v<T, Any>) {
    return {Type::Kind::kAny};
  } else {
    static_assert(std::is_same_v<typename T::Self, T>, "the struct lacks its own declaration");
    return Collector<T>::Collect();
  }
}
template <class T>
Type MakeType(const std::optional<T>* /*value*/) {
  return ContainerType<std::optional<T>, T, Type::Kind::kOptional>();
}
template <class T, class Form>
Type MakeType(const OptionalAs<T, Form>* /*value*/) {
  constexpr auto kKind = std::is_same_v<Form, AsNull> ? Type::Kind::kNullable : Type::Kind::kNewer;
  return ContainerType<OptionalAs<T, Form>, T, kKind>();
}
template <class T>
Type MakeType(const std::vector<T>* /*value*/) {
  return ContainerType<std::vector<T>, T, Type::Kind::kList>();
}
template <class T>
Type MakeType(const Map<T>* /*value*/) {
  return ContainerType<Map<T>, T, Type::Kind::kMap>();
}

}  // namespace detail

template <class T>
const Type& TypeOf() {
  static const Type type = detail::MakeType(static_cast<const T*>(nullptr));
  return type;
}

}  // namespace skein::ops

// NOLINTBEGIN(bugprone-macro-parentheses): types and names cannot stand in parentheses

// One of these three comes first in the struct. The description is optional.
#define SKEIN_OBJECT(Struct, ...) SKEIN_STRUCT(Struct, kAnswer __VA_OPT__(, ) __VA_ARGS__)
#define SKEIN_REQUEST(Struct, ...) SKEIN_STRUCT(Struct, kRequest __VA_OPT__(, ) __VA_ARGS__)
#define SKEIN_STRICT_REQUEST(Struct, ...) \
  SKEIN_STRUCT(Struct, kStrictRequest __VA_OPT__(, ) __VA_ARGS__)

// A member, with an optional description and optional FieldRules.
#define SKEIN_FIELD(T, name, ...) SKEIN_FIELD_OR(T, name, {} __VA_OPT__(, ) __VA_ARGS__)
// The same with a default.
#define SKEIN_FIELD_OR(T, name, value, ...)                                    \
  SKEIN_NEXT(name, fields->Add(&Self::name, #name __VA_OPT__(, ) __VA_ARGS__)) \
  T name = value

// The fields of these base classes stand here.
#define SKEIN_INHERIT(...)                                   \
  SKEIN_NEXT(bases, fields->template Inherit<__VA_ARGS__>()) \
  static_assert(true)

#define SKEIN_STRUCT(Struct, ...)                                                                  \
  static ::skein::ops::detail::Rank<0> Declare(::skein::ops::detail::Rank<0> rank, auto* fields) { \
    fields->Name(#Struct, ::skein::ops::Usage::__VA_ARGS__);                                       \
    return rank;                                                                                   \
  }                                                                                                \
  using Self = Struct

#define SKEIN_NEXT(name, ...)                                                        \
  using name##_rank = typename decltype(Declare(::skein::ops::detail::HighestRank(), \
                                                static_cast<int*>(nullptr)))::Next;  \
  static name##_rank Declare(name##_rank rank, auto* fields) {                       \
    Declare(typename name##_rank::Previous(), fields);                               \
    __VA_ARGS__;                                                                     \
    return rank;                                                                     \
  }

// NOLINTEND(bugprone-macro-parentheses)
