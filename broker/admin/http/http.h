// A request of the admin API and its answer.
//
// Purpose: what passes between HttpServer and Api, so that neither knows the other, and what nodes
// of a cluster ask each other for operators. Thread: values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace skein::admin {

// Of an operator's token, in a file or a request. A provider's token may list hundreds of groups.
inline constexpr size_t kMaxBearerBytes = 48 << 10;

struct Request {
  std::string method;
  std::string path;
  std::multimap<std::string, std::string> query;
  std::string body;
  // Headers; empty: there is none.
  std::string host;
  std::string origin;
  std::string fetch_site;  // Sec-Fetch-Site
  std::string authorization;
  std::string accept_encoding;
  std::string if_none_match;
  std::string if_match;
  std::string forwarded_for;
  std::string peer;  // where it comes from
  std::string
      certificate;  // the common name of a verified client certificate; empty: there is none
  // Another node of the cluster asks, for this node's part of an answer, and has let `who` in.
  bool from_node = false;
  std::string who;           // the operator as far as known, for the log
  int patience_ms = 2'000;   // how long other nodes are waited for
  bool below_admin = false;  // the operator has a lesser role
  std::string tenant = {};   // of a tenant's token
};

struct Response {
  int status = 200;
  std::string body;
  std::string allow;              // with 405
  std::string content_type = {};  // empty: JSON
  // Whole headers; a Cache-Control among them replaces "no-store".
  std::vector<std::pair<std::string, std::string>> headers = {};
  // Instead of `body`, if not empty: bytes that outlive the server, sent as they are.
  std::string_view fixed_body = {};
};

using Handler = std::function<Response(const Request&)>;

// Who takes turns with others at the API's threads, see RequestTurns.
struct Party {
  enum class Rank : uint8_t {
    kStranger,
    kCustomer,  // with a tenant's token
    kWriter,    // an operator who changes users, roles or tenants
    kOperator,
  };

  Rank rank = Rank::kStranger;
  std::string name = {};  // of the tenant, or of the writer

  bool operator==(const Party&) const = default;
};

// What the head of a request (all but its body) decides.
struct Verdict {
  std::optional<Response> answer;  // at once; a body is not read
  Handler handle = {};             // else: answers when the body is there, and may take its time
  Party party = {};                // for `handle`
};

// Does not wait for anything.
using Judge = std::function<Verdict(const Request& head)>;

}  // namespace skein::admin
