#include "cluster/coordinator/node_file.h"

#include <filesystem>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/base/write_file.h"
#include "cluster/table/rendezvous.h"

namespace skein::cluster {
namespace {

constexpr const char* kForeignDirectoryMark = "skeinmq/foreign-directory";

std::string PathIn(const std::string& data_dir) {
  return data_dir + "/cluster";
}

bool IsState1Id(const std::string& text) {
  return text.size() == 32 && text.find_first_not_of("0123456789abcdef") == std::string::npos;
}

uint64_t ChecksumOf(nlohmann::json object) {
  object.erase("checksum");
  return DigestOf({object.dump()});
}

// Older releases write no checksum.
bool IsIntact(const nlohmann::json& object) {
  return !object.contains("checksum") || object["checksum"] == ChecksumOf(object);
}

}  // namespace

absl::Status ForeignDirectoryError(const std::string& why) {
  absl::Status status = absl::FailedPreconditionError(why);
  status.SetPayload(kForeignDirectoryMark, absl::Cord());
  return status;
}

bool IsForeignDirectory(const absl::Status& status) {
  return status.GetPayload(kForeignDirectoryMark).has_value();
}

absl::Status NodeFile::Load() {
  std::error_code error;
  has_data = std::filesystem::exists(data_dir + "/db", error);
  std::string path = PathIn(data_dir);
  std::ifstream in(path, std::ios::binary);
  const bool own = in.is_open();
  if (!own) in.open(path += ".backup", std::ios::binary);
  if (!in) return absl::OkStatus();
  const std::string text{std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
  if (const std::string id(absl::StripAsciiWhitespace(text)); IsState1Id(id)) {
    state1_id = id;
    // Backups of that time have the file under its own name, but no process has locked them.
    restored = !own || !std::filesystem::exists(data_dir + "/LOCK", error);
    return absl::OkStatus();
  }
  const nlohmann::json object = nlohmann::json::parse(text, nullptr, false);
  const bool fine = object.is_object() && object.contains("store") && object["store"].is_string() &&
                    object.contains("life") && object["life"].is_number_unsigned() &&
                    object.contains("state") && object["state"].is_string() &&
                    absl::SimpleHexAtoi(object["store"].get<std::string>(), &store);
  if (!fine || !IsIntact(object)) {
    return absl::FailedPreconditionError(
        absl::StrCat(path, " is damaged. ", kKeepDirectory,
                     " If `skeinmqctl cluster copies` on another node shows no offline partition, "
                     "move the directory aside and start this node with a new one"));
  }
  life = object["life"].get<uint64_t>();
  state = object["state"].get<std::string>();
  if (object.contains("evictions") && object["evictions"].is_number_unsigned())
    evictions = object["evictions"].get<uint32_t>();
  restored = !own;
  written_by = store;
  if (restored) store = life = 0;
  return absl::OkStatus();
}

absl::Status NodeFile::Superseded(const std::string& node) const {
  return absl::FailedPreconditionError(absl::StrCat(
      "node '", node, "' has another data directory by now than ", data_dir,
      "; start the node with that one. ", kKeepDirectory, " `skeinmqctl store export` shows them"));
}

absl::Status NodeFile::Save() const {
  if (absl::Status made = MakeFolders(data_dir, 0777); !made.ok()) return made;
  nlohmann::json object{
      {"store", absl::StrCat(absl::Hex(store))}, {"life", life}, {"state", state}};
  if (evictions > 0) object["evictions"] = evictions;
  object["checksum"] = ChecksumOf(object);
  return WriteFile(PathIn(data_dir), 0600, object.dump());
}

void NodeFile::Remove() const {
  std::error_code ignored;
  std::filesystem::remove(PathIn(data_dir), ignored);
}

absl::Status NodeFile::MoveToBackup(const std::string& folder) const {
  for (const std::string& path : {PathIn(data_dir) + ".backup", PathIn(data_dir)}) {
    std::error_code error;
    if (std::filesystem::exists(path, error))
      std::filesystem::rename(path, PathIn(folder) + ".backup", error);
    if (error)
      return absl::UnavailableError(absl::StrCat("cannot move ", path, ": ", error.message()));
  }
  return absl::OkStatus();
}

}  // namespace skein::cluster
