// The topic filter of an access rule, with its placeholders.
//
// Purpose: says whether it matches a topic, and whether it covers or overlaps a subscription. For
// AccessRules only. Thread: pure. Limits: a step a topic level; matching allocates nothing.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "broker/access/auth/access_rules.h"
#include "broker/access/auth/principal.h"

namespace skein::auth {

struct Level {
  enum class Kind : uint8_t { kText, kPlus, kHash, kUser, kClient, kMixed };  // kMixed: "dev-%c"
  Kind kind = Kind::kText;
  std::string text;
};
using Levels = std::vector<Level>;

// Takes the first level off `rest`; `*more` tells whether there is another one.
inline std::string_view NextLevel(std::string_view* rest, bool* more) {
  const size_t slash = rest->find('/');
  *more = slash != std::string_view::npos;
  const std::string_view level = rest->substr(0, slash);
  rest->remove_prefix(*more ? slash + 1 : rest->size());
  return level;
}

inline bool IsOneLevel(std::string_view name) {
  return !name.empty() && name.find_first_of("+#/") == std::string_view::npos;
}

inline absl::StatusOr<Levels> ParseFilter(std::string_view filter, Rule::Syntax syntax) {
  const auto refuse = [filter](const char* why) {
    return absl::InvalidArgumentError(
        absl::StrCat("topic filter '", std::string(filter), "': ", why));
  };
  if (filter.empty()) return refuse("is empty");
  if (filter.size() > UINT16_MAX) return refuse("is longer than 65535 bytes");
  if (filter.starts_with("$share/"))
    return refuse("name the filter itself, and the right share; 'groups' names a group");
  if (filter.find('\0') != std::string_view::npos) return refuse("has a null character");
  Levels levels;
  bool more = true;
  while (more) {
    const std::string_view text = NextLevel(&filter, &more);
    Level level;
    if (text == "+") {
      level.kind = Level::Kind::kPlus;
    } else if (text == "#") {
      level.kind = Level::Kind::kHash;
    } else if (text.find_first_of("+#") != std::string_view::npos) {
      return refuse("'+' and '#' stand for whole levels");
    } else if (syntax == Rule::Syntax::kAclTopic || (text.find("%u") == std::string_view::npos &&
                                                     text.find("%c") == std::string_view::npos)) {
      level.text = text;
    } else if (text == "%u") {
      level.kind = Level::Kind::kUser;
    } else if (text == "%c") {
      level.kind = Level::Kind::kClient;
    } else {
      level = {Level::Kind::kMixed, std::string(text)};
    }
    if (level.kind == Level::Kind::kHash && more) return refuse("'#' is the last level");
    levels.push_back(std::move(level));
  }
  return levels;
}

// One compiled rule's filter, seen by one client.
class Pattern {
 public:
  Pattern(const Levels& levels, const Principal& client, const Rule& rule)
      : levels_(levels),
        client_(client),
        allow_(rule.allow),
        acl_(rule.syntax != Rule::Syntax::kOurs) {}

  // The levels of a topic name that match.
  bool Matches(std::string_view topic) const { return Includes</*kIsFilter=*/false>(topic); }

  // Every topic that matches `filter` matches this.
  bool Covers(std::string_view filter) const { return Includes</*kIsFilter=*/true>(filter); }

  // Some topic matches both.
  bool Overlaps(std::string_view filter) const {
    // A wildcard of the client's is not given topics that begin with '$' [MQTT-4.7.2-1].
    const bool wild = filter.starts_with('+') || filter.starts_with('#');
    if (wild && At(0).kind == One::kText && At(0).text.starts_with('$')) return false;
    bool more = true;
    size_t at = 0;
    for (; more; ++at) {
      const std::string_view text = NextLevel(&filter, &more);
      if (text == "#") return true;
      if (at == levels_.size()) return false;
      const One one = At(at);
      if (one.kind == One::kRest) return true;
      if (one.kind == One::kNothing) return false;
      if (one.kind == One::kText && text != "+" && !Is(one, text)) return false;
    }
    return at == levels_.size() || RestAt(at);
  }

 private:
  struct One {
    enum Kind : uint8_t { kText, kAny, kRest, kNothing };
    Kind kind;
    std::string_view text;
    bool mixed = false;  // `text` has placeholders
  };

  template <bool kIsFilter>
  bool Includes(std::string_view name) const {
    if (HiddenTopic(name)) return false;
    bool more = true;
    size_t at = 0;
    for (; more; ++at) {
      const std::string_view text = NextLevel(&name, &more);
      if (at == levels_.size()) return false;
      const One one = At(at);
      if (one.kind == One::kRest) return true;
      if (one.kind == One::kNothing || (kIsFilter && text == "#")) return false;
      if (one.kind == One::kText && !Is(one, text)) return false;
    }
    return at == levels_.size() || RestAt(at);
  }

  bool Is(const One& one, std::string_view level) const {
    if (!one.mixed) return one.text == level;
    for (std::string_view rest = one.text; !rest.empty();) {
      const bool user = rest.starts_with("%u");
      const bool name = user || rest.starts_with("%c");
      const std::string_view part =
          name ? (user ? client_.own_user_name() : client_.own_client_id()) : rest.substr(0, 1);
      if (!level.starts_with(part)) return false;
      level.remove_prefix(part.size());
      rest.remove_prefix(name ? 2 : 1);
    }
    return level.empty();
  }

  One At(size_t at) const {
    const Level& level = levels_[at];
    switch (level.kind) {
      case Level::Kind::kPlus:
        return {One::kAny, {}};
      case Level::Kind::kHash:
        return {One::kRest, {}};
      case Level::Kind::kUser:
        return Name(client_.own_user_name());
      case Level::Kind::kClient:
        return Name(client_.own_client_id());
      case Level::Kind::kMixed:
        return Mixed(level.text);
      case Level::Kind::kText:
        break;
    }
    return {One::kText, level.text};
  }
  // A name that is not one level is covered by nothing that allows, and by all that denies.
  One Name(std::string_view name) const {
    if (IsOneLevel(name)) return {One::kText, name};
    // mosquitto skips the line for a client without a name, and lets a name span levels.
    if (acl_) return {allow_ || name.empty() ? One::kNothing : One::kRest, {}};
    return {allow_ ? One::kNothing : One::kAny, {}};
  }
  One Mixed(std::string_view text) const {
    for (const auto& [placeholder, name] :
         {std::pair("%u", client_.own_user_name()), std::pair("%c", client_.own_client_id())}) {
      if (text.find(placeholder) != text.npos && !IsOneLevel(name)) return Name(name);
    }
    return {One::kText, text, true};
  }
  bool RestAt(size_t at) const {
    return at + 1 == levels_.size() && levels_[at].kind == Level::Kind::kHash;
  }
  // A wildcard or a client's name that allows does not reach what the '$' sets apart; one that
  // denies does.
  bool HiddenTopic(std::string_view topic) const {
    return allow_ && topic.starts_with('$') && !levels_[0].text.starts_with('$');
  }

  const Levels& levels_;
  const Principal& client_;
  const bool allow_;
  const bool acl_;
};

}  // namespace skein::auth
