#include "broker/base/json_reader.h"

#include <algorithm>
#include <iterator>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace skein {
namespace {

bool IsJsonBlank(char c) {
  return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

// Notes how far the parser has read, which the library tells only of its own errors. Gives it one
// space for each run of blanks, because its error text takes eight bytes for each line feed.
struct JsonCursor {
  // NOLINTBEGIN(readability-identifier-naming): std::iterator_traits asks for these names
  using iterator_category = std::input_iterator_tag;
  using value_type = char;
  using difference_type = ptrdiff_t;
  using pointer = const char*;
  using reference = const char&;
  // NOLINTEND(readability-identifier-naming)

  const char& operator*() const { return AtBlank() ? " "[0] : *at; }
  JsonCursor& operator++() {
    *last_read = at;
    if (AtBlank()) {
      at = std::find_if_not(at, end, IsJsonBlank);
      return *this;
    }
    in_string ^= *at == '"' && !escaped;
    escaped = *at == '\\' && !escaped;
    ++at;
    return *this;
  }
  bool AtBlank() const { return !in_string && IsJsonBlank(*at); }
  bool operator==(const JsonCursor& other) const { return at == other.at; }

  const char* at;
  const char* end;
  const char** last_read;
  bool in_string = false;
  bool escaped = false;
};

// Takes the parser's events. Returning false ends the parse.
class JsonBuilder final : public nlohmann::json_sax<nlohmann::json> {
 public:
  // If `root` is null, the text is only checked.
  JsonBuilder(const JsonOptions& options, nlohmann::json* root) : options_(options), next_(root) {}

  absl::Status Read(std::string_view text) {
    const char* last_read = text.data();
    const char* const end = text.data() + text.size();
    if (nlohmann::json::sax_parse(JsonCursor{text.data(), end, &last_read},
                                  JsonCursor{end, end, &last_read}, this) &&
        *last_read == '\0' && !options_.payload)
      Refuse("has a null character", absl::StatusCode::kInvalidArgument);
    return StatusAfter({text.data(), last_read});
  }
  absl::Status StatusAfter(std::string_view read) const {
    if (flaw_.ok()) return flaw_;
    const std::string subject = options_.subject != nullptr
                                    ? options_.subject
                                    : absl::StrCat("line ", std::ranges::count(read, '\n') + 1);
    return {flaw_.code(), absl::StrCat(subject, " ", flaw_.message())};
  }
  size_t values() const { return values_; }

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
    return error.id == kNumberOverflow
               ? Refuse("has a number that is out of range", absl::StatusCode::kInvalidArgument)
               : RefuseSyntax();
  }
  bool RefuseSyntax() {
    return Refuse(options_.payload
                      ? "is not JSON"
                      : "is not JSON, which has no comments and no comma before } or ]",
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

constexpr size_t kJsonPieceBytes = 8 << 10;

// Returns the size of a string's next piece: up to its closing quote, or about kJsonPieceBytes. A
// piece does not end inside an escape, a UTF-8 sequence or a surrogate pair.
size_t SizeOfStringPiece(std::string_view rest) {
  const auto continues = [rest](size_t at) {
    const std::string next = absl::AsciiStrToLower(std::string(rest.substr(at, 4)));
    return (next[0] & 0xC0) == 0x80 || (next >= "\\udc" && next <= "\\udf");
  };
  constexpr size_t kLongestCharacter = 12;
  size_t at = 0;
  while (at < rest.size() && rest[at] != '"' && at < kJsonPieceBytes + kLongestCharacter &&
         (at < kJsonPieceBytes || continues(at)))
    at += rest[at] != '\\' ? 1 : rest.substr(at).starts_with("\\u") ? 6 : 2;
  return std::min(at, rest.size());
}

}  // namespace

// The library's parser cannot pause. So this one follows the brackets, commas and colons, and gives
// the library each number, each literal and each piece of a string.
class SlicedJsonReader::Parser {
 public:
  Parser(std::string_view text, const JsonOptions& options)
      : size_(text.size()), rest_(text), builder_(options, &root_) {
    if (rest_.starts_with("\xEF\xBB\xBF")) rest_.remove_prefix(3);
  }

  absl::StatusOr<nlohmann::json*> Read(int64_t* budget) {
    constexpr int64_t kWorkOfStep = 64;
    while (!rest_.empty()) {
      if (*budget <= 0) return nullptr;
      const size_t before = rest_.size();
      const bool fine = in_string_ ? ReadStringPiece() : ReadToken();
      *budget -= kWorkOfStep + static_cast<int64_t>(before - rest_.size());
      if (!fine) return builder_.StatusAfter({});
    }
    if (next_ == Next::kComma && closers_.empty()) return &root_;
    builder_.RefuseSyntax();
    return builder_.StatusAfter({});
  }
  size_t bytes() const { return size_ - rest_.size() + (100 * builder_.values()); }

 private:
  enum class Next : uint8_t { kValue, kKey, kColon, kComma };

  std::string_view Take(size_t size) {
    return std::exchange(rest_, rest_.substr(size)).substr(0, size);
  }
  std::string_view TakeRunOf(std::string_view allowed) {
    const std::string_view piece = rest_.substr(0, kJsonPieceBytes);
    return Take(std::min(piece.find_first_not_of(allowed), piece.size()));
  }

  bool ReadToken() {
    if (!TakeRunOf(" \n\r\t").empty()) return true;
    const bool may_close = std::exchange(may_close_, false) || next_ == Next::kComma;
    if (next_ == Next::kValue) {
      if (const std::string_view word = TakeRunOf("0123456789+-.eEtrufalsn"); !word.empty()) {
        next_ = Next::kComma;
        return builder_.Read(word).ok();
      }
    }
    const char sign = Take(1)[0];
    if (sign == '"' && (next_ == Next::kValue || next_ == Next::kKey)) {
      in_string_ = true;
    } else if (sign == ':' && next_ == Next::kColon) {
      next_ = Next::kValue;
    } else if (sign == ',' && next_ == Next::kComma && !closers_.empty()) {
      next_ = closers_.ends_with('}') ? Next::kKey : Next::kValue;
    } else if ((sign == '{' || sign == '[') && next_ == Next::kValue) {
      closers_ += sign == '{' ? '}' : ']';
      next_ = sign == '{' ? Next::kKey : Next::kValue;
      may_close_ = true;
      return sign == '{' ? builder_.start_object(0) : builder_.start_array(0);
    } else if (may_close && closers_.ends_with(sign)) {
      closers_.pop_back();
      next_ = Next::kComma;
      return builder_.end_array();
    } else {
      return builder_.RefuseSyntax();
    }
    return true;
  }

  bool ReadStringPiece() {
    const auto piece = ReadJson('"' + std::string(Take(SizeOfStringPiece(rest_))) + '"');
    if (!piece.ok()) return builder_.RefuseSyntax();
    string_ += piece->get_ref<const std::string&>();
    if (!rest_.starts_with('"')) return true;
    Take(1);
    in_string_ = false;
    std::string whole = std::exchange(string_, {});
    const bool is_key = next_ == Next::kKey;
    next_ = is_key ? Next::kColon : Next::kComma;
    return is_key ? builder_.key(whole) : builder_.string(whole);
  }

  const size_t size_;
  std::string_view rest_;
  nlohmann::json root_;
  JsonBuilder builder_;
  std::string closers_;  // of the open objects and lists
  std::string string_;   // the pieces so far
  Next next_ = Next::kValue;
  bool may_close_ = false;  // an object or a list has just been opened
  bool in_string_ = false;
};

SlicedJsonReader::SlicedJsonReader(std::string_view text, const JsonOptions& options)
    : parser_(std::make_unique<Parser>(text, options)) {}

SlicedJsonReader::~SlicedJsonReader() = default;

absl::StatusOr<nlohmann::json*> SlicedJsonReader::Read(int64_t* budget) {
  return parser_->Read(budget);
}

size_t SlicedJsonReader::bytes() const {
  return parser_->bytes();
}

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
