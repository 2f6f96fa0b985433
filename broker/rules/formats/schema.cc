#include "broker/rules/formats/schema.h"

#include <google/protobuf/compiler/importer.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor_database.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/stubs/logging.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/base/json_reader.h"
#include "broker/base/status.h"

namespace skein::rules {
namespace {

namespace pb = google::protobuf;

constexpr const char* kMainProtoFile = "(proto)";

// line and column: from 0; negative if they are not known.
absl::Status SchemaError(const std::string& file, int line, int column, const std::string& cause) {
  const std::string field = file == kMainProtoFile ? "proto: " : "imports: " + file + ": ";
  const std::string place =
      line < 0 ? "" : absl::StrCat("line ", line + 1, ", column ", column + 1, ": ");
  return absl::InvalidArgumentError(field + place + cause);
}

// Leaves mistakes to the parser.
void ForEachProtoToken(const std::string& text,
                       const std::function<void(pb::io::Tokenizer&)>& visit) {
  struct : pb::io::ErrorCollector {
    void AddError(int /*line*/, int /*column*/, const std::string& /*message*/) override {}
  } ignored;
  pb::io::ArrayInputStream input(text.data(), static_cast<int>(text.size()));
  pb::io::Tokenizer tokenizer(&input, &ignored);
  while (tokenizer.Next())
    visit(tokenizer);
}

// The library's parsers recurse without a bound.
absl::Status CheckProtoNesting(const std::string& file, const std::string& text) {
  constexpr std::string_view kBrackets = "{}<>[]";
  std::array<size_t, kBrackets.size() / 2> depths = {};
  absl::Status status;
  ForEachProtoToken(text, [&](pb::io::Tokenizer& tokenizer) {
    const pb::io::Tokenizer::Token& token = tokenizer.current();
    const size_t bracket = kBrackets.find(token.text.front());
    if (bracket == std::string_view::npos) return;
    size_t& depth = depths[bracket / 2];
    depth = bracket % 2 == 0 ? depth + 1 : std::max<size_t>(depth, 1) - 1;
    if (depth > kMaxJsonDepth && status.ok())
      status = SchemaError(file, token.line, token.column,
                           absl::StrCat("it is nested more than ", kMaxJsonDepth, " levels deep"));
  });
  return status;
}

std::vector<std::string> ImportsOfProto(const std::string& text) {
  std::vector<std::string> names;
  ForEachProtoToken(text, [&names](pb::io::Tokenizer& tokenizer) {
    const std::string& before = tokenizer.previous().text;
    if (tokenizer.current().type == pb::io::Tokenizer::TYPE_STRING &&
        (before == "import" || before == "public" || before == "weak"))
      pb::io::Tokenizer::ParseString(tokenizer.current().text, &names.emplace_back());
  });
  return names;
}

bool IsProtoEdition(const std::string& text) {
  std::string first;
  ForEachProtoToken(text, [&first](pb::io::Tokenizer& tokenizer) {
    if (first.empty()) first = tokenizer.current().text;
  });
  return first == "edition";
}

// Returns the size of the comment or string that begins `text`, or else 1.
size_t SizeOfProtoPiece(std::string_view text) {
  size_t last = 0;
  if (text.starts_with("//")) {
    last = text.find('\n');
  } else if (text.starts_with("/*")) {
    last = std::min(text.find("*/", 2), text.size()) + 1;
  } else if (text.front() == '"' || text.front() == '\'') {
    for (last = 1; last < text.size() && text[last] != text.front();)
      last += text[last] == '\\' ? 2 : 1;
  }
  return std::min(last, text.size() - 1) + 1;
}

// The library's tokenizer tells no offsets. A comment that does not end is left to the parser.
std::string WithoutProtoComments(std::string_view text) {
  std::string kept;
  while (!text.empty()) {
    const std::string_view piece = text.substr(0, SizeOfProtoPiece(text));
    text.remove_prefix(piece.size());
    const bool comment =
        piece.starts_with("//") || (piece.starts_with("/*") && piece.ends_with("*/"));
    for (const char c : piece) {
      if (c == '\n') kept.erase(kept.find_last_not_of(" \t\r") + 1);
      kept += comment && c != '\n' ? ' ' : c;
    }
  }
  return kept.erase(kept.find_last_not_of(' ') + 1);
}

size_t SizeOfSchema(const std::string& proto, const ProtoFiles& imports) {
  size_t bytes = proto.size();
  for (const auto& [name, text] : imports)
    bytes += name.size() + text.size();
  return bytes;
}

absl::Status CheckSchemaLimits(const std::string& proto, const ProtoFiles& imports) {
  if (imports.size() > kMaxImports)
    return absl::InvalidArgumentError(
        absl::StrCat("imports: there are too many; allowed: ", kMaxImports, " files"));
  const size_t bytes = SizeOfSchema(proto, imports);
  if (bytes <= kMaxSchemaBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("proto: the schema and its imports have ", bytes,
                   " bytes without comments; allowed: ", kMaxSchemaBytes, " bytes"));
}

// The types that a payload can contain, beginning with `root`.
std::vector<const pb::Descriptor*> ReachableProtoTypes(const pb::Descriptor& root) {
  std::vector<const pb::Descriptor*> types = {&root};
  std::set<const pb::Descriptor*> seen = {&root};
  for (size_t next = 0; next < types.size(); ++next) {
    const pb::Descriptor& type = *types[next];
    for (int i = 0; i < type.field_count(); ++i) {
      const pb::Descriptor* const nested = type.field(i)->message_type();
      if (nested != nullptr && seen.insert(nested).second) types.push_back(nested);
    }
  }
  return types;
}

// Gives libprotobuf the texts, takes its errors, and owns its descriptors.
class ProtoCompiler final : pb::compiler::SourceTree, pb::compiler::MultiFileErrorCollector {
 public:
  explicit ProtoCompiler(ProtoFiles files) : files_(std::move(files)) {
    database_.RecordErrorsTo(this);
    pool_.AllowUnknownDependencies();
  }

  absl::StatusOr<const pb::FileDescriptor*> Compile() {
    for (const auto& [name, text] : files_)
      RETURN_IF_ERROR(CheckProtoNesting(name, text));
    const pb::LogSilencer silencer;  // it warns on stderr of a file without `syntax`
    const pb::FileDescriptor* const file = pool_.FindFileByName(kMainProtoFile);
    RETURN_IF_ERROR(first_error_);
    if (file == nullptr) return SchemaError(kMainProtoFile, -1, -1, "it does not compile");
    return file;
  }

  // Tests all fields that a payload can reach.
  absl::Status CheckFields(const pb::Descriptor& root) const {
    for (const pb::Descriptor* const type : ReachableProtoTypes(root)) {
      for (int i = 0; i < type->field_count(); ++i)
        RETURN_IF_ERROR(CheckField(*type->field(i)));
    }
    return absl::OkStatus();
  }

 private:
  pb::io::ZeroCopyInputStream* Open(const std::string& name) override {
    const auto found = files_.find(name);
    if (found == files_.end()) return nullptr;
    return new pb::io::ArrayInputStream(found->second.data(),
                                        static_cast<int>(found->second.size()));
  }

  void AddError(const std::string& file, int line, int column, const std::string& cause) override {
    constexpr const char* kNoEditions =
        "editions are not supported; use `syntax` with \"proto2\" or \"proto3\"";
    if (!files_.contains(file)) {
      missing_.insert(file);
    } else if (first_error_.ok()) {
      first_error_ =
          SchemaError(file, line, column, IsProtoEdition(files_.at(file)) ? kNoEditions : cause);
    }
  }

  absl::Status CheckField(const pb::FieldDescriptor& field) const {
    std::string cause;
    const pb::Descriptor* const message = field.message_type();
    const pb::EnumDescriptor* const choice = field.enum_type();
    if (field.type() == pb::FieldDescriptor::TYPE_GROUP) {
      cause = "groups are not supported; use a nested message";
    } else if (message != nullptr && message->file()->is_placeholder()) {
      cause = UndefinedType(message->full_name());
    } else if (choice != nullptr && choice->file()->is_placeholder()) {
      cause = UndefinedType(choice->full_name());
    } else {
      return absl::OkStatus();
    }
    pb::SourceLocation place{};
    const bool known = field.GetSourceLocation(&place);
    return SchemaError(field.file()->name(), known ? place.start_line : -1, place.start_column,
                       cause);
  }

  std::string UndefinedType(const std::string& name) const {
    const std::string cause = "the type '" + name + "' is not defined";
    return missing_.empty() ? cause : cause + "; `imports` lacks " + absl::StrJoin(missing_, ", ");
  }

  const ProtoFiles files_;
  std::set<std::string> missing_;
  absl::Status first_error_;
  pb::DescriptorPoolDatabase well_known_{*pb::DescriptorPool::generated_pool()};
  pb::compiler::SourceTreeDescriptorDatabase database_{this, &well_known_};
  pb::DescriptorPool pool_{&database_, database_.GetValidationErrorCollector()};
};

absl::StatusOr<const pb::Descriptor*> FindProtoMessage(const pb::FileDescriptor& file,
                                                       const std::string& name) {
  constexpr int kMostNames = 10;
  if (name.empty() && file.message_type_count() == 1) return file.message_type(0);
  for (const std::string& full : {file.package() + "." + name, name}) {
    if (const pb::Descriptor* const found = file.pool()->FindMessageTypeByName(full)) return found;
  }
  std::vector<std::string> names;
  for (int i = 0; i < std::min(file.message_type_count(), kMostNames); ++i)
    names.push_back(file.message_type(i)->name());
  return absl::InvalidArgumentError(
      absl::StrCat("message: ", name.empty() ? "it is needed" : "there is no '" + name + "'",
                   "; `proto` has: ", names.empty() ? "no message" : absl::StrJoin(names, ", ")));
}

std::string ProtoTypeText(const pb::FieldDescriptor& field) {
  if (field.is_map()) return "map";
  return absl::StrCat(field.is_repeated() ? "repeated " : "", field.type_name());
}

std::optional<std::string> ReadImport(const ReadProtoFile& read, std::string folder,
                                      const std::string& name) {
  if (name.starts_with('/') || name.find("..") != std::string::npos) return std::nullopt;
  while (true) {
    folder.erase(folder.rfind('/') + 1);
    std::optional<std::string> text = read(folder + name);
    if (text || folder.empty()) return text;
    folder.pop_back();
  }
}

}  // namespace

absl::StatusOr<Schema> CompileSchema(const std::string& proto, const ProtoFiles& imports,
                                     const std::string& message) {
  if (NamesProtoFile(proto))
    return absl::InvalidArgumentError(
        "proto: the schema's text is needed here; only `skeinmqctl apply` reads a file by its "
        "name");
  std::string text = proto;
  ProtoFiles files = imports;
  ShrinkSchema(&text, &files);
  RETURN_IF_ERROR(CheckSchemaLimits(text, files));
  files[kMainProtoFile] = std::move(text);
  const auto compiler = std::make_shared<ProtoCompiler>(std::move(files));
  ASSIGN_OR_RETURN(const pb::FileDescriptor* const file, compiler->Compile());
  ASSIGN_OR_RETURN(const pb::Descriptor* const type, FindProtoMessage(*file, message));
  RETURN_IF_ERROR(compiler->CheckFields(*type));
  return Schema(compiler, type);
}

bool ShrinkSchema(std::string* proto, ProtoFiles* imports) {
  if (SizeOfSchema(*proto, *imports) <= kMaxSchemaBytes) return false;
  *proto = WithoutProtoComments(*proto);
  for (auto& [name, text] : *imports)
    text = WithoutProtoComments(text);
  return true;
}

std::vector<std::string> ExtensionFields(const Schema& schema) {
  std::vector<const pb::FieldDescriptor*> fields;
  for (const pb::Descriptor* const type : ReachableProtoTypes(*schema)) {
    if (type->extension_range_count() > 0) type->file()->pool()->FindAllExtensions(type, &fields);
  }
  std::vector<std::string> names(fields.size());
  std::ranges::transform(fields, names.begin(), &pb::FieldDescriptor::full_name);
  return names;
}

std::vector<std::string> RetypedFields(const Schema& before, const Schema& after) {
  using Pair = std::pair<const pb::Descriptor*, const pb::Descriptor*>;
  constexpr size_t kMostSentences = 10;
  std::vector<std::string> sentences;
  std::set<const pb::Descriptor*> seen = {before.get()};
  for (std::vector<Pair> left = {{before.get(), after.get()}}; !left.empty();) {
    const auto [old_type, new_type] = left.back();
    left.pop_back();
    for (int i = 0; i < old_type->field_count() && sentences.size() < kMostSentences; ++i) {
      const pb::FieldDescriptor& was = *old_type->field(i);
      const pb::FieldDescriptor* const is = new_type->FindFieldByNumber(was.number());
      if (is == nullptr) continue;
      if (ProtoTypeText(was) != ProtoTypeText(*is)) {
        sentences.push_back(absl::StrCat("field ", was.number(), " of ", new_type->name(),
                                         " changes from ", ProtoTypeText(was), " to ",
                                         ProtoTypeText(*is)));
      } else if (was.message_type() != nullptr && seen.insert(was.message_type()).second) {
        left.emplace_back(was.message_type(), is->message_type());
      }
    }
  }
  return sentences;
}

bool NamesProtoFile(const std::string& proto) {
  return absl::EndsWithIgnoreCase(proto, ".proto") &&
         proto.find_first_of(";{\n") == std::string::npos;
}

bool LoadProtoFiles(const ReadProtoFile& read, std::string* proto, ProtoFiles* imports) {
  const std::string path = *proto;
  std::optional<std::string> text = read(path);
  if (!text) return false;
  *proto = *std::move(text);
  // One import too many lets CompileSchema() name the limit.
  for (auto left = ImportsOfProto(*proto); !left.empty() && imports->size() <= kMaxImports;) {
    const std::string name = std::move(left.back());
    left.pop_back();
    text = imports->contains(name) ? std::nullopt : ReadImport(read, path, name);
    if (!text) continue;
    for (std::string& further : ImportsOfProto(*text))
      left.push_back(std::move(further));
    imports->emplace(name, *std::move(text));
  }
  return true;
}

}  // namespace skein::rules
