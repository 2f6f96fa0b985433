#include "broker/admin/clients/subscriptions.h"

#include <algorithm>

#include "broker/access/tenants/names.h"
#include "broker/admin/clients/clients.h"
#include "broker/routing/topic.h"

namespace skein::admin {
namespace {

Result<ops::ListSubscriptions::Part> ListOwnSubscriptions(
    const ApiOptions& api, const Call<ops::ListSubscriptions>& call) {
  const ops::ListSubscriptions::Parameters& asked = call.parameters;
  inspect::SubscriptionQuery query;
  query.client_id = asked.client_id;
  query.filter = asked.filter;
  query.limit = asked.limit;
  ASSIGN_OR_RETURN(const std::string place, PlaceOf(asked.cursor));
  const size_t end = place.find('\0');
  if (end != place.npos) query.after = {place.substr(0, end), place.substr(end + 1)};
  // The rows are sorted by client id, so those of a tenant follow each other.
  const std::string prefix = asked.tenant ? tenants::IdPrefixOf(*asked.tenant) : "";
  if (query.after.first < prefix) query.after = {prefix, ""};
  ASSIGN_OR_RETURN(auto list, api.clients->Subscriptions(query));
  const auto outside = [&](const auto& row) { return !row.client_id.starts_with(prefix); };
  if (std::erase_if(list.rows, outside) > 0) list.more = false;
  ops::ListSubscriptions::Part part{.more = list.more};
  for (const inspect::SubscriptionRow& row : list.rows)
    part.subscriptions.push_back(
        {SubscriptionOf(row.filter, row.options), row.client_id, api.node_name()});
  return part;
}

ops::Subscriptions MergeSubscriptions(const ApiOptions& /*api*/,
                                      const Call<ops::ListSubscriptions>& call,
                                      PartsFor<ops::ListSubscriptions> parts) {
  parts.CountRefusalsAsSilent();
  const bool more = std::ranges::any_of(
      parts.answers, [](const auto& each) { return each.value && each.value->more; });
  ops::Subscriptions page;
  page.subscriptions = parts.TakeRows(&ops::ListSubscriptions::Part::subscriptions);
  page.next =
      CutPage(&page.subscriptions, call.parameters.limit, more,
              [](const ops::ClientSubscription& row) { return row.client_id + '\0' + row.filter; });
  page.silent_nodes = parts.silent;
  return page;
}

}  // namespace

ops::Subscription SubscriptionOf(const std::string& filter,
                                 const routing::SubscriptionOptions& options) {
  ops::Subscription subscription{.filter = filter,
                                 .qos = static_cast<uint8_t>(options.qos),
                                 .no_local = options.no_local,
                                 .retain_as_published = options.retain_as_published,
                                 .retain_handling = options.retain_handling,
                                 .share = ops::OrNull(routing::ParseFilter(filter).share_name)};
  if (options.identifier != 0) subscription.identifier = options.identifier;
  return subscription;
}

void AddSubscriptionRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListSubscriptions>(&api, ListOwnSubscriptions, MergeSubscriptions);
}

}  // namespace skein::admin
