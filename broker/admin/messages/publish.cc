// Publishes a message for an operator. Thread: any of the API's.
#include "broker/admin/api.h"
#include "broker/admin/messages/messages.h"
#include "broker/admin/messages/publish_body.h"

namespace skein::admin {
namespace {

Result<ops::Published> PublishMessage(const ApiOptions& api,
                                      const Call<ops::PublishMessage>& call) {
  ASSIGN_OR_RETURN(const PublishBody publish, ReadPublish(call.body));
  const absl::StatusOr<ops::Published> published = api.messages->Publish(publish.init());
  if (published.ok()) return *published;
  if (!absl::IsDeadlineExceeded(published.status())) return published.status();
  return Respond(503, ops::PublishUnavailable{std::string(published.status().message()), true});
}

}  // namespace

void AddMessageRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::PublishMessage>(&api, PublishMessage);
}

}  // namespace skein::admin
