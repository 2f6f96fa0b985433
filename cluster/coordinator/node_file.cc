#include "cluster/coordinator/node_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace skein::cluster {
namespace {

std::string PathIn(const std::string& data_dir) {
  return data_dir + "/cluster";
}

absl::Status Failed(const std::string& path) {
  return absl::UnavailableError(absl::StrCat("cannot write ", path, ": ", std::strerror(errno)));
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
  const std::string path = PathIn(data_dir);
  std::error_code error;
  std::filesystem::create_directories(data_dir, error);
  const std::string text = nlohmann::json{
      {"store", absl::StrCat(absl::Hex(store))},
      {"life", life},
      {"state", state}}.dump();
  const std::string draft = path + ".new";
  const int fd = open(draft.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) return Failed(draft);
  const bool written =
      write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()) && fsync(fd) == 0;
  close(fd);
  if (!written || rename(draft.c_str(), path.c_str()) != 0) return Failed(path);
  const int folder = open(data_dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const bool synced = folder >= 0 && fsync(folder) == 0;
  if (folder >= 0) close(folder);
  return synced ? absl::OkStatus() : Failed(data_dir);
}

}  // namespace skein::cluster
