#include "cluster/coordinator/kubernetes_store.h"

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "cluster/coordinator/kubernetes_api.h"

namespace skein::cluster {
namespace {

using nlohmann::json;

constexpr const char* kStatePointer = "/metadata/annotations/skeinmq~1state";
constexpr TimeMs kLongestRetryAfterMs = 5'000;

class KubernetesStore final : public StateStore {
 public:
  KubernetesStore(KubernetesOptions options, const std::string& space)
      : options_(std::move(options)),
        url_(absl::StrCat(options_.api, "/apis/coordination.k8s.io/v1/namespaces/", space,
                          "/leases/", options_.lease)) {}

  absl::StatusOr<std::string> Read() override {
    const absl::Status status = Call("GET", {});
    if (!status.ok() && !absl::IsNotFound(status))
      return absl::IsAborted(status) ? Away(status.message()) : status;
    return TextAt(lease_, kStatePointer);
  }

  absl::Status Swap(const std::string& seen, const std::string& text) override {
    // `seen` may have come from a peer; and somebody may have changed a label, not the text.
    for (int tries = 0; tries < 2; ++tries) {
      if (lease_.is_null() || TextAt(lease_, kStatePointer) != seen) {
        ASSIGN_OR_RETURN(const std::string read, Read());
        if (read != seen) break;
      }
      const bool creates = lease_.is_null();
      const absl::Status status = Call("PUT", With(text).dump());
      if (status.ok() || absl::IsCancelled(status) || absl::IsPermissionDenied(status))
        return status;
      // Who is too late to create it hears 422, "resourceVersion must be specified".
      if (creates && Read().value_or(text) != text && !lease_.is_null()) break;
      if (!absl::IsAborted(status)) return absl::UnavailableError(status.message());
    }
    return absl::AbortedError("another node was faster");
  }

  void Cancel() override { session_.Cancel(); }

 private:
  using Clock = std::chrono::steady_clock;

  // All else goes back as it came: resourceVersion is the condition, and uid keeps a deleted Lease
  // from being made again.
  json With(const std::string& text) const {
    json next = lease_;
    next.merge_patch(
        {{"apiVersion", "coordination.k8s.io/v1"},
         {"kind", "Lease"},
         {"metadata", {{"name", options_.lease}, {"annotations", {{"skeinmq/state", text}}}}},
         {"spec",
          {{"holderIdentity", options_.holder},
           {"renewTime",
            absl::FormatTime("%Y-%m-%dT%H:%M:%E6SZ", absl::Now(), absl::UTCTimeZone())}}}});
    return next;
  }

  absl::Status Away(absl::string_view why) const {
    return absl::UnavailableError(
        absl::StrCat("Lease ", options_.lease, " at ", options_.api, ": ", why));
  }

  // Ok: lease_ is what the server has. NotFound, Aborted: 404, 409.
  absl::Status Call(const char* method, std::string body) {
    lease_ = nullptr;
    if (Clock::now() < retry_at_) return refusal_;
    absl::StatusOr<net::HttpCall> call = KubernetesCall(options_.account, url_);
    if (!call.ok()) return Away(call.status().message());
    call->method = method;
    call->body = std::move(body);
    const absl::StatusOr<net::HttpReply> reply = session_.Perform(*call);
    if (reply.ok()) return Take(*reply);
    return absl::IsCancelled(reply.status()) ? reply.status() : Away(reply.status().message());
  }

  absl::Status Take(const net::HttpReply& reply) {
    json answer = json::parse(reply.body, nullptr, false);
    if ((reply.status == 200 || reply.status == 201) &&
        !TextAt(answer, "/metadata/resourceVersion").empty()) {
      lease_ = std::move(answer);
      return absl::OkStatus();
    }
    refusal_ = Away(absl::StrCat("status ", reply.status, " ", TextAt(answer, "/message")));
    // Not the 404 of a proxy, or of a server that has not all its routes yet.
    if (reply.status == 404 && TextAt(answer, "/details/name") == options_.lease)
      return absl::NotFoundError(refusal_.message());
    if (reply.status == 409) return absl::AbortedError("status 409");
    if (IsRefusal(reply)) refusal_ = absl::PermissionDeniedError(refusal_.message());
    session_.Close();
    retry_at_ = Clock::now() +
                std::chrono::milliseconds(std::min(reply.retry_after_ms, kLongestRetryAfterMs));
    return refusal_;
  }

  const KubernetesOptions options_;
  const std::string url_;
  net::HttpSession session_;
  json lease_;  // as of the last answer; null: there is none, or it is not known
  absl::Status refusal_;
  Clock::time_point retry_at_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<StateStore>> MakeKubernetesStore(KubernetesOptions options) {
  ASSIGN_OR_RETURN(const std::string space, ReadLine(options.account + "/namespace"));
  return std::make_unique<KubernetesStore>(std::move(options), space);
}

}  // namespace skein::cluster
