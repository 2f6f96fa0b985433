// yaml-cpp throws; nothing of that leaves this file.
#include "broker/access/auth/yaml_document.h"

#include <algorithm>
#include <map>
#include <optional>
#include <sstream>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "broker/base/typed_text.h"
#include "yaml-cpp/eventhandler.h"
#include "yaml-cpp/yaml.h"

namespace skein {
namespace {

constexpr size_t kMaxYamlDepth = 64;
constexpr size_t kYamlValueBytes = 4;
// Empty ones. On some texts ("[a], b") the parser reports them without end.
constexpr int kMaxYamlDocuments = 32;
// Helm, Ansible and other writers of YAML fold a value at its first blank beyond this column.
constexpr size_t kYamlFoldColumn = 80;

struct YamlMistake {
  YAML::Mark mark;
  std::string cause;
};

// "key:" or "- item": the line was meant as structure, not as more of a value.
bool LooksLikeYaml(std::string_view line) {
  if (line.starts_with("- ")) return true;
  const auto end = std::find_if(line.begin(), line.end(), [](unsigned char c) {
    return !absl::ascii_isalnum(c) && c != '_' && c != '.';
  });
  const std::string_view rest(end, line.end());
  return end != line.begin() && (rest == ":" || rest.starts_with(": "));
}

// text: begins with the quote. npos: it is not closed.
size_t FindClosingQuote(std::string_view text) {
  const char quote = text.front();
  for (size_t i = 1; i < text.size(); ++i) {
    if (quote == '"' ? text[i] == '\\' : text.substr(i, 2) == "''") {
      ++i;
    } else if (text[i] == quote) {
      return i;
    }
  }
  return text.npos;
}

// Whether a program may have broken the line of the value that begins at `mark` with `first`. Not
// if it begins late in the line: that is the last item of a list, with a comma missing behind it.
bool IsFolded(const YAML::Mark& mark, std::string_view first) {
  const auto column = static_cast<size_t>(mark.column);
  return column <= kYamlFoldColumn / 2 && column + first.size() > kYamlFoldColumn &&
         first.find(" #") == first.npos;
}

// Looks at the parser's events beside the text that they come from.
class YamlInspector final : public YAML::EventHandler {
 public:
  YamlInspector(std::string_view text, const YamlLimits& limits) : text_(text), limits_(limits) {}

  void OnDocumentStart(const YAML::Mark&) override { anchors_.clear(); }
  void OnDocumentEnd() override {}
  void OnNull(const YAML::Mark& mark, YAML::anchor_t anchor) override {
    Count(mark, 1);
    Add({1, kYamlValueBytes, 0, anchor});
  }
  void OnAlias(const YAML::Mark& mark, YAML::anchor_t anchor) override {
    const auto found = anchors_.find(anchor);
    if (found == anchors_.end()) return Refuse(mark, "the alias is inside of its own anchor");
    const Extent& target = found->second;
    aliased_bytes_ += target.bytes;
    if (aliased_bytes_ > limits_.aliased_bytes) {
      return Refuse(mark, absl::StrCat("aliases make the document too large; they may add ",
                                       limits_.aliased_bytes, " bytes"));
    }
    if (open_.size() + target.depth > kMaxYamlDepth) return RefuseDepth(mark);
    Count(mark, target.nodes);
    Add({target.nodes, target.bytes, target.depth, YAML::NullAnchor});
  }
  void OnScalar(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                const std::string& value) override {
    Begin(mark, tag);
    if (!mistake) InspectScalar(mark, value);
    has_merge_key |= value == "<<";
    Add({1, kYamlValueBytes + value.size(), 0, anchor});
  }
  void OnSequenceStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                       YAML::EmitterStyle::value) override {
    Begin(mark, tag);
    open_.push_back({1, kYamlValueBytes, 1, anchor});
  }
  void OnSequenceEnd() override {
    const Extent closed = open_.back();
    open_.pop_back();
    Add(closed);
  }
  void OnMapStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                  YAML::EmitterStyle::value style) override {
    OnSequenceStart(mark, tag, anchor, style);
  }
  void OnMapEnd() override { OnSequenceEnd(); }

  void Refuse(const YAML::Mark& mark, std::string cause) {
    if (!mistake) mistake = {mark, std::move(cause)};
  }
  void RefuseCount(const YAML::Mark& mark) {
    Refuse(mark, absl::StrCat("the document has more than ", limits_.values, " values"));
  }
  void RefuseDepth(const YAML::Mark& mark) {
    Refuse(mark, absl::StrCat("is nested too deeply; allowed: ", kMaxYamlDepth, " levels"));
  }

  std::optional<YamlMistake> mistake;  // the first
  std::set<int> multiline;
  bool has_merge_key = false;

 private:
  // Of a node with its aliases expanded.
  struct Extent {
    size_t nodes;
    size_t bytes;
    size_t depth;
    YAML::anchor_t anchor;
  };

  void Add(const Extent& node) {
    if (node.anchor != YAML::NullAnchor) anchors_[node.anchor] = node;
    if (open_.empty()) return;
    open_.back().nodes += node.nodes;
    open_.back().bytes += node.bytes;
    open_.back().depth = std::max(open_.back().depth, node.depth + 1);
  }

  void Count(const YAML::Mark& mark, size_t nodes) {
    nodes_ += nodes;
    if (nodes_ > limits_.values && !mistake) RefuseCount(mark);
  }

  void Begin(const YAML::Mark& mark, const std::string& tag) {
    Count(mark, 1);
    if (open_.empty() && std::exchange(has_content_, true))
      Refuse(mark, "has several YAML documents; allowed: one");
    if (open_.size() >= kMaxYamlDepth) RefuseDepth(mark);
    constexpr std::string_view kKnown[] = {"str", "int", "bool", "float", "seq", "map", "merge"};
    const auto is = [&](std::string_view name) {
      return tag == std::string("tag:yaml.org,2002:").append(name);
    };
    if (tag.size() > 1 && std::none_of(std::begin(kKnown), std::end(kKnown), is))
      Refuse(mark, "YAML tags are not supported; put a text that begins with '!' in quotes");
  }

  // The text from the scalar on, behind its anchor and tag.
  std::string_view SourceAt(const YAML::Mark& mark) const {
    std::string_view source = text_.substr(std::min(static_cast<size_t>(mark.pos), text_.size()));
    while (source.starts_with('&') || source.starts_with('!')) {
      const size_t next = source.find_first_not_of(" \t\n", source.find_first_of(" \t\n,]}"));
      source.remove_prefix(std::min(next, source.size()));
    }
    return source;
  }

  void InspectScalar(const YAML::Mark& mark, const std::string& value) {
    std::string_view source = SourceAt(mark);
    if (source.starts_with('"') || source.starts_with('\'')) return InspectQuoted(mark, source);
    if (source.starts_with(value)) return;
    const bool block = source.starts_with('|') || source.starts_with('>');
    if (block) TakeLine(&source);
    const std::string_view first = WithoutBlanks(TakeLine(&source));
    if (block && first == WithoutBlanks(value)) return;
    if (block || !IsFolded(mark, first)) multiline.insert(mark.pos);
    if (block) return;
    // The lines of a plain scalar are joined by one character each.
    for (size_t joined = first.size(); joined < value.size() && !source.empty();) {
      const std::string_view line = WithoutBlanks(TakeLine(&source));
      if (line.starts_with("- "))
        return Refuse(mark, "a list item below this value is indented too far, and would join it");
      joined += line.empty() ? 0 : line.size() + 1;
    }
  }

  void InspectQuoted(const YAML::Mark& mark, std::string_view source) {
    const size_t end = FindClosingQuote(source);
    if (end == source.npos) return Refuse(mark, "the quote that begins here is not closed");
    std::string_view rest = source.substr(0, end + 1);
    const bool folded = IsFolded(mark, TakeLine(&rest));
    while (!rest.empty()) {
      if (!folded) multiline.insert(mark.pos);
      if (LooksLikeYaml(WithoutBlanks(TakeLine(&rest)))) {
        return Refuse(mark,
                      "the quote that begins here is not closed before the next key or list item");
      }
    }
  }

  const std::string_view text_;
  const YamlLimits limits_;
  std::vector<Extent> open_;
  std::map<YAML::anchor_t, Extent> anchors_;
  size_t nodes_ = 0;
  size_t aliased_bytes_ = 0;
  bool has_content_ = false;
};

// A map's own keys win, then those of the maps behind `<<` in their order.
void MergeInto(YAML::Node map, YamlInspector* inspector) {
  std::set<std::string> keys;
  std::vector<YAML::Node> sources;
  for (const auto& entry : map) {
    const bool first = keys.insert(entry.first.Scalar()).second;
    if (entry.first.Scalar() != "<<") continue;
    if (!first)
      inspector->Refuse(entry.first.Mark(), "key '<<' is given twice; write <<: [*a, *b]");
    if (!entry.second.IsSequence()) sources.push_back(entry.second);
    for (size_t i = 0; entry.second.IsSequence() && i < entry.second.size(); ++i)
      sources.push_back(entry.second[i]);
  }
  if (keys.contains("<<")) map.remove("<<");
  for (const YAML::Node& source : sources) {
    if (!source.IsMap()) return inspector->Refuse(source.Mark(), "key '<<': allowed: maps");
    std::set<std::string> added;
    for (const auto& entry : source) {
      if (keys.contains(entry.first.Scalar())) continue;
      added.insert(entry.first.Scalar());
      map.force_insert(entry.first, entry.second);
    }
    keys.merge(added);
  }
}

void ResolveMergeKeys(const YAML::Node& node, YamlInspector* inspector) {
  for (const auto& entry : node)
    ResolveMergeKeys(node.IsMap() ? entry.second : static_cast<const YAML::Node&>(entry),
                     inspector);
  if (node.IsMap()) MergeInto(node, inspector);
}

// The first line up to `last` that passes `test`, which gets it without the spaces in front.
std::optional<YAML::Mark> FindLine(std::string_view text, int last,
                                   bool (*test)(std::string_view)) {
  YAML::Mark mark;
  for (; !text.empty() && mark.line <= last; ++mark.line) {
    const std::string_view line = TakeLine(&text);
    if (test(line.substr(std::min(line.find_first_not_of(' '), line.size())))) return mark;
  }
  return std::nullopt;
}

// As indentation, or behind "key:" or "-".
bool HasNoBreakSpace(std::string_view line) {
  const size_t at = line.find("\xC2\xA0");
  if (at == line.npos) return false;
  const std::string_view before = line.substr(0, at);
  return at == 0 || (before.find(' ') == before.npos && LooksLikeYaml(std::string(before) + " "));
}

bool IsIndentedByTab(std::string_view line) {
  return line.starts_with('\t') && !WithoutBlanks(line).empty();
}

bool IsMarkdownFence(std::string_view line) {
  return line.starts_with("```");
}

// The parser scans all of a list in brackets before its first event, at 250 bytes a sign. So far
// more signs than the limits allow are refused first, without regard to quotes.
void InspectBrackets(std::string_view text, const YamlLimits& limits, YamlInspector* inspector) {
  constexpr size_t kMostOpen = 10'000;
  size_t open = 0;
  size_t values = 0;
  for (YAML::Mark mark; const char c : text) {
    if (c == '[' || c == '{') ++open;
    if ((c == ']' || c == '}') && open > 0) --open;
    if (c == '[' || c == '{' || c == ',') ++values;
    if (open > kMostOpen) return inspector->RefuseDepth(mark);
    if (values > limits.values) return inspector->RefuseCount(mark);
    mark.line += c == '\n' ? 1 : 0;
    mark.column = c == '\n' ? 0 : mark.column + 1;
  }
}

YAML::Node LoadInspected(const std::string& text, YamlInspector* inspector) {
  std::istringstream stream(text);
  YAML::Parser parser(stream);
  for (int count = 0; !inspector->mistake && parser.HandleNextDocument(*inspector); ++count) {
    if (count == kMaxYamlDocuments)
      inspector->Refuse({}, "has several YAML documents; allowed: one");
  }
  if (inspector->mistake) return {};
  for (const YAML::Node& document : YAML::LoadAll(text)) {
    if (document.IsNull()) continue;
    if (inspector->has_merge_key) ResolveMergeKeys(document, inspector);
    return document;
  }
  return {};
}

}  // namespace

bool YamlDocument::SpansLines(const YAML::Node& scalar) const {
  return multiline.contains(scalar.Mark().pos);
}

absl::StatusOr<YamlDocument> ParseYaml(const std::string& file, const std::string& bytes,
                                       const YamlLimits& limits) {
  absl::StatusOr<std::string> text = DecodeText(file, bytes);
  if (!text.ok()) return text.status();
  // With it the parser hands out a scalar whose quote is open, which the inspector then names.
  if (!text->ends_with('\n') && text->find_first_of("'\"") != text->npos) text->push_back('\n');
  YamlInspector inspector(*text, limits);
  InspectBrackets(*text, limits, &inspector);
  if (const auto line = FindLine(*text, INT32_MAX, HasNoBreakSpace))
    inspector.Refuse(*line, "the line has a no-break space (U+00A0) where YAML needs a space");
  try {
    const auto root = std::make_shared<const YAML::Node>(LoadInspected(*text, &inspector));
    if (!inspector.mistake) return YamlDocument{root, std::move(inspector.multiline)};
  } catch (const YAML::Exception& error) {
    if (const auto line = FindLine(*text, error.mark.line, IsIndentedByTab))
      inspector.Refuse(*line, "the line is indented with a tab; use spaces");
    if (const auto line = FindLine(*text, error.mark.line, IsMarkdownFence))
      inspector.Refuse(*line, "``` is Markdown, not YAML; remove the line");
    inspector.Refuse(error.mark, error.msg);
  }
  return absl::InvalidArgumentError(
      absl::StrCat(PlaceOf(file, inspector.mistake->mark), ": ", inspector.mistake->cause));
}

std::string PlaceOf(const std::string& file, const YAML::Mark& mark) {
  return absl::StrCat(file, ":", mark.line + 1, ":", mark.column + 1);
}

}  // namespace skein
