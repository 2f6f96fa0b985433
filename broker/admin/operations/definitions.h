// The operations about definitions: connectors, checks, queues, receipts and stamps. Thread:
// values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/common.h"
#include "broker/admin/operations/definition_fields.h"

namespace skein::ops {

enum class DefinitionState : uint8_t { kActive, kPaused, kShadowed, kFailing, kDeleting };
constexpr auto NamesOf(DefinitionState /*value*/) {
  return std::to_array<std::string_view>({"active", "paused", "shadowed", "failing", "deleting"});
}

// The handlers check it, because an unknown kind is a 404.
inline constexpr FieldRules kDefinitionKind = {
    .schema =
        R"({"enum": ["connectors", "checks", "queues", "receipts", "stamps", "formats",
                     "streams"]})"};

struct DefinitionError {
  SKEIN_OBJECT(DefinitionError);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(std::string, error);
};

struct DefinitionHead {
  SKEIN_OBJECT(DefinitionHead);
  static constexpr std::string_view kSources[] = {"file", "api"};
  static constexpr std::string_view kFieldsSchema = R"({"type": ["object", "null"],
      "additionalProperties": {"type": ["string", "integer", "boolean", "array", "object"],
                               "items": {"type": ["string", "integer", "boolean"]},
                               "additionalProperties": {"type": "string"}}})";
  SKEIN_FIELD(std::string, kind, "", kDefinitionKind);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::string, source, "", {.one_of = kSources});
  SKEIN_FIELD(DefinitionState, state, "A connector's own state says whether it is paused.");
  SKEIN_FIELD(Nullable<std::string>, owner);
  SKEIN_FIELD(Nullable<uint64_t>, revision, "For If-Match; null in a file.");
  SKEIN_FIELD(Any, fields,
              "Named as in `DefinitionFields`, each as it was written. Null in a file.",
              {.schema = kFieldsSchema});
};

struct Definition : DefinitionHead {
  SKEIN_OBJECT(Definition);
  SKEIN_INHERIT(DefinitionHead);
  SKEIN_FIELD(Nullable<std::string>, yaml, "The fields, as an item of a list.");
  SKEIN_FIELD(std::vector<DefinitionError>, errors, "The nodes that cannot use it.");
  SKEIN_FIELD(
      std::optional<uint64_t>, failures,
      "Of a check: messages that have failed it on the nodes that answer, since each started.");
};

struct DefinitionTarget {
  SKEIN_OBJECT(DefinitionTarget);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::string, type);
};

struct DefinitionsOfNode {
  SKEIN_OBJECT(DefinitionsOfNode);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(uint64_t, revision, "The last one that acts there.");
};

struct Definitions : FromAllNodes {
  SKEIN_OBJECT(Definitions);
  SKEIN_FIELD(uint64_t, revision, "Of the last change of any definition.");
  SKEIN_FIELD(std::vector<Definition>, definitions);
  SKEIN_FIELD(std::optional<std::vector<Undeclared>>, undeclared, "Absent if there are none.");
  SKEIN_FIELD(std::vector<DefinitionTarget>, targets);
  SKEIN_FIELD(std::vector<DefinitionsOfNode>, nodes);
  SKEIN_INHERIT(FromAllNodes);
};

struct ListDefinitions : Operation {
  SKEIN_OPERATION(ListDefinitions, .method = "GET", .path = "/api/v1/definitions",
                  .tag = "connectors", .summary = "The definitions of the files and the API",
                  .statuses = {{409}});
  // How far the node has come, see definitions::Progress.
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(uint64_t, revision);
    SKEIN_FIELD(uint64_t, on_shards);
    SKEIN_FIELD(Map<std::string>, errors, "By KIND/NAME.");
    SKEIN_FIELD(Texts, subscribed, "Names of connectors.");
    SKEIN_FIELD(std::optional<Map<uint64_t>>, check_failures);
  };
  using Nodes = PartsOf<Part>;
  using Answer = Definitions;
};

struct DefinitionChange {
  SKEIN_OBJECT(DefinitionChange);
  static constexpr std::string_view kActions[] = {"create", "change", "delete", "pause", "resume"};
  SKEIN_FIELD(std::string, kind, "", kDefinitionKind);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::string, action, "", {.one_of = kActions});
  SKEIN_FIELD(Nullable<std::string>, before, "As YAML.");
  SKEIN_FIELD(Nullable<std::string>, after, "As YAML.");
};

struct DefinitionChanges {
  SKEIN_OBJECT(DefinitionChanges);
  SKEIN_FIELD(std::vector<DefinitionChange>, changes);
  SKEIN_FIELD(Texts, warnings);
  SKEIN_FIELD(std::optional<Texts>, silent_nodes, "Nodes on which it does not act yet.");
  SKEIN_FIELD(std::optional<Texts>, pending,
              "Connectors and queues that have not subscribed yet, and definitions that a node "
              "cannot use; the warnings say why.");
  SKEIN_FIELD(std::optional<uint64_t>, revision);
  SKEIN_FIELD(std::optional<uint64_t>, base_revision,
              "Of a dry run: the revision of all definitions that it has seen.");
};

// Returns the statuses of each change, followed by `more`.
inline std::vector<HttpStatus> StatusesOfDefinitionChange(std::vector<HttpStatus> more = {}) {
  more.insert(
      more.begin(),
      {{200, "It acts on all nodes."},
       {202, "Stored, but silent_nodes or pending are still waited for."},
       {400, "The request or a definition is wrong: its line, and why."},
       {403, "The role is too small, or admin.definitions is false."},
       {409, "The name is in the files or has another owner, or a backlog or limit is in the way."},
       {503, "Not now. The text says whether the change may have been stored."}});
  return more;
}

struct DefinitionOwner {
  SKEIN_REQUEST(DefinitionOwner);
  static constexpr char kAboutOwner[] = "Who manages it; others then need force.";
  static constexpr char kAboutForce[] =
      "Also if it has another owner, or a backlog that is lost or redirected.";
  SKEIN_FIELD(std::string, owner, kAboutOwner);
  SKEIN_FIELD(bool, force, kAboutForce);
};

struct FurtherDocument {
  SKEIN_STRICT_REQUEST(FurtherDocument);
  SKEIN_FIELD(std::string, document, "", {.required = true});
  SKEIN_FIELD(std::string, source);
  SKEIN_FIELD(std::optional<Map<std::string>>, files);
};

struct DefinitionDocument {
  SKEIN_STRICT_REQUEST(DefinitionDocument);
  SKEIN_FIELD(std::string, document,
              "YAML or JSON with the lists connectors, checks, queues, receipts, stamps, formats "
              "and streams; at most 1 MiB.",
              {.required = true,
               .problem = "document: the definitions, as a text in YAML or JSON"});
  // A value that is no text is ignored.
  SKEIN_FIELD(Any, source, "Names the document in errors.",
              {.documented_as = &TypeOf<std::string>});
  SKEIN_FIELD(std::vector<FurtherDocument>, further,
              "More documents of the same change. A name may stand in only one.");
  SKEIN_FIELD(std::optional<Map<std::string>>, files,
              "Texts by their paths, for a format whose `proto` is the path of a file.",
              {.problem = "files: an object of texts"});
};

struct ChangeDefinitions : Operation {
  SKEIN_OPERATION(ChangeDefinitions, .method = "POST", .path = "/api/v1/definition-changes",
                  .role = Role::kAdmin, .tag = "connectors",
                  .summary = "Create, change and delete definitions, all or none",
                  .description = "If-Match takes a dry run's `base_revision`.",
                  .statuses = StatusesOfDefinitionChange({{412}}), .takes_if_match = true,
                  .writes_catalog = true);
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(bool, dry_run, "Only return the changes.");
    SKEIN_FIELD(std::string, owner, DefinitionOwner::kAboutOwner);
    SKEIN_FIELD(bool, prune, "Delete the owner's definitions that the document lacks.");
    SKEIN_FIELD(bool, force, DefinitionOwner::kAboutForce);
  };
  using Body = DefinitionDocument;
  using Answer = DefinitionChanges;
};

struct OfDefinition {
  SKEIN_REQUEST(OfDefinition);
  SKEIN_FIELD(std::string, kind, "", kDefinitionKind);
  SKEIN_FIELD(std::string, name);
};

struct OfOwnedDefinition : OfDefinition, DefinitionOwner {
  SKEIN_REQUEST(OfOwnedDefinition);
  SKEIN_INHERIT(OfDefinition, DefinitionOwner);
};

struct PutDefinition : Operation {
  SKEIN_OPERATION(PutDefinition, .method = "PUT", .path = "/api/v1/definitions/{kind}/{name}",
                  .role = Role::kAdmin, .tag = "connectors",
                  .summary = "Create or replace a definition",
                  .description = "With If-Match: 0, only if the definition does not exist.",
                  .statuses = StatusesOfDefinitionChange({{404}, {412}}), .takes_if_match = true,
                  .writes_catalog = true);
  using Parameters = OfOwnedDefinition;
  using Body = DefinitionFields;
  using Answer = DefinitionChanges;
};

struct DeleteDefinition : Operation {
  SKEIN_OPERATION(DeleteDefinition, .method = "DELETE", .path = "/api/v1/definitions/{kind}/{name}",
                  .role = Role::kAdmin, .tag = "connectors",
                  .summary = "Delete a definition, with its backlog and dead letters",
                  .description = "It also deletes what is left of one that is `undeclared`.",
                  .statuses = StatusesOfDefinitionChange({{404}, {412}}), .takes_if_match = true,
                  .writes_catalog = true);
  using Parameters = OfOwnedDefinition;
  using Answer = DefinitionChanges;
};

// Ends the sessions that a deleted connector or queue has on the node that is asked.
struct EndDefinitionSessions : Operation {
  SKEIN_OPERATION(EndDefinitionSessions, .method = "DELETE",
                  .path = "/api/v1/definitions/{kind}/{name}", .role = Role::kAdmin,
                  .writes_catalog = true, .between_nodes = true);
  using Parameters = OfDefinition;
  struct Answer {
    SKEIN_OBJECT(Answer);
    SKEIN_FIELD(bool, deleted, "false: the files use the name now.");
  };
};

struct PauseDefinition : Operation {
  SKEIN_OPERATION(PauseDefinition, .method = "POST",
                  .path = "/api/v1/definitions/{kind}/{name}/pause", .role = Role::kAdmin,
                  .tag = "connectors", .summary = "Pause a definition",
                  .statuses = StatusesOfDefinitionChange({{404}, {412}}), .takes_if_match = true,
                  .writes_catalog = true);
  using Parameters = OfDefinition;
  using Answer = DefinitionChanges;
};

struct ResumeDefinition : Operation {
  SKEIN_OPERATION(ResumeDefinition, .method = "POST",
                  .path = "/api/v1/definitions/{kind}/{name}/resume", .role = Role::kAdmin,
                  .tag = "connectors", .summary = "Resume a definition",
                  .statuses = StatusesOfDefinitionChange({{404}, {412}}), .takes_if_match = true,
                  .writes_catalog = true);
  using Parameters = OfDefinition;
  using Answer = DefinitionChanges;
};

}  // namespace skein::ops
