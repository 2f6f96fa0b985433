// The admin API about definitions: connectors, checks, queues, receipts and stamps.
//
// Purpose: lists those of the files and the catalog, and changes the latter. Status 200 says that
// the change acts on all nodes; 202 names what is still waited for. Thread: any of the API's.
// Limits: those of definitions::PlanSteps(). Errors: a status with {"error": ...}; nothing has
// changed then.
#include <algorithm>
#include <functional>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "broker/access/users/directory.h"
#include "broker/access/users/field_reader.h"
#include "broker/admin/api.h"
#include "broker/admin/definitions/definition_rollout.h"
#include "broker/base/json_text.h"
#include "broker/base/status.h"
#include "broker/server/config/cluster_peers.h"
#include "broker/server/config/definition_rules.h"
#include "broker/server/definitions/document.h"
#include "broker/server/definitions/keeper.h"
#include "broker/server/definitions/merge.h"

namespace skein::admin {
namespace {

using definitions::Entry;
using definitions::Step;
using Steps = std::vector<Step>;
using Entries = std::vector<Entry>;

// --- reading ---

Json DefinitionJson(const Entry& entry, const char* source, const char* state) {
  const bool stored = entry.revision != 0;
  const bool shown = stored && !entry.deleted;
  return {{"kind", entry.kind},
          {"name", entry.name},
          {"source", source},
          {"state", state},
          {"owner", OrNull(entry.owner)},
          {"revision", stored ? Json(entry.revision) : Json()},
          {"fields", shown ? Json::parse(entry.fields, nullptr, false) : Json()},
          {"yaml", shown ? Json(definitions::YamlOf(entry)) : Json()},
          {"errors", Json::array()}};
}

Json StoredDefinitionJson(const Entry& entry, const std::set<std::string>& in_files,
                          const Parts& nodes) {
  Json errors = Json::array();
  for (const Part& part : nodes.parts) {
    const std::string error = StringOf(part.json->value("errors", Json()), entry.key().c_str());
    if (!error.empty()) errors.push_back({{"node", part.node}, {"error", error}});
  }
  const char* state = entry.paused ? "paused" : "active";
  if (!errors.empty()) state = "failing";
  if (in_files.contains(entry.key())) state = "shadowed";
  Json json = DefinitionJson(entry, "api", entry.deleted ? "deleting" : state);
  json["errors"] = std::move(errors);
  return json;
}

Response ListDefinitions(UserApi& api, const Request& request) {
  if (request.from_node) return ProgressOfNode(api);
  const catalog::Table table = api.users->catalog().table();
  const std::shared_ptr<const config::Config> files = api.definitions->files();
  const std::set<std::string> in_files = definitions::KeysOfDefinitions(*files);
  Parts nodes = GatherProgress(api);
  AddFailures(&nodes);
  Json json = {{"revision", definitions::RevisionOfDefinitions(table)},
               {"definitions", Json::array()},
               {"targets", Json::array()},
               {"nodes", Json::array()},
               {"silent_nodes", nodes.silent}};
  for (const std::string& key : in_files) {
    const Entry entry{key.substr(0, key.find('/')), key.substr(key.find('/') + 1)};
    json["definitions"].push_back(DefinitionJson(entry, "file", "active"));
  }
  for (const Entry& entry : definitions::EntriesOf(table))
    json["definitions"].push_back(StoredDefinitionJson(entry, in_files, nodes));
  for (const connectors::Spec& target : files->targets)
    json["targets"].push_back(
        {{"name", target.name},
         {"type", connectors::kTypeNames.at(static_cast<size_t>(target.type))}});
  for (const Part& part : nodes.parts) {
    if (part.status == 200)
      json["nodes"].push_back({{"node", part.node}, {"revision", CountOf(*part.json, "revision")}});
  }
  return Ok(json);
}

// --- changing ---

const char* ActionOf(const Step& step) {
  if (!step.before || !step.after) return step.after ? "create" : "delete";
  if (step.before->paused == step.after->paused) return "change";
  return step.after->paused ? "pause" : "resume";
}

Json StepsJson(const Steps& steps) {
  const auto yaml = [](const std::optional<Entry>& entry) {
    return entry ? Json(definitions::YamlOf(*entry)) : Json();
  };
  Json json = Json::array();
  for (const Step& step : steps)
    json.push_back({{"kind", step.entry().kind},
                    {"name", step.entry().name},
                    {"action", ActionOf(step)},
                    {"before", yaml(step.before)},
                    {"after", yaml(step.after)}});
  return json;
}

absl::Status CheckBacklogs(const ApiOptions& api, const Steps& steps) {
  for (const Step& step : steps) {
    if (!step.EndangersBacklog()) continue;
    ASSIGN_OR_RETURN(const uint64_t messages, CountBacklog(api, step.entry()));
    if (messages == 0) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        step.entry().key(), " holds ", messages, " messages or dead letters, which would ",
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

// The same wish again changes nothing, but also waits for the nodes.
Response CommitSteps(UserApi& api, const Request& request, const StepPlanner& planner,
                     std::vector<std::string> warnings = {}) {
  if (!api.definitions->files()->admin_definitions)
    return Fail(403, "this node changes no definitions (admin.definitions)");
  FinishDeletions(api);
  Steps steps;
  catalog::Revision revision = 0;
  const Response written = api.writer.Write(
      request, [&](const catalog::Table& table, UserWriter::Plan* plan, Json* /*answer*/) {
        steps.clear();
        ASSIGN_OR_RETURN(steps, planner(definitions::EntriesOf(table)));
        definitions::AddSteps(steps, table, &plan->batch);
        revision = definitions::RevisionOfDefinitions(table);
        return absl::OkStatus();
      });
  if (written.status == 503) AuditSteps(api, request, steps, written.status);
  if (written.status >= 300) return written;
  if (!steps.empty()) revision = CountOf(Json::parse(written.body), "revision");
  Lagging lagging = AwaitRollout(api, revision, steps);
  for (const std::string& error : lagging.errors) {
    warnings.push_back(error);
    const std::string key = error.substr(0, error.find(' '));
    if (std::ranges::count(lagging.definitions, key) == 0) lagging.definitions.push_back(key);
  }
  const int status = lagging.any() ? 202 : 200;
  AuditSteps(api, request, steps, status);
  FinishDeletions(api);
  return OkWithRevision({{"changes", StepsJson(steps)},
                         {"warnings", warnings},
                         {"silent_nodes", lagging.nodes},
                         {"pending", lagging.definitions}},
                        revision, status);
}

absl::StatusOr<Steps> PlanWish(UserApi& api, const Entries& stored, const definitions::Wish& wish) {
  ASSIGN_OR_RETURN(Steps steps, definitions::PlanSteps(*api.definitions->files(), stored, wish));
  if (!wish.force) RETURN_IF_ERROR(CheckBacklogs(api, steps));
  return steps;
}

absl::StatusOr<definitions::Wish> WishOf(const Request& request) {
  definitions::Wish wish;
  wish.owner = ParameterOf(request, "owner").value_or("");
  if (!wish.owner.empty() && !config::IsNodeId(wish.owner))
    return absl::InvalidArgumentError("owner: allowed: " + std::string(config::kNodeIdAllowed));
  ASSIGN_OR_RETURN(const std::optional<bool> force, FlagOf(request, "force"));
  ASSIGN_OR_RETURN(const std::optional<bool> prune, FlagOf(request, "prune"));
  wish.force = force.value_or(false);
  wish.prune = prune.value_or(false);
  if (wish.prune && wish.owner.empty())
    return absl::InvalidArgumentError("prune: it needs an owner, whose entries it deletes");
  return wish;
}

Reply ShowChanges(UserApi& api, const definitions::Wish& wish, std::vector<std::string> warnings) {
  if (!api.users->catalog().WaitFor(0))
    return Fail(503, "this node does not know that its definitions are current; try again");
  Entries stored = definitions::EntriesOf(api.users->catalog().table());
  std::erase_if(stored, [](const Entry& entry) { return entry.deleted; });
  ASSIGN_OR_RETURN(const Steps steps,
                   definitions::PlanSteps(*api.definitions->files(), stored, wish));
  if (const absl::Status safe = wish.force ? absl::OkStatus() : CheckBacklogs(api, steps);
      !safe.ok())
    warnings.emplace_back(safe.message());
  return Ok({{"changes", StepsJson(steps)}, {"warnings", warnings}});
}

Reply ChangeDefinitions(UserApi& api, const Request& request) {
  ASSIGN_OR_RETURN(definitions::Wish wish, WishOf(request));
  ASSIGN_OR_RETURN(const std::optional<bool> dry_run, FlagOf(request, "dry_run"));
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  RETURN_IF_ERROR(users::CheckFields(body, {"document", "source"}));
  if (!body.value("document", Json()).is_string())
    return Fail(400, "document: the definitions, as a text in YAML or JSON");
  constexpr size_t kLongestSource = 200;
  const std::string source = StringOf(body, "source").substr(0, kLongestSource);
  ASSIGN_OR_RETURN(
      definitions::Document document,
      definitions::ReadDocument(source.empty() ? "document" : source, StringOf(body, "document"),
                                *api.definitions->files()));
  wish.wanted = std::move(document.entries);
  if (dry_run == true) {
    Reply changes = ShowChanges(api, wish, std::move(document.warnings));
    return absl::IsResourceExhausted(changes.status())
               ? Fail(409, std::string(changes.status().message()))
               : changes;
  }
  return CommitSteps(
      api, request, [&](const Entries& stored) { return PlanWish(api, stored, wish); },
      document.warnings);
}

// --- one definition ---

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

Reply PutDefinition(UserApi& api, const Request& request, const Entry& named) {
  ASSIGN_OR_RETURN(definitions::Wish wish, WishOf(request));
  ASSIGN_OR_RETURN(Json fields, BodyOf(request));
  if (fields.value("name", Json(named.name)) != named.name)
    return Fail(400, "name: it differs from the name in the path");
  fields["name"] = named.name;
  const Json lists = {{named.kind, Json::array({fields})}};
  ASSIGN_OR_RETURN(definitions::Document document,
                   definitions::ReadDocument("body", JsonText(lists), *api.definitions->files()));
  wish.wanted = std::move(document.entries);
  const auto planner = [&](const Entries& stored) -> absl::StatusOr<Steps> {
    RETURN_IF_ERROR(FindMatching(request, stored, named).status());
    return PlanWish(api, stored, wish);
  };
  return CommitSteps(api, request, planner, document.warnings);
}

Reply DeleteDefinition(UserApi& api, const Request& request, const Entry& named) {
  if (request.from_node) return EndSessionsHere(api, named.key());
  ASSIGN_OR_RETURN(definitions::Wish wish, WishOf(request));
  return CommitSteps(api, request, [&](const Entries& stored) -> absl::StatusOr<Steps> {
    ASSIGN_OR_RETURN(wish.unwanted, FindToChange(api, request, stored, named));
    return PlanWish(api, stored, wish);
  });
}

// A connector keeps its pause in its own sessions, whatever its source.
Response PauseConnector(UserApi& api, Request request, const std::string& name, bool paused) {
  const auto order = paused ? connectors::Order::kPause : connectors::Order::kResume;
  const absl::Status done = api.connectors->Carry(name, order).status();
  request.path = absl::StrCat("/api/v1/connectors/", name, paused ? "/pause" : "/resume");
  Response response = FirstOf(request, api.peers, done.ok() ? Ok(Json::object()) : Fail(done));
  if (response.status != 200) return response;
  return Ok({{"changes", Json::array()}, {"warnings", Json::array()}});
}

Reply PauseDefinition(bool paused, UserApi& api, const Request& request, const Entry& named) {
  if (named.kind == "connectors") return PauseConnector(api, request, named.name, paused);
  return CommitSteps(api, request, [&](const Entries& stored) -> absl::StatusOr<Steps> {
    ASSIGN_OR_RETURN(const Entry before, FindToChange(api, request, stored, named));
    Entry after = before;
    after.paused = paused;
    return before == after ? Steps() : Steps{{before, after}};
  });
}

}  // namespace

void AddDefinitionRoutes(UserApi& api, Router* router) {
  using Handle = std::function<Reply(UserApi&, const Request&, const Entry& named)>;
  const auto add = [&](const std::string& method, const std::string& path,
                       std::vector<std::string> parameters, const Handle& handle) {
    const auto call = [&api, handle](const Request& request, const Values& names) {
      if (api.definitions == nullptr) return Fail(409, "this node has no definitions");
      if (names.empty()) return ResponseOf(handle(api, request, {}));
      if (!config::IsDefinitionKind(names[0]))
        return Fail(404, "kind: one of connectors, checks, queues, receipts and stamps");
      if (!config::IsNodeId(names[1]))
        return Fail(400, "name: allowed: " + std::string(config::kNodeIdAllowed));
      return ResponseOf(handle(api, request, {names[0], names[1]}));
    };
    router->Add({.method = method,
                 .path = path,
                 .role = method == "GET" ? Role::kRead : Role::kAdmin,
                 .parameters = std::move(parameters),
                 .handle = call,
                 .writes_catalog = method != "GET"});
  };
  const auto unnamed = [](auto handle) {
    return [handle](UserApi& own, const Request& request, const Entry&) {
      return Reply(handle(own, request));
    };
  };
  const std::string one = std::string(kDefinitionsPath) + "/{kind}/{name}";
  add("GET", kDefinitionsPath, {}, unnamed(ListDefinitions));
  add("POST", "/api/v1/definition-changes", {"dry_run", "owner", "prune", "force"},
      unnamed(ChangeDefinitions));
  add("PUT", one, {"owner", "force"}, PutDefinition);
  add("DELETE", one, {"owner", "force"}, DeleteDefinition);
  add("POST", one + "/pause", {}, std::bind_front(PauseDefinition, true));
  add("POST", one + "/resume", {}, std::bind_front(PauseDefinition, false));
}

}  // namespace skein::admin
