// Which handler a request of the admin API belongs to.
//
// Purpose: the table of what can be asked, with who may, so that dispatch, refusals and the OpenAPI
// document's test all look at one list. Owner: Api. Thread: filled before the first request, then
// constant. Errors: a value.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/admin/nodes.h"

namespace skein::admin {

using ops::Role;

// What stands for the {names} of a path, decoded, in their order.
using Values = std::vector<std::string>;

struct Route {
  std::string method;
  std::string path;  // "/api/v1/clients/{client_id}"
  Role role = Role::kRead;
  std::vector<std::string> parameters;  // of the query; others are refused
  std::function<Response(const Request&, const Values&)> handle;
  bool at_once = false;    // waits for nothing and needs no body: answered on the listener's thread
  bool for_users = false;  // a token with `users: true` may ask, whatever its role
  bool for_tenants = false;     // a tenant's token may ask, through the TenantGateway
  bool writes_catalog = false;  // it waits for its caller's turn, see RequestTurns
  bool between_nodes = false;
  std::optional<ops::Signature> operation = {};
};

class Router {
 public:
  // `api` outlives the router.
  explicit Router(const ApiOptions* api) : api_(*api) {}

  // handle(*context, call) returns a Result of the operation's Answer. It may be a method.
  template <class Op>
  void Add(auto* context, auto handle) {
    AddRoute<Op>([this, context, handle](const Call<Op>& call) {
      Response mine = ResponseTo<Op>(std::invoke(handle, *context, call));
      constexpr bool kFirst = std::is_same_v<typename Op::Nodes, ops::FirstThatHasIt>;
      return kFirst ? FirstOf(api_, call.request, mine) : mine;
    });
  }

  // For an operation with PartsOf. part(*context, call) answers other nodes. An operator's answer
  // comes from merge(*context, call, parts), unless this node refuses its own part with a 4xx. A
  // `merge` without the third parameter gathers the parts itself.
  template <class Op>
  void Add(auto* context, auto part, auto merge) {
    AddRoute<Op>([api = &api_, context, part, merge](const Call<Op>& call) {
      return ServeParts(*api, call, *context, part, merge);
    });
  }

  const std::vector<Route>& routes() const { return routes_; }

  struct Found {
    const Route* route = nullptr;  // null: nothing has that method
    Values values;
    std::string allow;  // the methods of the path, with commas; empty: there is no such path
  };
  // path: as it was sent, with its percent signs.
  Found Find(std::string_view method, std::string_view path, bool from_node = false) const;

 private:
  // Not a std::function, which would cost the compiler six functions for each operation.
  class Handler {
   public:
    virtual ~Handler() = default;
    virtual Response Handle(const ops::Signature& operation, const Request& request,
                            const Values& values) const = 0;

   protected:
    // Returns the refusal if the request does not fit the operation.
    static std::optional<Response> Read(const ops::Signature& operation, const Request& request,
                                        const Values& values, void* parameters, void* body);
  };
  template <class Op, class Serve>
  class TypedHandler final : public Handler {
   public:
    explicit TypedHandler(const Serve& serve) : serve_(serve) {}
    Response Handle(const ops::Signature& operation, const Request& request,
                    const Values& values) const override {
      Call<Op> call{request};
      const std::optional<Response> refusal =
          Read(operation, request, values, &call.parameters, &call.body);
      return refusal ? *refusal : serve_(call);
    }

   private:
    Serve serve_;
  };

  template <class Op>
  static Response ResponseTo(const Result<typename Op::Answer>& result) {
    return result.ToResponse(Op::endpoint().success());
  }
  template <class Op>
  static Response ServeParts(const ApiOptions& api, const Call<Op>& call, auto& context, auto part,
                             auto merge) {
    using Part = Result<PartOf<Op>>;
    if (call.request.from_node)
      return Part(std::invoke(part, context, call)).ToResponse(Op::endpoint().success());
    if constexpr (std::is_invocable_v<decltype(merge), decltype(context), const Call<Op>&>) {
      return ResponseTo<Op>(std::invoke(merge, context, call));
    } else {
      const Part mine = std::invoke(part, context, call);
      if (mine.status() >= 400 && mine.status() < 500) return mine.ToResponse();
      return ResponseTo<Op>(std::invoke(merge, context, call, GatherParts(api, call, mine)));
    }
  }
  template <class Op, class Serve>
  void AddRoute(const Serve& serve) {
    // std::make_unique() would instantiate a std::unique_ptr for each operation.
    AddRoute(ops::SignatureOf<Op>(), new TypedHandler<Op, Serve>(serve));
  }
  // Takes ownership of the handler.
  void AddRoute(const ops::Signature& operation, const Handler* handler);

  const ApiOptions& api_;
  std::vector<Route> routes_;
};

}  // namespace skein::admin
