#include "cluster/transition/peers_file.h"

#include <filesystem>
#include <nlohmann/json.hpp>

#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "broker/base/write_file.h"

namespace skein::cluster {
namespace {

constexpr const char* kPeersFile = "/peers";

}  // namespace

absl::StatusOr<std::optional<PeersFile>> PeersFile::Load(const std::string& data_dir) {
  const std::string path = data_dir + kPeersFile;
  if (std::error_code error; !std::filesystem::exists(path, error)) return std::nullopt;
  ASSIGN_OR_RETURN(const std::string text, ReadFile(path));
  try {
    const nlohmann::json object = nlohmann::json::parse(text);
    return PeersFile{object.at("node").get<std::string>(),
                     object.at("peers").get<std::vector<std::string>>(),
                     object.at("state_version").get<uint64_t>()};
  } catch (const nlohmann::json::exception&) {
    return absl::FailedPreconditionError(
        path + " is damaged. If node.id and cluster.peers have not changed, remove that file");
  }
}

absl::Status PeersFile::Save(const std::string& data_dir) const {
  constexpr mode_t kMode = 0640;
  const nlohmann::json object{{"node", node}, {"peers", peers}, {"state_version", state_version}};
  return WriteFile(data_dir + kPeersFile, kMode, object.dump());
}

}  // namespace skein::cluster
