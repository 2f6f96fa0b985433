// The admin API about definitions: connectors, checks, queues, receipts and stamps.
//
// Purpose: lists those of the files and the catalog, and changes the latter. Status 200 says that
// the change acts on all nodes; 202 names what is still waited for. Thread: any of the API's.
// Limits: those of definitions::PlanSteps(). Errors: a status with {"error": ...}; nothing has
// changed then.
#include "broker/admin/operations/definitions.h"

#include <algorithm>
#include <functional>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "broker/access/users/directory.h"
#include "broker/admin/api.h"
#include "broker/admin/definitions/definition_rollout.h"
#include "broker/admin/messages/publish_body.h"
#include "broker/admin/operations/connectors.h"
#include "broker/admin/stored/stored_messages.h"
#include "broker/base/json_text.h"
#include "broker/server/config/cluster_peers.h"
#include "broker/server/config/definition_rules.h"
#include "broker/server/definitions/document.h"
#include "broker/server/definitions/filter_history.h"
#include "broker/server/definitions/keeper.h"
#include "broker/server/definitions/merge.h"
#include "broker/shard/inspect/diagnosis.h"

namespace skein::admin {
namespace {

using definitions::Entry;
using definitions::Step;
using Steps = std::vector<Step>;
using Entries = std::vector<Entry>;
using DefinitionResult = Result<ops::DefinitionChanges>;

absl::Status CheckHasDefinitions(const ApiOptions& api) {
  if (api.definitions != nullptr) return absl::OkStatus();
  return absl::FailedPreconditionError("this node has no definitions");
}

// --- reading ---

ops::Definition StoredDefinitionOf(const Entry& entry, bool shadowed,
                                   const PartsFor<ops::ListDefinitions>& nodes) {
  ops::Definition definition{{.kind = entry.kind,
                              .name = entry.name,
                              .source = "api",
                              .state = ops::DefinitionState::kDeleting,
                              .owner = ops::OrNull(entry.owner),
                              .revision = entry.revision}};
  for (const auto& each : nodes.answers) {
    if (each.value && each.value->errors.contains(entry.key()))
      definition.errors.push_back({each.node, each.value->errors.at(entry.key())});
  }
  if (entry.deleted) return definition;
  definition.state = entry.paused ? ops::DefinitionState::kPaused : ops::DefinitionState::kActive;
  if (!definition.errors.empty()) definition.state = ops::DefinitionState::kFailing;
  if (shadowed) definition.state = ops::DefinitionState::kShadowed;
  definition.fields = ops::Any(ops::Json::parse(entry.fields, nullptr, false));
  definition.yaml = definitions::YamlOf(entry);
  return definition;
}

// Returns nothing unless each node that answers counts them. The last release does not.
std::optional<uint64_t> SumOfCheckFailures(const std::string& name,
                                           const PartsFor<ops::ListDefinitions>& nodes) {
  uint64_t sum = 0;
  for (const auto& each : nodes.answers) {
    if (!each.value) continue;
    const std::optional<ops::Map<uint64_t>>& counts = each.value->check_failures;
    if (!counts) return std::nullopt;
    if (counts->contains(name)) sum += counts->at(name);
  }
  return sum;
}

Result<ops::ListDefinitions::Part> TellOwnProgress(UserApi& api,
                                                   const Call<ops::ListDefinitions>& /*call*/) {
  RETURN_IF_ERROR(CheckHasDefinitions(api));
  return ProgressOfNode(api);
}

Result<ops::Definitions> ListDefinitions(UserApi& api, const Call<ops::ListDefinitions>& /*call*/) {
  RETURN_IF_ERROR(CheckHasDefinitions(api));
  const catalog::Table table = api.users->catalog().table();
  const std::shared_ptr<const config::Config> files = api.definitions->files();
  const std::set<std::string> in_files = definitions::KeysOfDefinitions(*files);
  const PartsFor<ops::ListDefinitions> nodes = GatherProgress(api);
  ops::Definitions all;
  all.revision = definitions::RevisionOfDefinitions(table);
  for (const std::string& key : in_files) {
    const size_t slash = key.find('/');
    all.definitions.push_back(
        {{key.substr(0, slash), key.substr(slash + 1), "file", ops::DefinitionState::kActive}});
  }
  for (const Entry& entry : definitions::EntriesOf(table))
    all.definitions.push_back(StoredDefinitionOf(entry, in_files.contains(entry.key()), nodes));
  for (ops::Definition& each : all.definitions) {
    if (each.kind == "checks") each.failures = SumOfCheckFailures(each.name, nodes);
  }
  for (const connectors::Spec& target : files->targets) {
    all.targets.push_back(
        {target.name, std::string(connectors::kTypeNames.at(static_cast<size_t>(target.type)))});
  }
  for (const auto& each : nodes.answers) {
    if (each.value) all.nodes.push_back({each.node, each.value->revision});
  }
  all.undeclared = ops::UnlessEmpty(ListUndeclared(api));
  all.silent_nodes = nodes.silent;
  return all;
}

// --- changing ---

const char* ActionOf(const Step& step) {
  if (!step.before || !step.after) return step.after ? "create" : "delete";
  if (step.before->paused == step.after->paused) return "change";
  return step.after->paused ? "pause" : "resume";
}

std::vector<ops::DefinitionChange> ChangesOfSteps(const Steps& steps) {
  std::vector<ops::DefinitionChange> changes;
  for (const Step& step : steps) {
    changes.push_back({step.entry().kind, step.entry().name, ActionOf(step)});
    if (step.before) changes.back().before = definitions::YamlOf(*step.before);
    if (step.after) changes.back().after = definitions::YamlOf(*step.after);
  }
  return changes;
}

absl::Status CheckBacklogs(const ApiOptions& api, const Steps& steps) {
  for (const Step& step : steps) {
    if (!step.EndangersBacklog()) continue;
    ASSIGN_OR_RETURN(const uint64_t messages, CountBacklog(api, step.entry()));
    if (messages == 0) continue;
    if (step.entry().kind == "streams") {
      return absl::FailedPreconditionError(absl::StrCat(
          step.entry().key(), " holds ", shard::inspect::Counted(messages, "message"), ", ",
          step.after ? "and would keep less" : "which would be lost", "; use --force"));
    }
    return absl::FailedPreconditionError(absl::StrCat(
        step.entry().key(), " holds ", shard::inspect::Counted(messages, "message"),
        messages == 1 ? " or dead letter" : " or dead letters", ", which would ",
        step.after ? "follow the change" : "be lost", "; let them drain, or use --force"));
  }
  return absl::OkStatus();
}

void AuditSteps(const ApiOptions& api, const Request& request, const Steps& steps, int status) {
  const char* const outcome = status == 200 ? "applied" : status == 202 ? "committed" : "unknown";
  for (const Step& step : steps)
    api.log->Log(LogLevel::kAudit, "definitions.changed",
                 {{"operator", request.who},
                  {"peer", request.peer},
                  {"action", ActionOf(step)},
                  {"definition", step.entry().key()},
                  {"owner", step.entry().owner},
                  {"outcome", outcome}});
}

using StepPlanner = std::function<absl::StatusOr<Steps>(const Entries& stored)>;

// The same wish again changes nothing, but also waits for the nodes. base_revision: an If-Match for
// all definitions.
DefinitionResult CommitSteps(UserApi& api, const Request& request, const StepPlanner& planner,
                             ops::Texts warnings = {}, const std::string& base_revision = {}) {
  if (!api.definitions->files()->admin_definitions)
    return Fail(403, "this node changes no definitions (admin.definitions)");
  FinishDeletions(api);
  Steps steps;
  catalog::Revision revision = 0;
  const auto stored =
      api.writer.Commit(request, [&](const catalog::Table& table, UserWriter::Plan* plan) {
        steps.clear();
        revision = definitions::RevisionOfDefinitions(table);
        if (!MatchesRevision(base_revision, revision))
          return absl::AbortedError("If-Match: a definition has changed since; repeat the dry run");
        ASSIGN_OR_RETURN(steps, planner(definitions::EntriesOf(table)));
        definitions::AddSteps(steps, table, &plan->batch);
        const auto is_stream = [](const Step& step) { return step.entry().kind == "streams"; };
        if (std::ranges::any_of(steps, is_stream) &&
            ClusterVersionOf(api).value_or(0) >= kStreamSourcesVersion)
          definitions::AddFilterEdits(steps, table, api.users->catalog().Now(), &plan->batch);
        return absl::OkStatus();
      });
  if (stored.status() == 503) AuditSteps(api, request, steps, stored.status());
  if (!stored.has_value()) return stored.ToResponse();
  if (!steps.empty()) revision = stored->revision;
  Lagging lagging = AwaitRollout(api, revision, steps);
  for (const std::string& error : lagging.errors) {
    warnings.push_back(error);
    const std::string key = error.substr(0, error.find(' '));
    if (std::ranges::count(lagging.definitions, key) == 0) lagging.definitions.push_back(key);
  }
  const int status = lagging.any() ? 202 : 200;
  AuditSteps(api, request, steps, status);
  FinishDeletions(api);
  return WithRevision(
      ops::DefinitionChanges{ChangesOfSteps(steps), warnings, lagging.nodes, lagging.definitions},
      revision, status);
}

absl::StatusOr<Steps> PlanWish(UserApi& api, const Entries& stored, const definitions::Wish& wish) {
  ASSIGN_OR_RETURN(Steps steps, definitions::PlanSteps(*api.definitions->files(), stored, wish));
  if (!wish.force) RETURN_IF_ERROR(CheckBacklogs(api, steps));
  return steps;
}

absl::StatusOr<definitions::Wish> WishOf(const ops::DefinitionOwner& given) {
  if (!given.owner.empty() && !config::IsNodeId(given.owner))
    return absl::InvalidArgumentError("owner: allowed: " + std::string(config::kNodeIdAllowed));
  definitions::Wish wish;
  wish.owner = given.owner;
  wish.force = given.force;
  return wish;
}

// Only a running node knows the quotas that follow from its disk and from the catalog.
void WarnOfStreamQuotas(UserApi& api, Entries entries, ops::Texts* warnings) {
  std::erase_if(entries, [](const Entry& entry) { return entry.kind != "streams"; });
  if (entries.empty() || api.stored == nullptr) return;
  const absl::StatusOr<StreamsReport> node = api.stored->SurveyStreams();
  config::Config empty;
  empty.tenants_root = api.definitions->files()->tenants_root;
  const definitions::Merged wanted = definitions::Merge(empty, entries);
  for (const DeclaredStream& stream : wanted.config.streams) {
    if (node.ok()) config::WarnOfQuota(stream, config::kNodesQuota, node->quota, warnings);
    if (const auto tenant = api.users->tenants().Find(stream.tenant)) {
      config::WarnOfQuota(stream, "its tenant's max_queued_bytes", tenant->spec.max_queued_bytes,
                          warnings);
    }
  }
}

// Moves the document's entries into the wish, and returns all warnings about them.
ops::Texts TakeDocument(UserApi& api, definitions::Document document, definitions::Wish* wish) {
  wish->wanted = std::move(document.entries);
  const Entries stored = definitions::EntriesOf(api.users->catalog().table());
  for (std::string& warning :
       definitions::WarningsOfFormatChanges(*api.definitions->files(), stored, wish->wanted))
    document.warnings.push_back(std::move(warning));
  WarnOfStreamQuotas(api, wish->wanted, &document.warnings);
  return std::move(document.warnings);
}

DefinitionResult ShowChanges(UserApi& api, const definitions::Wish& wish, ops::Texts warnings) {
  if (!api.users->catalog().WaitFor(0))
    return Fail(503, "this node does not know that its definitions are current; try again");
  const catalog::Table table = api.users->catalog().table();
  Entries stored = definitions::EntriesOf(table);
  std::erase_if(stored, [](const Entry& entry) { return entry.deleted; });
  const auto steps = definitions::PlanSteps(*api.definitions->files(), stored, wish);
  if (absl::IsResourceExhausted(steps.status()))
    return Fail(409, std::string(steps.status().message()));
  if (!steps.ok()) return steps.status();
  if (const absl::Status safe = wish.force ? absl::OkStatus() : CheckBacklogs(api, *steps);
      !safe.ok())
    warnings.emplace_back(safe.message());
  return ops::DefinitionChanges{.changes = ChangesOfSteps(*steps),
                                .warnings = warnings,
                                .base_revision = definitions::RevisionOfDefinitions(table)};
}

absl::StatusOr<definitions::Document> ReadAllDocuments(const ApiOptions& api,
                                                       const ops::DefinitionDocument& body) {
  constexpr size_t kLongestSource = 200;
  std::vector<ops::FurtherDocument> texts = body.further;
  texts.insert(
      texts.begin(),
      {body.document, ops::FromJson<std::string>(body.source.json()).value_or(""), body.files});
  definitions::Document all;
  std::map<std::string, std::string> source_of;
  for (const ops::FurtherDocument& text : texts) {
    const std::string source =
        text.source.empty() ? "document" : text.source.substr(0, kLongestSource);
    ASSIGN_OR_RETURN(definitions::Document one,
                     definitions::ReadDocument(source, text.document, *api.definitions->files(),
                                               ops::ValueOrEmpty(text.files)));
    for (Entry& entry : one.entries) {
      if (const auto [first, is_new] = source_of.emplace(entry.key(), source); !is_new)
        return absl::InvalidArgumentError(
            absl::StrCat(source, ": ", entry.key(), " is in ", first->second, ", too"));
      all.entries.push_back(std::move(entry));
    }
    all.warnings.insert(all.warnings.end(), one.warnings.begin(), one.warnings.end());
  }
  return all;
}

DefinitionResult ChangeDefinitions(UserApi& api, const Call<ops::ChangeDefinitions>& call) {
  RETURN_IF_ERROR(CheckHasDefinitions(api));
  ASSIGN_OR_RETURN(definitions::Wish wish, WishOf({call.parameters.owner, call.parameters.force}));
  wish.prune = call.parameters.prune;
  if (wish.prune && wish.owner.empty())
    return Fail(400, "prune: it needs an owner, whose entries it deletes");
  ASSIGN_OR_RETURN(definitions::Document document, ReadAllDocuments(api, call.body));
  const ops::Texts warnings = TakeDocument(api, std::move(document), &wish);
  if (call.parameters.dry_run) return ShowChanges(api, wish, warnings);
  return CommitSteps(
      api, call.request, [&](const Entries& stored) { return PlanWish(api, stored, wish); },
      warnings, call.request.if_match);
}

// --- one definition ---

// Returns an entry with only its kind and name.
absl::StatusOr<Entry> EntryInPath(const ApiOptions& api, const ops::OfDefinition& path) {
  RETURN_IF_ERROR(CheckHasDefinitions(api));
  if (!config::IsDefinitionKind(path.kind))
    return absl::NotFoundError(
        "kind: one of connectors, checks, queues, receipts, stamps, formats and streams");
  if (!config::IsNodeId(path.name))
    return absl::InvalidArgumentError("name: allowed: " + std::string(config::kNodeIdAllowed));
  return Entry{path.kind, path.name};
}

// If-Match: "0" says that it must not exist. Returns null if it does not.
absl::StatusOr<const Entry*> FindMatching(const Request& request, const Entries& stored,
                                          const Entry& named) {
  const auto found = std::ranges::find(stored, named.key(), &Entry::key);
  const Entry* const entry = found == stored.end() || found->deleted ? nullptr : &*found;
  const std::string revision = absl::StrCat(entry == nullptr ? 0 : entry->revision);
  const std::string& wanted = request.if_match;
  if (wanted.empty() || wanted == revision || wanted == '"' + revision + '"' ||
      (wanted == "*" && entry != nullptr))
    return entry;
  if (wanted == "0" || wanted == "\"0\"")
    return absl::AlreadyExistsError(named.key() + " exists already");
  return absl::AbortedError(
      absl::StrCat("If-Match: ", named.key(), " has revision ", revision, " now; read it again"));
}

absl::StatusOr<Entry> FindToChange(UserApi& api, const Request& request, const Entries& stored,
                                   const Entry& named) {
  ASSIGN_OR_RETURN(const Entry* const entry, FindMatching(request, stored, named));
  if (entry != nullptr) return *entry;
  if (definitions::KeysOfDefinitions(*api.definitions->files()).contains(named.key()))
    return absl::FailedPreconditionError(named.key() + " is in the nodes' files; change it there");
  return absl::NotFoundError("there is no definition " + named.key());
}

// The body is read as it is, so that the configuration's reader refuses unknown fields.
absl::StatusOr<definitions::Document> DocumentOfBody(UserApi& api, const Request& request,
                                                     const Entry& named) {
  ASSIGN_OR_RETURN(const ops::Any body, ops::ReadFreeFormBody(request));
  ops::Json fields = body.json();
  if (*fields.emplace("name", named.name).first != named.name)
    return absl::InvalidArgumentError("name: it differs from the name in the path");
  const ops::Json lists = {{named.kind, ops::Json::array({fields})}};
  return definitions::ReadDocument("body", JsonText(lists), *api.definitions->files());
}

DefinitionResult PutDefinition(UserApi& api, const Call<ops::PutDefinition>& call) {
  ASSIGN_OR_RETURN(const Entry named, EntryInPath(api, call.parameters));
  ASSIGN_OR_RETURN(definitions::Wish wish, WishOf(call.parameters));
  ASSIGN_OR_RETURN(definitions::Document document, DocumentOfBody(api, call.request, named));
  const ops::Texts warnings = TakeDocument(api, std::move(document), &wish);
  const auto planner = [&](const Entries& stored) -> absl::StatusOr<Steps> {
    RETURN_IF_ERROR(FindMatching(call.request, stored, named).status());
    return PlanWish(api, stored, wish);
  };
  return CommitSteps(api, call.request, planner, warnings);
}

bool IsUndeclared(UserApi& api, const Entry& named) {
  const Entries stored = definitions::EntriesOf(api.users->catalog().table());
  return named.has_sessions() && std::ranges::count(stored, named.key(), &Entry::key) == 0 &&
         !definitions::KeysOfDefinitions(*api.definitions->files()).contains(named.key()) &&
         IsAmong(named, ListUndeclared(api));
}

DefinitionResult DeleteUndeclared(UserApi& api, const Request& request, const Entry& named,
                                  bool force) {
  const Steps steps = {{named, std::nullopt, /*ends_sessions=*/true}};
  if (!force) RETURN_IF_ERROR(CheckBacklogs(api, steps));
  const bool ended = EndSessionsEverywhere(api, named) && !IsAmong(named, ListUndeclared(api));
  AuditSteps(api, request, steps, ended ? 200 : 503);
  if (!ended) return Fail(503, "a node has not confirmed the deletion; try again");
  return WithRevision(ops::DefinitionChanges{{{named.kind, named.name, "delete"}}},
                      definitions::RevisionOfDefinitions(api.users->catalog().table()), 200);
}

DefinitionResult DeleteDefinition(UserApi& api, const Call<ops::DeleteDefinition>& call) {
  ASSIGN_OR_RETURN(const Entry named, EntryInPath(api, call.parameters));
  ASSIGN_OR_RETURN(definitions::Wish wish, WishOf(call.parameters));
  if (call.request.if_match.empty() && IsUndeclared(api, named))
    return DeleteUndeclared(api, call.request, named, wish.force);
  return CommitSteps(api, call.request, [&](const Entries& stored) -> absl::StatusOr<Steps> {
    ASSIGN_OR_RETURN(wish.unwanted, FindToChange(api, call.request, stored, named));
    return PlanWish(api, stored, wish);
  });
}

Result<ops::EndDefinitionSessions::Answer> EndDefinitionSessions(
    UserApi& api, const Call<ops::EndDefinitionSessions>& call) {
  ASSIGN_OR_RETURN(const Entry named, EntryInPath(api, call.parameters));
  return EndSessionsHere(api, named);
}

// A connector keeps its pause in its own sessions, whatever its source.
DefinitionResult SetConnectorPaused(UserApi& api, const Request& request, const std::string& name,
                                    bool paused) {
  const auto order = paused ? connectors::Order::kPause : connectors::Order::kResume;
  const absl::Status here = api.connectors->Carry(name, order).status();
  if (here.ok()) return ops::DefinitionChanges();
  Request to_nodes = paused ? ops::RequestOf<ops::PauseConnector>({name})
                            : ops::RequestOf<ops::ResumeConnector>({name});
  to_nodes.who = request.who;
  const Response response = FirstOf(api, to_nodes, Fail(here));
  if (response.status != 200) return response;
  return ops::DefinitionChanges();
}

template <class Op, bool kPaused>
DefinitionResult SetDefinitionPaused(UserApi& api, const Call<Op>& call) {
  ASSIGN_OR_RETURN(const Entry named, EntryInPath(api, call.parameters));
  if (named.kind == "streams")
    return Fail(409, "a stream cannot be paused, since it would have a gap");
  if (named.kind == "connectors") return SetConnectorPaused(api, call.request, named.name, kPaused);
  return CommitSteps(api, call.request, [&](const Entries& stored) -> absl::StatusOr<Steps> {
    ASSIGN_OR_RETURN(const Entry before, FindToChange(api, call.request, stored, named));
    Entry after = before;
    after.paused = kPaused;
    return before == after ? Steps() : Steps{{before, after}};
  });
}

}  // namespace

void AddDefinitionRoutes(UserApi& api, Router* router) {
  router->Add<ops::ListDefinitions>(&api, TellOwnProgress, ListDefinitions);
  router->Add<ops::ChangeDefinitions>(&api, ChangeDefinitions);
  router->Add<ops::PutDefinition>(&api, PutDefinition);
  router->Add<ops::DeleteDefinition>(&api, DeleteDefinition);
  router->Add<ops::EndDefinitionSessions>(&api, EndDefinitionSessions);
  router->Add<ops::PauseDefinition>(&api, SetDefinitionPaused<ops::PauseDefinition, true>);
  router->Add<ops::ResumeDefinition>(&api, SetDefinitionPaused<ops::ResumeDefinition, false>);
}

}  // namespace skein::admin
