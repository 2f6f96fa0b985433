#include "cluster/coordinator/node_file.h"

#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/base/write_file.h"

namespace skein::cluster {
namespace {

std::string PathIn(const std::string& data_dir) {
  return data_dir + "/cluster";
}

}  // namespace

absl::Status NodeFile::Load() {
  std::string path = PathIn(data_dir);
  std::ifstream in(path, std::ios::binary);
  const bool own = in.is_open();
  if (!own) in.open(path += ".backup", std::ios::binary);
  if (!in) return absl::OkStatus();
  const std::string text{std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
  const nlohmann::json object = nlohmann::json::parse(text, nullptr, false);
  const bool fine = object.is_object() && object.contains("store") && object["store"].is_string() &&
                    object.contains("life") && object["life"].is_number_unsigned() &&
                    object.contains("state") && object["state"].is_string() &&
                    absl::SimpleHexAtoi(object["store"].get<std::string>(), &store);
  if (!fine) {
    return absl::FailedPreconditionError(
        absl::StrCat(path,
                     ": it is damaged, or of a cluster that an older skeinmqd has formed, which "
                     "this one cannot continue; use an empty directory"));
  }
  life = object["life"].get<uint64_t>();
  state = object["state"].get<std::string>();
  restored = !own;
  if (restored) store = life = 0;
  return absl::OkStatus();
}

absl::Status NodeFile::Save() const {
  if (absl::Status made = MakeFolders(data_dir, 0777); !made.ok()) return made;
  const std::string text = nlohmann::json{
      {"store", absl::StrCat(absl::Hex(store))},
      {"life", life},
      {"state", state}}.dump();
  return WriteFile(PathIn(data_dir), 0600, text);
}

}  // namespace skein::cluster
