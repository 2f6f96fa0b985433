#include "broker/base/json_reader.h"

#include <algorithm>
#include <iterator>
#include <nlohmann/json.hpp>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace skein {
namespace {

// Notes how far the parser has read, which the library tells only of its own errors.
struct JsonCursor {
  // NOLINTBEGIN(readability-identifier-naming): std::iterator_traits asks for these names
  using iterator_category = std::input_iterator_tag;
  using value_type = char;
  using difference_type = ptrdiff_t;
  using pointer = const char*;
  using reference = const char&;
  // NOLINTEND(readability-identifier-naming)

  const char& operator*() const { return *at; }
  JsonCursor& operator++() {
    *last_read = at++;
    return *this;
  }
  bool operator==(const JsonCursor& other) const { return at == other.at; }

  const char* at;
  const char** last_read;
};

// Takes the parser's events. Returning false ends the parse.
class JsonBuilder final : public nlohmann::json_sax<nlohmann::json> {
 public:
  // If `root` is null, the text is only checked.
  JsonBuilder(const JsonOptions& options, nlohmann::json* root) : options_(options), next_(root) {}

  absl::Status Read(std::string_view text) {
    const char* last_read = text.data();
    const JsonCursor end{text.data() + text.size(), &last_read};
    if (nlohmann::json::sax_parse(JsonCursor{text.data(), &last_read}, end, this) &&
        *last_read == '\0' && !options_.payload)
      Refuse("has a null character", absl::StatusCode::kInvalidArgument);
    if (flaw_.ok()) return flaw_;
    const std::string subject =
        options_.subject != nullptr
            ? options_.subject
            : absl::StrCat("line ", std::count(text.data(), last_read, '\n') + 1);
    return {flaw_.code(), absl::StrCat(subject, " ", flaw_.message())};
  }

  bool null() override { return Add(nullptr); }
  bool boolean(bool value) override { return Add(value); }
  bool number_integer(int64_t value) override {
    return value == 0 && options_.keeps_digits ? AddDigits("-0") : Add(value);
  }
  bool number_unsigned(uint64_t value) override { return Add(value); }
  bool number_float(double value, const std::string& text) override {
    // The library would round such an integer, which is often an id, as of a SIM card.
    const bool long_integer =
        options_.payload && text.find_first_not_of("-0123456789") == text.npos;
    return long_integer || options_.keeps_digits ? AddDigits(text) : Add(value);
  }
  bool string(std::string& value) override { return Add(value); }
  bool binary(binary_t& /*value*/) override { return false; }
  bool start_object(size_t /*size*/) override { return Open(nlohmann::json::value_t::object); }
  bool start_array(size_t /*size*/) override { return Open(nlohmann::json::value_t::array); }
  bool end_object() override { return end_array(); }
  bool end_array() override {
    open_.pop_back();
    return true;
  }

  bool key(std::string& name) override {
    if (next_ == nullptr) return true;
    auto& object = open_.back()->get_ref<nlohmann::json::object_t&>();
    const auto [member, is_new] = object.try_emplace(name);
    next_ = &member->second;
    if (options_.payload) return true;
    constexpr size_t kShown = 64;
    if (!is_new) {
      return Refuse("has the key '" + absl::CHexEscape(name.substr(0, kShown)) +
                    "' twice in one object; remove one");
    }
    return object.size() <= kMaxJsonKeys ||
           Refuse(absl::StrCat("has an object with more than ", kMaxJsonKeys, " keys"));
  }

  bool parse_error(size_t /*position*/, const std::string& /*token*/,
                   const nlohmann::json::exception& error) override {
    constexpr int kNumberOverflow = 406;
    const char* const not_json =
        options_.payload ? "is not JSON"
                         : "is not JSON, which has no comments and no comma before } or ]";
    return Refuse(error.id == kNumberOverflow ? "has a number that is out of range" : not_json,
                  absl::StatusCode::kInvalidArgument);
  }

 private:
  template <typename Value>
  bool Add(const Value& value) {
    if (++values_ > options_.max_values)
      return Refuse(absl::StrCat("has more than ", options_.max_values, " values"));
    if (next_ == nullptr) return true;
    if (!open_.empty() && open_.back()->is_array()) next_ = &open_.back()->emplace_back();
    *next_ = nlohmann::json(value);
    return true;
  }

  bool AddDigits(const std::string& text) {
    return Add(nlohmann::json::binary(std::vector<uint8_t>(text.begin(), text.end())));
  }

  bool Open(nlohmann::json::value_t kind) {
    if (open_.size() == kMaxJsonDepth)
      return Refuse(absl::StrCat("is nested more than ", kMaxJsonDepth, " levels deep"));
    if (!Add(kind)) return false;
    open_.push_back(next_);
    return true;
  }

  bool Refuse(const std::string& what, absl::StatusCode code = absl::StatusCode::kOutOfRange) {
    flaw_ = absl::Status(code, what);
    return false;
  }

  const JsonOptions options_;
  nlohmann::json* next_;  // where a value goes, unless a list is open
  std::vector<nlohmann::json*> open_;
  size_t values_ = 0;
  absl::Status flaw_;
};

}  // namespace

absl::StatusOr<nlohmann::json> ReadJson(std::string_view text, const JsonOptions& options) {
  if (text.size() > options.max_bytes) {
    return absl::OutOfRangeError(absl::StrCat(options.subject != nullptr ? options.subject : "it",
                                              " has ", text.size(),
                                              " bytes; allowed: ", options.max_bytes));
  }
  absl::StatusOr<nlohmann::json> read(absl::in_place);
  if (absl::Status status = JsonBuilder(options, &*read).Read(text); !status.ok()) return status;
  return read;
}

std::string ExactJsonText(const nlohmann::json& value) {
  if (value.is_binary()) return {value.get_binary().begin(), value.get_binary().end()};
  if (!value.is_structured()) return value.dump();
  std::string text = value.is_object() ? "{" : "[";
  for (auto member = value.begin(); member != value.end(); ++member) {
    if (member != value.begin()) text += ',';
    if (value.is_object()) text += nlohmann::json(member.key()).dump() + ':';
    text += ExactJsonText(*member);
  }
  text += value.is_object() ? '}' : ']';
  return text;
}

absl::Status CheckJson(std::string_view text, const JsonOptions& options) {
  return JsonBuilder(options, nullptr).Read(text);
}

// The parser skips a byte order mark.
bool IsJson(std::string_view text) {
  return !text.starts_with('\xEF') && CheckJson(text, {.subject = "it"}).ok();
}

std::string TextMember(const nlohmann::json& object, const std::string& name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : std::string();
}

}  // namespace skein
