#include "cluster/coordinator/etcd_store.h"

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <mutex>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/base/status.h"
#include "etcd/etcd.grpc.pb.h"

namespace skein::cluster {
namespace {

namespace api = etcdserverpb;

constexpr int kCallMs = 2'000;

struct Endpoint {
  std::unique_ptr<api::KV::Stub> kv;
  std::unique_ptr<api::Auth::Stub> auth;
};

Endpoint Connect(const std::string& address, bool tls, const PemTexts& pem) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 10'000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 3'000);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 1'000);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1'000);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, 1'000);
  std::shared_ptr<grpc::ChannelCredentials> credentials = grpc::InsecureChannelCredentials();
  if (tls) credentials = grpc::SslCredentials({pem.ca, pem.key, pem.cert});
  const auto channel = grpc::CreateCustomChannel(address, credentials, arguments);
  return {api::KV::NewStub(channel), api::Auth::NewStub(channel)};
}

// An etcd that is over its quota, overloaded or has a corruption alarm is in an outage: its
// operator ends that, and a node has no reason to give up (IsFinal()).
absl::Status ToStatus(const grpc::Status& status) {
  if (status.ok()) return absl::OkStatus();
  const bool outage = status.error_code() == grpc::StatusCode::RESOURCE_EXHAUSTED ||
                      status.error_code() == grpc::StatusCode::DATA_LOSS;
  return absl::Status(
      outage ? absl::StatusCode::kUnavailable : static_cast<absl::StatusCode>(status.error_code()),
      absl::StrCat("etcd: ", status.error_message()));
}

// Another endpoint may do better.
bool IsTransient(const grpc::Status& status) {
  return status.error_code() == grpc::StatusCode::UNAVAILABLE ||
         status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED ||
         absl::StrContains(status.error_message(), "no leader");
}

// With JSON Web Tokens each change of etcd's users or roles makes the revision of all tokens old.
bool IsLoggedOut(const grpc::Status& status) {
  return status.error_code() == grpc::StatusCode::UNAUTHENTICATED ||
         absl::StrContains(status.error_message(), "invalid auth token") ||
         absl::StrContains(status.error_message(), "user name is empty") ||
         absl::StrContains(status.error_message(), "revision of auth store is old") ||
         absl::StrContains(status.error_message(), "revision in header is old");
}

// The first key after all that begin with the prefix, which ends with '/'.
std::string EndOf(std::string prefix) {
  ++prefix.back();
  return prefix;
}

void AddPut(const std::string& key, const std::string& value, api::TxnRequest* request) {
  api::PutRequest& put = *request->add_success()->mutable_request_put();
  put.set_key(key);
  put.set_value(value);
}

class EtcdStore final : public StateStore {
 public:
  explicit EtcdStore(EtcdOptions options) : options_(std::move(options)) { ConnectIfRenewed(); }

  absl::StatusOr<std::string> Read() override {
    ASSIGN_OR_RETURN(const api::RangeResponse response, Range(options_.key, ""));
    return response.kvs_size() == 0 ? std::string() : response.kvs(0).value();
  }

  absl::Status Swap(const std::string& seen, const std::string& text) override {
    return Run(SwapRequest(seen, text));
  }

  absl::StatusOr<State1Keys> ReadState1() override {
    const std::string prefix = Prefix();
    absl::StatusOr<api::RangeResponse> response = Range(prefix, EndOf(prefix));
    const bool denied = absl::IsPermissionDenied(response.status());
    if (denied) response = Range(options_.key, "");
    if (!response.ok()) return response.status();
    State1Keys keys{{}, response->header().revision(), denied};
    for (const api::KeyValue& each : response->kvs())
      keys.values[each.key().substr(prefix.size())] = each.value();
    return keys;
  }

  absl::Status ReplaceState1(const State1Keys& seen, const std::string& text) override {
    const std::string prefix = Prefix();
    api::TxnRequest request = SwapRequest("", text);
    api::Compare& unchanged = *request.add_compare();
    unchanged.set_key(prefix);
    unchanged.set_range_end(EndOf(prefix));
    unchanged.set_target(api::Compare::MOD);
    unchanged.set_result(api::Compare::LESS);
    unchanged.set_mod_revision(seen.revision + 1);
    for (const char* const kind : {"nodes/", "numbers/", "table/", "drain/"}) {
      api::DeleteRangeRequest& range = *request.add_success()->mutable_request_delete_range();
      range.set_key(prefix + kind);
      range.set_range_end(EndOf(prefix + kind));
    }
    // Without this key a node of state 1 would form a cluster of its own.
    AddPut(prefix + "config", R"({"format":2})", &request);
    return Run(request);
  }

  void Cancel() override {
    const std::lock_guard lock(mutex_);
    cancelled_ = true;
    if (active_ != nullptr) active_->TryCancel();
  }

 private:
  // New channels: the old ones would show the old certificate when they connect again.
  void ConnectIfRenewed() {
    const std::shared_ptr<const Credentials::Set> set = options_.credentials.current();
    if (std::exchange(credentials_, set) == set) return;
    std::vector<Endpoint> endpoints;
    for (const std::string& address : options_.endpoints)
      endpoints.push_back(Connect(address, options_.tls, set->pem));
    endpoints_ = std::move(endpoints);
  }

  std::string Prefix() const { return options_.key.substr(0, options_.key.rfind('/') + 1); }

  absl::StatusOr<api::RangeResponse> Range(const std::string& key, const std::string& end) {
    api::RangeRequest request;
    request.set_key(key);
    request.set_range_end(end);
    api::RangeResponse response;
    const absl::Status status = Do([&](const Endpoint& endpoint, grpc::ClientContext* context) {
      return endpoint.kv->Range(context, request, &response);
    });
    if (!status.ok()) return status;
    return response;
  }

  api::TxnRequest SwapRequest(const std::string& seen, const std::string& text) const {
    api::TxnRequest request;
    api::Compare& compare = *request.add_compare();
    compare.set_key(options_.key);
    if (seen.empty()) {
      compare.set_target(api::Compare::CREATE);
      compare.set_create_revision(0);
    } else {
      compare.set_target(api::Compare::VALUE);
      compare.set_value(seen);
    }
    AddPut(options_.key, text, &request);
    return request;
  }

  absl::Status Run(const api::TxnRequest& request) {
    api::TxnResponse response;
    const absl::Status status = Do([&](const Endpoint& endpoint, grpc::ClientContext* context) {
      return endpoint.kv->Txn(context, request, &response);
    });
    if (!status.ok() || response.succeeded()) return status;
    return absl::AbortedError("somebody was faster");
  }

  // Does `call` with the endpoint that answered last, then with the others. If none does, waits
  // until one is connected. Somebody has to: gRPC goes on with a handshake while a call waits for
  // it, and with calls that fail at once it may never come to its end.
  template <class Call>
  absl::Status Do(Call call) {
    ConnectIfRenewed();
    grpc::Status status(grpc::StatusCode::DEADLINE_EXCEEDED, "not in time");
    bool logged_in = false;
    for (size_t tries = 0; tries <= endpoints_.size();) {
      const bool wait = tries == endpoints_.size();
      const grpc::Status before = status;
      if (MustLogIn()) status = LogIn(wait);
      if (!MustLogIn()) {
        status = With(wait, [&](grpc::ClientContext* context) {
          if (!token_.empty()) context->AddMetadata("token", token_);
          return call(endpoints_[current_], context);
        });
      }
      if (status.ok()) break;
      if (IsLoggedOut(status) && !options_.user.empty() && !std::exchange(logged_in, true)) {
        const grpc::Status login = LogIn(wait);
        if (!login.ok()) return ToStatus(login);
        continue;
      }
      if (!IsTransient(status)) break;
      if (wait) status = before;  // says more than that the time is over
      ++tries;
      current_ = (current_ + 1) % endpoints_.size();
    }
    return ToStatus(status);
  }

  bool MustLogIn() const { return !options_.user.empty() && token_.empty(); }

  // A call that Cancel() finds.
  template <class Call>
  grpc::Status With(bool wait, Call call) {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::milliseconds(kCallMs));
    context.set_wait_for_ready(wait);
    {
      const std::lock_guard lock(mutex_);
      if (cancelled_) return {grpc::StatusCode::CANCELLED, "stopping"};
      active_ = &context;
    }
    grpc::Status status = call(&context);
    const std::lock_guard lock(mutex_);
    active_ = nullptr;
    return status;
  }

  grpc::Status LogIn(bool wait) {
    api::AuthenticateRequest request;
    request.set_name(options_.user);
    request.set_password(options_.password);
    api::AuthenticateResponse response;
    const grpc::Status status = With(wait, [&](grpc::ClientContext* context) {
      return endpoints_[current_].auth->Authenticate(context, request, &response);
    });
    if (status.ok()) token_ = response.token();
    return status;
  }

  const EtcdOptions options_;
  std::shared_ptr<const Credentials::Set> credentials_;  // of endpoints_
  std::vector<Endpoint> endpoints_;
  size_t current_ = 0;
  std::string token_;
  std::mutex mutex_;
  bool cancelled_ = false;
  grpc::ClientContext* active_ = nullptr;
};

}  // namespace

std::unique_ptr<StateStore> MakeEtcdStore(EtcdOptions options) {
  return std::make_unique<EtcdStore>(std::move(options));
}

std::string EtcdPrefix(const std::string& cluster) {
  return "/skeinmq/" + cluster + "/";
}

}  // namespace skein::cluster
