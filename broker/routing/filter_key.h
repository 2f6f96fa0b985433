// A plain topic filter without its text: its shape and a hash of 128 bits.
//
// Purpose: a fleet has millions of filters, but few shapes. A topic matches at most one filter of a
// shape, and that filter can be computed from the topic. So a table of keys finds it with one
// look-up (docs/adr/0014). Keys are equal on all nodes, and travel between them. Thread: values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace skein::routing {

// Where a filter has its wildcards. All filters without wildcards have one shape.
class FilterShape {
 public:
  static constexpr uint32_t kMaxLevels = 56;

  constexpr FilterShape() = default;
  explicit constexpr FilterShape(uint64_t bits) : bits_(bits) {}
  // Needs a valid topic filter. A wildcard filter with more than kMaxLevels levels has no shape.
  static std::optional<FilterShape> Of(std::string_view filter);

  // Returns the filter of this shape that matches the topic, or an empty text if there is none. The
  // result is a view of the topic or of *buffer.
  std::string_view FilterFor(std::string_view topic, std::string* buffer) const {
    return bits_ == 0 ? topic : WildcardFilterFor(topic, buffer);
  }

  uint64_t bits() const { return bits_; }
  bool valid() const { return levels() <= kMaxLevels && pluses() >> levels() == 0; }
  bool operator==(const FilterShape&) const = default;

 private:
  static constexpr uint64_t kLevelsMask = 0x7F;  // the number of levels, without a last `#`
  static constexpr uint64_t kMultiLevel = 0x80;  // the filter ends with `#`
  static constexpr uint32_t kPlusShift = 8;      // from here on, a bit for each level that is `+`

  uint32_t levels() const { return static_cast<uint32_t>(bits_ & kLevelsMask); }
  uint64_t pluses() const { return bits_ >> kPlusShift; }
  std::string_view WildcardFilterFor(std::string_view topic, std::string* buffer) const;

  uint64_t bits_ = 0;
};

// A route's part of its destination's digest, which is the sum of these.
uint64_t RouteHash(std::string_view filter_text, uint32_t weight);

struct FilterKey {
  // Shared groups and filters without a shape have no key.
  static std::optional<FilterKey> Of(std::string_view filter_text);
  static uint64_t HashOf(std::string_view filter) { return RouteHash(filter, 1); }
  static uint64_t CheckOf(std::string_view filter);

  FilterShape shape;
  uint64_t hash = 0;   // fast, but a client can make two filters collide
  uint64_t check = 0;  // from SHA-256, so that no client can remove another filter's route

  bool operator==(const FilterKey&) const = default;
};

// What stands for the text of a route whose text is not kept. A route's *name* is either its text
// as in SUBSCRIBE, or this in packed form. The packed form begins with U+0000, which no filter has.
struct KeyName {
  static bool Is(std::string_view name) { return name.starts_with('\0'); }
  static KeyName Unpack(std::string_view name);  // needs Is(name)
  void Pack(std::string* name) const;

  FilterKey key;
  uint64_t route_hash = 0;  // RouteHash() with the route's weight
};

// Equal for both names of a route. No client can make it equal to that of another route.
inline uint64_t HashOfName(std::string_view name) {
  return KeyName::Is(name) ? KeyName::Unpack(name).key.check : FilterKey::CheckOf(name);
}

}  // namespace skein::routing
