#include "broker/access/auth/http_backend.h"

#include <algorithm>
#include <future>
#include <nlohmann/json.hpp>
#include <utility>

#include "broker/access/auth/claim_rules.h"
#include "broker/access/auth/expiry.h"
#include "broker/access/auth/ignored_fields.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/base/mask_url.h"
#include "broker/base/status.h"
#include "broker/base/typed_text.h"

namespace skein::auth {
namespace {

using Kind = Decision::Kind;
using mqtt::ReasonCode;
using nlohmann::json;

constexpr char kBadRules[] = "http: the answer's acl is not understood";

Decision Unavailable(const char* why, std::string detail = {}) {
  return Decision::Deny(ReasonCode::kServerUnavailable, why, std::move(detail));
}

std::string BodyOf(const ConnectRequest& request) {
  json body;
  const auto put = [&](const char* name, std::string_view text) { body[name] = text; };
  put("clientid", request.client_id);
  put("peerhost", request.address);
  put("listener", request.listener);
  if (request.user_name.has_value()) put("username", *request.user_name);
  if (request.password.has_value()) put("password", *request.password);
  body["proto_ver"] = static_cast<int>(request.version);
  if (request.certificate != nullptr) {
    put("cert_common_name", request.certificate->common_name);
    put("cert_subject", request.certificate->subject);
  }
  // A password may be any bytes; what is not UTF-8 is replaced, and will not fit.
  return JsonText(body);
}

Fingerprint FingerprintOfBody(const FetchAnswer& answer) {
  return FingerprintOf(ReadJson(answer.body).value_or(json::object()));
}

}  // namespace

// EMQX takes each number from 1 as true.
json AsBoolean(const json& value) {
  if (value.is_null()) return false;
  if (value.is_number_integer()) return value >= 1;
  if (!value.is_string()) return value;
  const std::string word = value.get<std::string>();
  if (word.empty() || word == "t" || word == "f") return word == "t";
  const std::optional<bool> parsed = ParseBool(word);
  return parsed ? json(*parsed) : value;
}

absl::StatusOr<Decision> ReadAnswer(const json& answer, const std::string& user) {
  const std::string result = TextMember(answer, "result");
  if (result == "ignore") return Decision::Ignore();
  if (result == "deny")
    return Decision::Deny(ReasonCode::kBadUserNameOrPassword, "http: the back end denies");
  if (result != "allow")
    return absl::InvalidArgumentError("result: allowed: allow, deny or ignore");
  Grant grant;
  grant.user_name = user;
  const json superuser = AsBoolean(answer.value("is_superuser", json()));
  if (!superuser.is_boolean())
    return absl::InvalidArgumentError("is_superuser: allowed: a boolean");
  grant.superuser = superuser.get<bool>();
  const auto client_id = answer.find("client_id");
  if (client_id != answer.end() && !client_id->is_null()) {
    if (!client_id->is_string()) return absl::InvalidArgumentError("client_id: allowed: a text");
    grant.client_id = client_id->get<std::string>();
  }
  if (answer.contains("tenant")) {
    grant.tenant = TextMember(answer, "tenant");
    if (grant.tenant.empty())  // else the client would see all tenants
      return absl::InvalidArgumentError("tenant: allowed: a text, and never NULL or empty");
  }
  if (!answer.value("expire_at", json()).is_null()) {
    ASSIGN_OR_RETURN(grant.expires_at, ReadExpiry(answer["expire_at"]));
  }
  const auto acl = answer.find("acl");
  if (acl != answer.end() && !acl->is_null()) {
    absl::StatusOr<RulesPtr> rules = RulesOfClaim(*acl);
    if (!rules.ok()) return absl::PermissionDeniedError(rules.status().message());
    grant.rules = std::move(*rules);
  }
  return Decision::Allow(std::move(grant));
}

Fingerprint FingerprintOf(const json& answer, std::string more) {
  for (const std::string_view name : kGrantFields) {
    json value = answer.value(std::string(name), json(false));
    if (value.is_array()) std::sort(value.begin(), value.end());
    for (json& part : value) {
      if (part.is_array()) std::sort(part.begin(), part.end());
    }
    more += JsonText(value);
  }
  return ProofOf(more);
}

Decision DecideByAnswer(const FetchAnswer& answer, const std::string& user, bool* failed,
                        bool read_tenant) {
  *failed = false;
  if (answer.status == 204) {
    Grant grant;
    grant.user_name = user;
    return Decision::Allow(std::move(grant));
  }
  if (answer.crowded_out)
    return Decision::Deny(ReasonCode::kServerBusy, "http: too many logins at once");
  // What is wrong with the question is the client's doing, but for two that are about the server.
  if (IsClientError(answer.status)) {
    const bool plain = answer.status == 401 || answer.status == 403;  // else the URL may be wrong
    return Decision::Deny(ReasonCode::kBadUserNameOrPassword, "http: the back end denies",
                          plain ? "" : CauseOf(answer));
  }
  *failed = true;
  if (answer.status == 0) return Unavailable("http: the back end does not answer", CauseOf(answer));
  if (answer.status != 200) return Unavailable("http: the back end fails", CauseOf(answer));
  if (!answer.content_type.starts_with("application/json"))
    return Unavailable("http: the answer is not application/json");
  absl::StatusOr<json> parsed = ReadJson(answer.body);
  if (!parsed.ok() || !parsed->is_object())
    return Unavailable("http: the answer is not understood");
  const bool tenant_ignored = !read_tenant && parsed->erase("tenant") > 0;
  absl::StatusOr<Decision> decision = ReadAnswer(*parsed, user);
  if (!decision.ok()) {
    const bool rules = absl::IsPermissionDenied(decision.status());
    return Decision::Deny(ReasonCode::kServerUnavailable,
                          rules ? kBadRules : "http: the answer is not understood",
                          std::string(decision.status().message()));
  }
  decision->grant.tenant_ignored = tenant_ignored;
  decision->grant.ignored_fields = IgnoredFieldsOf(*parsed);
  *failed = false;
  return *std::move(decision);
}

HttpBackend::HttpBackend(HttpBackendOptions options, std::shared_ptr<Fetcher> fetcher, Logger* log,
                         Clocks clocks)
    : options_(std::move(options)),
      fetcher_(std::move(fetcher)),
      log_(log),
      clocks_(std::move(clocks)),
      breaker_(options_.breaker_failures, options_.breaker_pause_ms) {}

FetchRequest HttpBackendOptions::RequestTo(std::string address, std::string body) const {
  FetchRequest ask;
  ask.url = std::move(address);
  ask.body = std::move(body);
  ask.headers = headers;
  ask.headers.emplace_back("Content-Type: application/json");
  ask.headers.emplace_back("Accept: application/json");
  ask.tls = tls;
  ask.timeout_ms = timeout_ms;
  return ask;
}

void HttpBackend::Send(FetchRequest request, Fetcher::Done done) {
  options_.dialect.SendLogin(fetcher_.get(), std::move(request),
                             [self = shared_from_this(), next = std::move(done)](
                                 FetchAnswer answer) { next(std::move(answer)); });
}

void HttpBackend::Probe() {
  ConnectRequest nobody;
  nobody.client_id = kProbeUser;
  nobody.user_name = kProbeUser;
  nobody.password = "";
  FetchRequest ask = Question(BodyOf(nobody));
  ask.turn.first = true;
  Send(std::move(ask), [self = shared_from_this()](const FetchAnswer& answer) {
    bool failed = false;
    const Decision decision = DecideByAnswer(answer, {}, &failed);
    if (!self->breaker_.Probed(failed, self->clocks_.steady()) || self->log_ == nullptr) return;
    self->log_->Log(LogLevel::kError, "http_backend.open",
                    {{"url", MaskUrlAndPath(self->options_.url)},
                     {"why", decision.why},
                     {"error", CauseOf(answer)}});
  });
}

Decision HttpBackend::OnAnswer(const FetchAnswer& answer, const std::string& user,
                               const std::string& key) {
  bool failed = false;
  Decision decision = DecideByAnswer(answer, user, &failed, options_.read_tenant);
  if (answer.crowded_out) return decision;
  if (decision.grant.tenant_ignored && log_ != nullptr && !warned_of_tenant_.exchange(true)) {
    log_->Log(LogLevel::kWarn, "http_backend.tenant_ignored",
              {{"url", MaskUrlAndPath(options_.url)},
               {"remedy", "set read_tenant: true to put clients into the tenant of the answer"}});
  }
  const TimeMs now = clocks_.steady();
  const bool in_part = !answer.superuser_error.empty();
  if (in_part && log_ != nullptr && now >= next_warning_) {
    next_warning_ = now + kWarningPauseMs;
    log_->Log(LogLevel::kWarn, "http_backend.superuser_failed",
              {{"url", MaskUrlAndPath(options_.dialect.superuser_url)},
               {"error", answer.superuser_error}});
  }
  if (options_.watching.watch != nullptr && decision.kind == Kind::kAllow)
    decision.grant.proof = FingerprintOfBody(answer);
  if (breaker_.Answered(failed, now)) Probe();
  const TimeMs keep =
      decision.kind == Kind::kAllow ? options_.cache_allowed_ms : options_.cache_denied_ms;
  if (!failed && !in_part && keep > 0 && decision.kind != Kind::kIgnore)
    cache_.Keep(key, decision, now + keep);
  return decision;
}

Decision HttpBackend::Watch(Decision decision, std::string body, TimeMs asked_at) const {
  Grant& grant = decision.grant;
  if (const Fingerprint fingerprint = std::exchange(grant.proof, 0)) {
    grant.watched = options_.watching.watch->Add(
        {grant.user_name, std::move(body), fingerprint, grant.expires_at}, asked_at);
  }
  return decision;
}

absl::StatusOr<LoginSource::Granted> HttpBackend::OnRecheck(const FetchAnswer& answer,
                                                            const std::string& body) {
  bool failed = false;
  const Decision decision = DecideByAnswer(answer, {}, &failed, options_.read_tenant);
  if ((failed && decision.why != std::string_view(kBadRules)) || answer.crowded_out)
    return absl::UnavailableError(decision.why +
                                  (decision.detail.empty() ? "" : ": " + decision.detail));
  if (!answer.superuser_error.empty())
    return absl::InvalidArgumentError("superuser_url: " + answer.superuser_error);
  const bool holds = decision.kind == Kind::kAllow && decision.grant.expires_at > clocks_.wall();
  const Fingerprint fingerprint = holds ? FingerprintOfBody(answer) : kNotGranted;
  // An outdated answer in the cache would let the client back in.
  const std::string key = cache_.KeyOf({body});
  const std::optional<Decision> cached = Remembered(key);
  if (cached && cached->grant.proof != fingerprint) cache_.Keep(key, {}, /*until=*/0);
  return Granted{fingerprint, decision.grant.expires_at};
}

LoginSource::Answers HttpBackend::AskAgain(std::span<const std::string> questions,
                                           Patience patience) {
  using Timed = std::pair<FetchAnswer, TimeMs>;  // and how long it took
  constexpr TimeMs kLeastPatienceMs = 200;
  const TimeMs timeout = patience == Patience::kFull
                             ? options_.timeout_ms
                             : std::min(options_.timeout_ms, kLeastPatienceMs + (4 * usual_ms_));
  std::vector<std::future<Timed>> futures;
  for (const std::string& body : questions) {
    const auto promise = std::make_shared<std::promise<Timed>>();
    futures.push_back(promise->get_future());
    FetchRequest ask = Question(R"({"recheck":true,)" + body.substr(1));
    ask.timeout_ms = timeout;
    Send(std::move(ask),
         [promise, clock = clocks_.steady, sent_at = clocks_.steady()](FetchAnswer answer) {
           promise->set_value({std::move(answer), clock() - sent_at});
         });
  }
  Answers answers(questions.size(), absl::CancelledError("the node stops"));
  TimeMs quickest = kNever;
  for (size_t i = 0; i < questions.size(); ++i) {
    while (futures[i].wait_for(std::chrono::milliseconds(100)) != std::future_status::ready) {
      if (*options_.watching.stopping) return answers;
    }
    const auto [answer, took] = futures[i].get();
    answers[i] = OnRecheck(answer, questions[i]);
    if (answers[i].ok()) quickest = std::min(quickest, took);
    if (answer.status == 0 && took > timeout / 2)
      answers[i] = absl::DeadlineExceededError(answers[i].status().message());
  }
  if (quickest != kNever) usual_ms_ = quickest;
  return answers;
}

std::optional<Decision> HttpBackend::Remembered(const std::string& key) {
  std::optional<Decision> known = cache_.Find(key, clocks_.steady());
  if (known.has_value() && known->grant.expires_at <= clocks_.wall()) return std::nullopt;
  return known;
}

Decision HttpBackend::Begin(const ConnectRequest& request, const Done& done,
                            std::unique_ptr<Exchange>*) {
  if (!request.method.empty() || (!request.user_name.has_value() && !request.password.has_value()))
    return Decision::Ignore();
  const std::string user(request.user_name.value_or(""));
  if (user.size() > kMaxNameBytes || request.client_id.size() > kMaxNameBytes ||
      request.password.value_or("").size() > kMaxPasswordBytes)
    return Decision::Deny(ReasonCode::kBadUserNameOrPassword, "http: a name or password too long");
  std::string body = BodyOf(request);
  const bool caching = options_.cache_allowed_ms > 0 || options_.cache_denied_ms > 0;
  const std::string key = caching ? cache_.KeyOf({body}) : std::string();
  const TimeMs now = clocks_.steady();
  if (caching) {
    if (auto known = Remembered(key)) return Watch(*std::move(known), std::move(body), now);
  }
  const Breaker::Verdict verdict = breaker_.Judge(now);
  if (verdict == Breaker::Verdict::kRefuse)
    return Unavailable("http: the back end has failed; no requests for breaker_pause");
  if (verdict == Breaker::Verdict::kProbe) Probe();
  FetchRequest ask = Question(body);
  ask.turn = TurnOf(request, caching && cache_.Knows(key));
  ask.waiter = request.waiter;
  Send(std::move(ask), [self = shared_from_this(), key, done, user, now,
                        sent = std::move(body)](const FetchAnswer& answer) {
    done(self->Watch(self->OnAnswer(answer, user, key), sent, now));
  });
  return Decision::Pending();
}

}  // namespace skein::auth
