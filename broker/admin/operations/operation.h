// How an operation of the admin API is declared, and how it becomes a request.
//
// Purpose: the server, the questions between nodes, skeinmqctl and the OpenAPI document all read
// this one declaration. Thread: pure.
//
//   struct DeleteSession : Operation {
//     SKEIN_OPERATION(DeleteSession, .method = "DELETE", .path = "/api/v1/clients/{client_id}",
//     ...); using Parameters = OfClient; using Answer = Deleted; using Nodes = FirstThatHasIt;
//   };
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/admin/http/http.h"
#include "broker/admin/operations/codec.h"

namespace skein::ops {

// Who may ask. Each may what the one before it may.
enum class Role : uint8_t { kOpen, kRead, kOperate, kAdmin };

std::string_view NameOf(Role role);

struct HttpStatus {
  int code = 200;
  std::string_view meaning = {};  // empty: the code's usual one
  TypeGetter answer = nullptr;    // null: the operation's Answer below 300, else an Error
};

struct Endpoint {
  std::string_view name;
  std::string_view method;
  std::string_view path;  // each {name} is a field of Parameters; the others are the query
  Role role = Role::kRead;
  std::string_view tag = {};
  std::string_view summary = {};
  std::string_view description = {};
  // Beside 400, 401, 403 and 503. Success is the first, if that is below 300, and else 200.
  std::vector<HttpStatus> statuses = {};
  std::string_view content_type = {};  // of an Answer that is Bytes
  bool takes_if_match = false;
  bool at_once = false;    // waits for nothing and needs no body: answered on the listener's thread
  bool for_users = false;  // a token with `users: true` may ask, whatever its role
  bool writes_catalog = false;  // it waits for its caller's turn, see RequestTurns
  // Only nodes ask it. For them, it replaces the operation with the same method and path.
  bool between_nodes = false;

  int success() const {
    return !statuses.empty() && statuses[0].code < 300 ? statuses[0].code : 200;
  }
  bool HasInPath(const Field& parameter) const;
};

// As Parameters or as a Body: there is none.
struct None {
  SKEIN_REQUEST(None);
};
// As an Answer: it is no declared JSON, and the handler returns a Response.
struct Bytes {
  SKEIN_OBJECT(Bytes);
};

// How the answers of a cluster's nodes merge.
struct ThisNode {};        // the node that is asked answers
struct FirstThatHasIt {};  // the first answer that is no 404 counts, this node's before the others'
template <class P>
struct PartsOf {  // each node answers the asking node with a P, from which that makes the Answer
  using Part = P;
};
// The same for what sessions and queues hold: a node whose failover is complete is not missed.
template <class P>
struct PartsOfOwners : PartsOf<P> {};

// The defaults of an operation.
struct Operation {
  using Parameters = None;
  using Body = None;
  using Nodes = ThisNode;
};

// An operation's declaration as a value.
struct Signature {
  const Endpoint& endpoint;
  const Type& parameters;
  const Type& body;
  const Type& answer;
};

template <class Op>
Signature SignatureOf() {
  return {Op::endpoint(), TypeOf<typename Op::Parameters>(), TypeOf<typename Op::Body>(),
          TypeOf<typename Op::Answer>()};
}

// Sets the method, path, query and body. A parameter with its default is left out, since an older
// release may not know it.
admin::Request MakeRequest(const Signature& operation, const void* parameters, const void* body);

template <class Op>
admin::Request RequestOf(const typename Op::Parameters& parameters = {},
                         const typename Op::Body& body = {}) {
  return MakeRequest(SignatureOf<Op>(), &parameters, &body);
}

// in_path: what stands for the {names}, decoded, in their order.
absl::Status ReadParameters(const Signature& operation, const admin::Request& request,
                            const std::vector<std::string>& in_path, void* parameters);
// An empty body counts as {}. The limits are those of json_reader.h.
absl::Status ReadBody(const Signature& operation, const admin::Request& request, void* body);

// For a handler that gives the whole body to another reader.
absl::StatusOr<Any> ReadFreeFormBody(const admin::Request& request);

// One segment of a path, or a value of a query.
std::string EscapeSegment(std::string_view text);

}  // namespace skein::ops

// Comes first in the struct. The other arguments are the designated fields of an Endpoint.
#define SKEIN_OPERATION(Struct, ...)                                            \
  static const ::skein::ops::Endpoint& endpoint() {                             \
    static const ::skein::ops::Endpoint declared{.name = #Struct, __VA_ARGS__}; \
    return declared;                                                            \
  }                                                                             \
  static_assert(true)
