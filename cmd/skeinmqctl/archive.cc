#include "cmd/skeinmqctl/archive.h"

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/net/http_session.h"
#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {
namespace {

absl::Status FileFailure(const std::string& file) {
  return {errno == ENOENT ? absl::StatusCode::kNotFound : absl::StatusCode::kUnavailable,
          absl::StrCat(file, ": ", std::strerror(errno))};
}

class FolderArchive final : public Archive {
 public:
  explicit FolderArchive(const std::string& folder) : folder_(folder + "/") {}

  absl::Status Put(const std::string& file, uint64_t bytes, const Source& source) override {
    return WriteBackupFile(folder_ + file, [&](const Sink& sink) {
      for (uint64_t written = 0; written < bytes;) {
        const std::optional<std::string> piece = source();
        if (!piece || !sink(*piece)) return absl::AbortedError("the copy was cut short");
        written += piece->size();
      }
      return absl::OkStatus();
    });
  }

  absl::Status Get(const std::string& file, const Sink& sink) override {
    std::ifstream in(folder_ + file, std::ios::binary);
    for (std::string piece(1 << 20, '\0'); in;) {
      in.read(piece.data(), static_cast<std::streamsize>(piece.size()));
      if (!sink({piece.data(), static_cast<size_t>(in.gcount())}))
        return absl::AbortedError("the copy was cut short");
    }
    return in.eof() ? absl::OkStatus() : FileFailure(folder_ + file);
  }

 private:
  const std::string folder_;
};

class S3Archive final : public Archive {
 public:
  // call: what all requests share; its URL is the folder's.
  explicit S3Archive(net::HttpCall call) : call_(std::move(call)) {}

  absl::Status Put(const std::string& file, uint64_t bytes, const Source& source) override {
    net::HttpCall call = call_;
    call.method = "PUT";
    call.source = source;
    call.source_bytes = bytes;
    return Perform(file, std::move(call));
  }

  absl::Status Get(const std::string& file, const Sink& sink) override {
    net::HttpCall call = call_;
    call.sink = sink;
    return Perform(file, std::move(call));
  }

 private:
  absl::Status Perform(const std::string& file, net::HttpCall call) {
    call.url += "/" + file;
    const absl::StatusOr<net::HttpReply> reply = session_.Perform(call);
    if (!reply.ok())
      return absl::UnavailableError(absl::StrCat(call.url, ": ", reply.status().message()));
    if (reply->status == 200) return absl::OkStatus();
    const std::string code = reply->body.substr(0, reply->body.find("</Code>"));
    return {reply->status == 404 ? absl::StatusCode::kNotFound : absl::StatusCode::kUnavailable,
            absl::StrCat(call.url, ": status ", reply->status, " ",
                         code.substr(code.rfind('>') + 1, 100))};
  }

  const net::HttpCall call_;
  net::HttpSession session_;
};

std::string Variable(const char* name, const std::string& otherwise = {}) {
  const char* const value = std::getenv(name);
  return value == nullptr || *value == 0 ? otherwise : value;
}

std::string WithoutLastSlash(const std::string& text) {
  return text.substr(0, text.find_last_not_of('/') + 1);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Archive>> OpenArchive(const std::string& place) {
  if (!place.empty() && place.find("://") == place.npos)
    return std::make_unique<FolderArchive>(place);
  if (!place.starts_with("s3://") || place.find_first_not_of('/', 5) != 5)
    return absl::InvalidArgumentError("got '" + place +
                                      "'; allowed: s3://BUCKET/PREFIX, or a folder");
  net::HttpCall call;
  call.s3_region = Variable("AWS_REGION", Variable("AWS_DEFAULT_REGION", "us-east-1"));
  call.s3_key_id = Variable("AWS_ACCESS_KEY_ID");
  call.s3_secret = Variable("AWS_SECRET_ACCESS_KEY");
  if (call.s3_key_id.empty() || call.s3_secret.empty())
    return absl::InvalidArgumentError("S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  call.ca_file = Variable("AWS_CA_BUNDLE");
  // A file is sent while it is fetched. Its checksum is in the manifest.
  call.headers = {"x-amz-content-sha256: UNSIGNED-PAYLOAD"};
  if (const std::string token = Variable("AWS_SESSION_TOKEN"); !token.empty())
    call.headers.push_back("x-amz-security-token: " + token);
  call.url = WithoutLastSlash(
      Variable("AWS_ENDPOINT_URL", "https://s3." + call.s3_region + ".amazonaws.com"));
  // The path is signed as it is sent, so it has to be canonical.
  call.url += absl::StrReplaceAll(EscapeSegment(WithoutLastSlash(place.substr(4))),
                                  {{"%2F", "/"}, {"%2E", "."}, {"%7E", "~"}});
  return std::make_unique<S3Archive>(std::move(call));
}

absl::Status WriteBackupFile(const std::string& file, const FileFiller& fill) {
  // Not for everybody: the files have messages in the clear.
  const absl::Status made = MakeFolders(std::filesystem::path(file).parent_path(), 0770);
  return made.ok() ? WriteFile(file, 0666, fill) : made;
}

}  // namespace skein::ctl
