#include "cmd/skeinmqctl/cluster_tables.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <ostream>
#include <vector>

#include "absl/strings/str_join.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

using Json = nlohmann::json;
using Row = std::vector<std::string>;

bool Is(const Json& json, const char* key) {
  const auto found = json.find(key);
  return found != json.end() && found->is_boolean() && found->get<bool>();
}

// The rows below `key`, or null.
const Json* ListOf(const Json& json, const char* key) {
  if (!json.contains(key) || !json[key].is_array()) return nullptr;
  const Json& list = json[key];
  const bool objects =
      std::all_of(list.begin(), list.end(), [](const Json& each) { return each.is_object(); });
  return objects ? &list : nullptr;
}

std::string JoinTexts(const Json& list, const char* between) {
  return absl::StrJoin(list, between, [](std::string* out, const Json& each) {
    out->append(each.is_string() ? each.get<std::string>() : "?");
  });
}

// What an operator has to know, the worst first.
void PrintRisks(const Json& json, std::ostream& out) {
  const auto tell = [&](const char* key, const char* label, const std::string& text) {
    const std::string value = TextOf(json, key);
    if (value != "0" && value != "-") out << "\n" << label << value << text << "\n";
  };
  tell("not_ready", "NOT READY: ", ".");
  tell("unfit", "UNFIT: this node stays only since the cluster cannot do without it: ", ".");
  if (Is(json, "clock_disputed"))
    out << "\nCLOCKS DISAGREE: no session or message expires on this node until they are "
           "synchronized.\n";
  for (const Json& member : json["members"]) {
    if (member.contains("reason"))
      out << "\n" << TextOf(member, "node") << " is offline: " << TextOf(member, "reason") << ".\n";
  }
  tell("offline", "OFFLINE: ",
       " partitions have no copy on a living node, and their durable clients are refused.\n"
       "Start the nodes that are offline" +
           std::string(TextOf(json, "coordinator") == "fixed"
                           ? "."
                           : "; if their disks are lost: `skeinmqctl cluster recover`."));
  if (json.contains("needed_nodes"))
    out << "NEEDED: their copies are on " << JoinTexts(json["needed_nodes"], ", ") << ".\n";
  tell("below_min", "REFUSING: ",
       " partitions have fewer copies than cluster.min_copies (" + TextOf(json, "min_copies") +
           "), and messages for them are refused.");
  tell("at_risk", "AT RISK: ",
       " partitions have had fewer than " + TextOf(json, "copies") + " copies since " +
           TextOf(json, "at_risk_since") +
           ".\nThe next failure may take their sessions offline; `skeinmqctl cluster copies` lists "
           "them.");
  if (json.contains("missing_copies"))
    out << "WHY: " << JoinTexts(json["missing_copies"], ".\nWHY: ") << ".\n";
  tell("on_one_machine", "ON ONE MACHINE: ",
       " partitions have all their copies on one machine, and go offline with it.\n"
       "Run the nodes on at least two machines, and set node.machine on all of them.");
  tell("coordinator_error", "NO FAILOVER until the coordinator is back: ", "");
}

void PrintUnfinalized(const Json& json, std::ostream& out) {
  const std::string waiting = JoinTexts(json.value("waiting_for_finalize", Json::array()), ", ");
  if (waiting.empty()) return;
  const std::string blocked = TextOf(json, "finalize_blocked");
  out << "\nNOT FINALIZED: these wait for cluster version "
      << TextOf(json, "newest_cluster_version") << ": " << waiting << ".\n"
      << (blocked == "-" ? "`skeinmqctl cluster finalize` raises it; then there is no way back."
                         : "It cannot be raised yet: " + blocked + ".")
      << "\n";
}

// "a@17 b@offline": the nodes, each with the last frame of its log.
std::string CopiesText(const Json& row, bool in_sync) {
  std::string text;
  for (const Json& copy : row.value("copies", Json::array())) {
    if (!copy.is_object() || Is(copy, "in_sync") != in_sync) continue;
    const std::string sequence = TextOf(copy, "sequence");
    text += (text.empty() ? "" : " ") + TextOf(copy, "node") + "@" +
            (sequence == "-" ? "offline" : sequence);
  }
  return text.empty() ? "-" : text;
}

}  // namespace

bool PrintStatus(const Json& json, std::ostream& out, std::ostream& /*err*/) {
  const Json* const members = ListOf(json, "members");
  if (members == nullptr) return false;
  std::string coordinator = TextOf(json, "coordinator");
  if (coordinator == "etcd" || coordinator == "kubernetes")
    coordinator += Is(json, "lease") ? ", connected" : ", NOT connected, or marked offline";
  PrintRows({{"node", TextOf(json, "node")},
             {"state", TextOf(json, "state") + (Is(json, "ready") ? ", ready" : ", not ready")},
             {"cluster", TextOf(json, "cluster")},
             {"coordinator", coordinator},
             {"partitions", TextOf(json, "partitions") + ", " + TextOf(json, "moving") +
                                " on the way from here to other nodes"},
             {"copies", TextOf(json, "copies") + " a partition"},
             {"version", TextOf(json, "version")},
             {"formats", "cluster version " + TextOf(json, "cluster_version")}},
            out);
  out << "\n";
  std::vector<Row> rows = {{"NODE", "STATE", "LINK", "PARTITIONS", "ADDRESS"}};
  const auto any_has = [members](const char* key) {
    return std::any_of(members->begin(), members->end(),
                       [key](const Json& member) { return member.contains(key); });
  };
  const bool zones = any_has("zone");
  const bool machines = any_has("machine");
  if (zones) rows.back().emplace_back("ZONE");
  if (machines) rows.back().emplace_back("MACHINE");
  for (const Json& member : *members) {
    rows.push_back({TextOf(member, "node"), TextOf(member, "state"),
                    Is(member, "self")     ? "self"
                    : Is(member, "linked") ? "up"
                                           : "down",
                    TextOf(member, "partitions"), TextOf(member, "address")});
    if (zones) rows.back().push_back(TextOf(member, "zone"));
    if (machines) rows.back().push_back(TextOf(member, "machine"));
  }
  PrintRows(rows, out);
  PrintRisks(json, out);
  PrintUnfinalized(json, out);
  return true;
}

bool PrintPartitions(const Json& json, std::ostream& out, std::ostream& /*err*/) {
  const Json* const partitions = ListOf(json, "partitions");
  if (partitions == nullptr) return false;
  std::vector<Row> rows = {{"PARTITION", "EPOCH", "NODE", "COPIES"}};
  for (const Json& row : *partitions) {
    const std::string copies = JoinTexts(row.value("copies", Json::array()), " ");
    rows.push_back({TextOf(row, "partition"), TextOf(row, "epoch"), TextOf(row, "node"), copies});
  }
  PrintRows(rows, out);
  return true;
}

bool PrintCopies(const Json& json, std::ostream& out, std::ostream& /*err*/) {
  const Json* const partitions = ListOf(json, "partitions");
  if (partitions == nullptr) return false;
  std::vector<Row> rows = {{"PARTITION", "STATE", "OWNER", "IN SYNC", "BEHIND"}};
  for (const Json& row : *partitions)
    rows.push_back({TextOf(row, "partition"), TextOf(row, "state"), TextOf(row, "owner"),
                    CopiesText(row, true), CopiesText(row, false)});
  PrintRows(rows, out);
  return true;
}

bool PrintRecovery(const Json& json, std::ostream& out, std::ostream& /*err*/) {
  const Json* const partitions = ListOf(json, "partitions");
  if (partitions == nullptr) return false;
  if (Is(json, "state_restored")) out << "The coordinator has the cluster's state again.\n";
  if (partitions->empty()) {
    out << "No partition is offline.\n";
    return true;
  }
  std::vector<Row> rows = {{"PARTITION", "IN SYNC", "OLDER COPIES", "NEW OWNER"}};
  for (const Json& row : *partitions)
    rows.push_back({TextOf(row, "partition"), CopiesText(row, true), CopiesText(row, false),
                    TextOf(row, "new_owner")});
  PrintRows(rows, out);
  out << "\n"
      << partitions->size()
      << (Is(json, "recovered")
              ? " partitions are served again.\n"
              : " partitions are offline. Nothing is lost if a node in sync comes back.\n"
                "If none will: --lose-newer goes on from the older copies, or with no sessions "
                "where there is none.\n");
  return true;
}

bool PrintFinalized(const Json& json, std::ostream& out, std::ostream& /*err*/) {
  if (!json.contains("cluster_version")) return false;
  out << "the cluster version is " << TextOf(json, "cluster_version")
      << (Is(json, "raised") ? " now\n" : " already\n");
  return true;
}

bool PrintRoutes(const Json& json, std::ostream& out, std::ostream& err) {
  const Json* const routes = ListOf(json, "routes");
  if (routes == nullptr) return false;
  PrintTable(
      {{"NODE", "node"}, {"PARTITION", "partition"}, {"WEIGHT", "weight"}, {"FILTER", "filter"}},
      *routes, out);
  if (Is(json, "truncated"))
    err << "skeinmqctl: there are more; see --limit, --prefix and --node\n";
  return true;
}

bool PrintReady(const Json& json, std::ostream& out) {
  if (!json.is_object() || !json.contains("ready")) return false;
  out << (Is(json, "ready") ? "ready" : "not ready:");
  if (json.contains("waiting")) {
    out << " " << TextOf(json, "waiting");
  } else if (!Is(json, "ready")) {
    if (!Is(json, "serving")) out << " no clients are served;";
    if (!Is(json, "joined")) out << " it has not joined the other nodes;";
    if (!Is(json, "lease")) out << " it cannot reach all nodes, and has no lease;";
    if (Is(json, "draining")) out << " it drains;";
  }
  out << "\n";
  return true;
}

}  // namespace skein::ctl
