// Asks the other nodes for their parts of an operation's answer.
//
// Purpose: the questions between nodes use the operations' own declarations. Thread: any of the
// API's. Errors: a node is silent if it does not answer, fails with 401, 403 or 5xx, or succeeds
// with an answer that lacks a declared field. Its other refusals are answers.
#pragma once

#include <algorithm>
#include <functional>
#include <iterator>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "broker/admin/call.h"
#include "broker/admin/peers.h"

namespace skein::admin {

inline constexpr int kUsualPatienceMs = 2'000;
// For a request to the other nodes whose answers only add to what is known.
inline constexpr int kShortPatienceMs = 750;
// For a request that takes longer than a look.
inline constexpr int kLongPatienceMs = 4'000;
// For a page with whole payloads, each of which can have 256 MiB.
inline constexpr int kPayloadPatienceMs = 20'000;

struct ApiOptions;

// What a node answers when another node asks it.
template <class Op>
struct PartOfOperation {
  using Type = typename Op::Answer;
};
template <class Op>
requires requires {
  typename Op::Nodes::Part;
}
struct PartOfOperation<Op> {
  using Type = typename Op::Nodes::Part;
};
template <class Op>
using PartOf = typename PartOfOperation<Op>::Type;

template <class T>
struct NodeAnswer {
  std::string node;
  Response response;       // without a body if this node has succeeded
  std::optional<T> value;  // it is empty only after a refusal
};

template <class T>
struct NodeAnswers {
  std::vector<NodeAnswer<T>> answers;
  std::vector<std::string> silent;

  explicit NodeAnswers(PeerAnswers given) : silent(std::move(given.silent)) {
    for (PeerAnswer& each : given.answers) {
      const int status = each.response.status;
      absl::StatusOr<T> value = ops::Decode<T>(each.response.body);
      if (status >= 500 || status == 401 || status == 403 || (status < 400 && !value.ok())) {
        silent.push_back(each.node);
        continue;
      }
      answers.push_back({each.node, std::move(each.response), std::nullopt});
      if (value.ok()) answers.back().value = *std::move(value);
    }
  }

  // A node refuses a parameter that its release does not know. 404 is no refusal.
  void CountRefusalsAsSilent() {
    AddSilent([](int status) { return status >= 400 && status != 404; });
  }
  // The same with 404, which a node answers for a route that its release lacks.
  void CountFailuresAsSilent() {
    AddSilent([](int status) { return status != 200; });
  }

  // Moves the rows of all nodes out, in the order of the nodes.
  template <class Row, class Owner>
  std::vector<Row> TakeRows(std::vector<Row> Owner::*list) {
    std::vector<Row> rows;
    for (NodeAnswer<T>& each : answers) {
      if (each.value) std::ranges::move(*each.value.*list, std::back_inserter(rows));
    }
    return rows;
  }

 private:
  void AddSilent(bool (*counts)(int status)) {
    for (const NodeAnswer<T>& each : answers) {
      if (counts(each.response.status)) silent.push_back(each.node);
    }
  }
};

template <class Op>
using PartsFor = NodeAnswers<PartOf<Op>>;

// These two need the whole ApiOptions, which this header lacks.
std::string NameOfOwnNode(const ApiOptions& api);
PeerAnswers AskOthersTheSame(const ApiOptions& api, Request request, int patience_ms);

// Returns the offline members if other nodes serve all partitions, and else none. Call it before
// the nodes are asked: an answer from before the failover lacks the failed node's sessions.
ops::Texts FailedOverNodes(const ApiOptions& api);
void RemoveNodes(const ops::Texts& removed, ops::Texts* nodes);

// This node's part comes first.
template <class Op>
PartsFor<Op> GatherParts(const ApiOptions& api, const Call<Op>& call,
                         const Result<PartOf<Op>>& mine, int patience_ms = kUsualPatienceMs) {
  constexpr bool kOfOwners = std::is_same_v<typename Op::Nodes, ops::PartsOfOwners<PartOf<Op>>>;
  const ops::Texts failed_over = kOfOwners ? FailedOverNodes(api) : ops::Texts();
  PeerAnswers given = AskOthersTheSame(api, call.request, patience_ms);
  // Writing this node's part and reading it again would take most of a long list's time.
  const bool succeeded = mine.has_value() && mine.status() == 200;
  if (!succeeded)
    given.answers.insert(given.answers.begin(), {NameOfOwnNode(api), mine.ToResponse()});
  PartsFor<Op> parts(std::move(given));
  if (succeeded) parts.answers.insert(parts.answers.begin(), {NameOfOwnNode(api), {200}, *mine});
  RemoveNodes(failed_over, &parts.silent);
  return parts;
}

// For what one node knows: the first answer that is not a 404, this node's before others. 503 if
// nobody knows it and a node is silent whose failover is not complete.
Response FirstOf(const ApiOptions& api, const Request& request, const Response& mine);
// That 503.
Response NotAmongAnswers(const std::vector<std::string>& silent);

// How AskNodes() asks.
struct Asking {
  std::string who = {};   // the operator, for the other nodes' logs
  std::string node = {};  // empty: all others
  int patience_ms = kUsualPatienceMs;
};
// peers: null if there are no other nodes.
PeerAnswers AskPeers(Peers* peers, Request request, const Asking& asking);

template <class Op>
PartsFor<Op> AskNodes(Peers* peers, const Asking& asking,
                      const typename Op::Parameters& parameters = {},
                      const typename Op::Body& body = {}) {
  return PartsFor<Op>(AskPeers(peers, ops::RequestOf<Op>(parameters, body), asking));
}

// Cuts the nodes' rows to the first `limit` by `place`. Returns the cursor of the next page.
// more: some node has more rows than it has given.
template <class Row, class Place>
ops::Nullable<std::string> CutPage(std::vector<Row>* rows, size_t limit, bool more, Place place) {
  std::ranges::stable_sort(*rows, {}, place);
  more |= rows->size() > limit;
  rows->resize(std::min(rows->size(), limit));
  if (!more || rows->empty()) return {};
  return CursorOf(std::invoke(place, rows->back()));
}

}  // namespace skein::admin
