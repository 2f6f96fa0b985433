#include "broker/server/logins/external_logins.h"

#include <algorithm>
#include <chrono>
#include <future>

#include "broker/base/status.h"
#include "broker/server/logins/web_server.h"

namespace skein::logins {
namespace {

constexpr std::chrono::milliseconds kRecheckPause{200};

connectors::Spec AsConnector(const config::Authenticator& given) {
  connectors::Spec spec;
  spec.url = {given.url};
  spec.password = given.password;
  spec.headers.assign(given.headers.begin(), given.headers.end());
  spec.ca_file = given.ca_file;
  spec.cert_file = given.cert_file;
  spec.key_file = given.key_file;
  return spec;
}

// A standby that lags would bring deleted rows back, so by default only a primary is asked. libpq
// would decide that once for each connection, by what a pooler has cached; so it is not told.
bool TakePrimaryOnly(std::vector<connectors::PostgresSettings>* servers) {
  bool primary_only = false;
  for (connectors::PostgresSettings& server : *servers) {
    const auto wanted = server.emplace("target_session_attrs", "primary").first;
    primary_only = wanted->second == "primary" || wanted->second == "read-write";
    if (primary_only) server.erase(wanted);
  }
  return primary_only;
}

// Waits until all shards have carried out the order. Returns the number of connections.
absl::StatusOr<size_t> AwaitRecheck(const ExternalLogins::RecheckTopics& tell_shards,
                                    auth::TopicRecheck order) {
  struct Tally {
    ~Tally() { done.set_value(count); }
    std::atomic<size_t> count = 0;
    std::promise<size_t> done;
  };
  auto tally = std::make_shared<Tally>();
  std::future<size_t> total = tally->done.get_future();
  order.connections = {tally, &tally->count};
  if (tell_shards) tell_shards(order);
  order.connections.reset();
  tally.reset();
  if (total.wait_for(std::chrono::seconds(10)) == std::future_status::ready) return total.get();
  return absl::UnavailableError("the node is busy, and has not finished the recheck within 10 s");
}

}  // namespace

absl::Status ResolveSecrets(const connectors::ReadSecret& read, config::Authenticator* given) {
  connectors::Spec spec = AsConnector(*given);
  spec.url = {given->url, given->acl_url, given->superuser_url};
  RETURN_IF_ERROR(connectors::ResolveSecrets(read, &spec));
  given->url = spec.url[0];
  given->acl_url = spec.url[1];
  given->superuser_url = spec.url[2];
  given->password = spec.password;
  given->headers.assign(spec.headers.begin(), spec.headers.end());
  return absl::OkStatus();
}

auth::Watching ExternalLogins::WatchingOf(const config::Authenticator& given) {
  if (given.type != config::AuthenticatorType::kPostgres && given.recheck_seconds == 0) return {};
  std::shared_ptr<auth::LoginWatch>& watch = watches_[{given.name, given.type}];
  if (watch == nullptr) watch = std::make_shared<auth::LoginWatch>(clocks_);
  return {watch, &stopping_};
}

absl::StatusOr<std::shared_ptr<auth::Authenticator>> ExternalLogins::MakePostgres(
    const config::Authenticator& given, auth::PasswordCheck check,
    std::vector<std::string>* warnings) {
  const connectors::Spec spec = AsConnector(given);
  ASSIGN_OR_RETURN(auto servers, connectors::PostgresServersOf(spec));
  ASSIGN_OR_RETURN(LoginQuery query, LoginQuery::Parse(given.query, given.acl_query));
  const bool primary_only = TakePrimaryOnly(&servers);
  for (const auto& texts : {connectors::PostgresUrlWarnings(spec), query.warnings()}) {
    for (const std::string& text : texts)
      warnings->push_back("authentication '" + given.name + "': " + text);
  }
  return databases_.emplace_back(std::make_shared<PostgresLogins>(
      PostgresLogins::Options{given, std::move(servers), primary_only, std::move(query), check,
                              WatchingOf(given), max_waiting_, log_, clocks_}));
}

void ExternalLogins::Install(const config::Config& config, const Authenticators& authenticators) {
  std::map<std::string, Watched> next;
  std::map<std::string, uint64_t> asking;
  for (const config::Authenticator& each : config.authentication) {
    if (!each.acl_url.empty()) asking[each.name] = ProofOf(each);
    const std::shared_ptr<auth::LoginWatch> watch = WatchingOf(each).watch;
    if (watch == nullptr) continue;
    watch->SetInterval(TimeMs{each.recheck_seconds} * 1'000);
    next[each.name] = {watch,
                       std::dynamic_pointer_cast<auth::LoginSource>(authenticators.at(each.name))};
    for (const auth::Patience patience : {auth::Patience::kShort, auth::Patience::kFull})
      threads_.try_emplace({each.name, patience}, &ExternalLogins::RunRechecks, this, each.name,
                           patience);
  }
  in_force_.Set(std::move(next));
  asking_.Set(std::move(asking));
}

void ExternalLogins::RunRechecks(const std::string& name, auth::Patience patience) {
  for (TimeMs quiet_until = 0; !stopping_;) {
    const auto [watch, source] = in_force_.Get()[name];
    auth::LoginWatch::Failure failure;
    const bool more =
        source != nullptr && watch->Recheck(*source, patience, revocations_, &failure);
    if (!failure.error.ok() && !stopping_ && clocks_.steady() >= quiet_until) {
      quiet_until = clocks_.steady() + kLogPauseMs;
      log_->Log(LogLevel::kWarn, "recheck.failed",
                {{"authenticator", name}, {"user", failure.user_name}, {"error", failure.error}});
    }
    if (!more) std::this_thread::sleep_for(kRecheckPause);
  }
}

bool ExternalLogins::Tick() {
  // A pool cannot be destroyed by one of its own threads, so that happens here.
  std::erase_if(databases_, [](const auto& each) { return each.use_count() == 1; });
  return revocations_.Tick();
}

void ExternalLogins::Stop() {
  stopping_ = true;
  for (auto& [name, thread] : threads_)
    thread.join();
  threads_.clear();
  for (const std::shared_ptr<PostgresLogins>& each : databases_)
    each->Stop();
}

std::map<std::string, auth::LoginWatch::Figures> ExternalLogins::figures() const {
  std::map<std::string, auth::LoginWatch::Figures> all;
  for (const auto& [name, each] : in_force_.Get())
    all[name] = each.watch->figures();
  return all;
}

std::shared_ptr<PostgresLogins> ExternalLogins::FindDatabase(const std::string& name) const {
  return std::dynamic_pointer_cast<PostgresLogins>(in_force_.Get()[name].source);
}

absl::StatusOr<size_t> ExternalLogins::Recheck(const std::string& name,
                                               const std::string& user_name) const {
  std::map<std::string, size_t> logins;  // by authenticator
  for (const auto& [known, each] : in_force_.Get()) {
    if (name == known || name == "*") logins[known] = each.watch->Hurry(user_name);
  }
  for (const auto& [known, proof] : asking_.Get()) {
    if (name != known && name != "*") continue;
    ASSIGN_OR_RETURN(const size_t asking, AwaitRecheck(recheck_topics_.Get(), {proof, user_name}));
    logins[known] = std::max(logins[known], asking);
  }
  if (logins.empty()) {
    return absl::NotFoundError("there is no authenticator '" + name +
                               "' of the type postgres, or http with recheck or acl_url");
  }
  size_t sum = 0;
  for (const auto& [known, count] : logins)
    sum += count;
  return sum;
}

}  // namespace skein::logins
