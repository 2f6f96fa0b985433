#include "broker/admin/tenants/tenant_answers.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "broker/access/tenants/names.h"
#include "broker/admin/operations/clients.h"
#include "broker/admin/operations/pending.h"
#include "broker/admin/operations/streams.h"
#include "broker/admin/operations/tenants.h"
#include "broker/base/typed_text.h"
#include "broker/shard/inspect/diagnosis.h"
#include "broker/shard/kernel/mount.h"

namespace skein::admin {
namespace {

// Stands for the name of any node.
constexpr char kSomeNode[] = "a node";

std::string TextIn(const ops::Json& object, const char* field) {
  const auto found = object.find(field);
  return found != object.end() && found->is_string() ? found->get<std::string>() : "";
}

// A reason is "CODE", "CODE: a fixed text", or has further parts. Those may quote a login server.
std::string ReasonForTenant(const std::string& reason) {
  const size_t code_end = reason.find(": ");
  if (code_end == std::string::npos) return reason;
  const std::string_view rest = std::string_view(reason).substr(code_end + 2);
  const bool fixed =
      rest.find(": ") == std::string::npos || rest == "built-in user: wrong password";
  return fixed ? reason : reason.substr(0, code_end);
}

// For a sentence that ends with " (REASON).". An earlier bracket is the client's own text.
std::string WithReasonForTenant(const std::string& text, std::string_view before_reason) {
  const size_t found = text.find(before_reason);
  if (found == std::string::npos) return "";
  const size_t begin = found + before_reason.size();
  return text.substr(0, begin) + ReasonForTenant(text.substr(begin, text.size() - begin - 2)) +
         ").";
}

std::string QuotedOwnTopic(const AskingTenant& tenant, const ops::Json& object) {
  const std::string topic = TextIn(object, "topic");
  const bool inside = topic.starts_with(tenant.topic_prefix);
  return "'" + topic.substr(inside ? tenant.topic_prefix.size() : 0) + "'";
}

std::string ProblemTextForTenant(const AskingTenant& tenant, const ops::Json& problem) {
  using enum shard::ProblemKind;
  const std::string text = TextIn(problem, "text");
  const std::string topic = QuotedOwnTopic(tenant, problem);
  const std::string messages =
      shard::inspect::Counted(problem.at("count").get<uint64_t>(), "message");
  const char* const denied = problem.at("action").is_null() ? " was refused by a limit or a check."
                                                            : " was denied by the access rules.";
  const auto kind = ParseEnum<shard::ProblemKind>(TextIn(problem, "kind"), shard::kProblemNames);
  if (!kind) return "";
  switch (*kind) {
    case kTakeover:
    case kStalled:
    case kDropped:
    case kForeignPrefix:
    case kThrottled:
    case kExpired:
    case kRejecting:
      return text;
    case kLoginRefused:
      return WithReasonForTenant(text, " was refused (");
    case kClosed:
    case kReconnectLoop:
      return WithReasonForTenant(text, " (");
    case kSubscribeDenied:
      return "Its subscription to " + topic + denied;
    case kPublishDenied:
      return "Its publish to " + topic + denied;
    case kStarving:
      return "Its shared subscription gets no jobs.";
    case kCheckFailed:
      return messages + " of it failed a check, last on " + topic + ".";
    case kDeadLetter:
      return messages + " of it could not be processed, last on " + topic + ".";
    case kJobFailed:
      return "Jobs have failed at this worker, last on " + topic + ".";
    case kUnknownFields:
      return messages + " of it had fields that were not read, last on " + topic + ".";
    case kQueueFilling:
      return "Its queue will soon be full.";
    case kQueueFull:
      return "Its queue is full, so its publishers are refused.";
  }
  return "";
}

std::string EventReasonForTenant(const AskingTenant& tenant, const ops::Json& event) {
  const std::string reason = TextIn(event, "reason");
  const std::string kind = TextIn(event, "kind");
  if (kind.ends_with(".denied")) return QuotedOwnTopic(tenant, event) + " was denied";
  return kind == "client.problem" ? reason.substr(0, reason.find(':')) : ReasonForTenant(reason);
}

class TenantSieve {
 public:
  TenantSieve(const AskingTenant& tenant, const TenantRoute& route)
      : tenant_(tenant), route_(route) {}

  // Returns false if the value is a row that is not the tenant's.
  bool Sift(const ops::Type& type, ops::Json* value) {
    using Kind = ops::Type::Kind;
    if (value->is_null()) return true;
    if (type.kind == Kind::kObject) return SiftObject(type, value);
    if (type.kind == Kind::kOptional || type.kind == Kind::kNullable)
      return Sift(type.element(), value);
    if (type.element == nullptr) return true;
    ops::Json kept(value->type());
    for (const auto& each : value->items()) {
      if (!Sift(type.element(), &each.value())) continue;
      (type.kind == Kind::kMap ? kept[each.key()] : kept.emplace_back()) = std::move(each.value());
    }
    *value = std::move(kept);
    return true;
  }

 private:
  bool SiftObject(const ops::Type& type, ops::Json* object) {
    if (!Belongs(type, *object)) return false;
    for (const ops::Field& field : type.fields) {
      if (object->contains(field.name) && !SiftField(type, field, object)) return false;
    }
    return Rewrite(type, object);
  }

  bool SiftField(const ops::Type& type, const ops::Field& field, ops::Json* object) {
    const std::string name(field.name);
    ops::Json& value = (*object)[name];
    const bool foreign_id =
        field.rules.holds == ops::Holds::kClientId && value.is_string() &&
        tenants::TenantOfId(value.get_ref<const std::string&>()) != tenant_.name;
    if (foreign_id && field.type().kind == ops::Type::Kind::kText) return false;
    if (name == "silent_nodes") {
      if (!value.empty()) value = ops::Json::array({kSomeNode});
    } else if (!foreign_id && route_.Shows(name)) {
      return Sift(field.type(), &value);
    } else if (field.type().kind == ops::Type::Kind::kOptional) {
      object->erase(name);
    } else {
      value =
          ops::Write(field.type(), static_cast<const char*>(type.defaults) + field.offset).json();
    }
    return true;
  }

  // A filter can also match topics that no client of the tenant could receive.
  bool Belongs(const ops::Type& type, const ops::Json& object) const {
    if (&type == &ops::TypeOf<ops::Tenant>()) return TextIn(object, "name") == tenant_.name;
    const bool stored = &type == &ops::TypeOf<ops::StreamMessage>() ||
                        &type == &ops::TypeOf<ops::RetainedMessage>();
    return !stored || tenants::IsInside(tenant_.topic_prefix, TextIn(object, "topic"));
  }

  bool Rewrite(const ops::Type& type, ops::Json* object) {
    ops::Json& row = *object;
    if (&type == &ops::TypeOf<ops::Stream>()) return RewriteStream(object);
    if (&type == &ops::TypeOf<ops::StreamSeries>()) RewriteSeries(object);
    if (&type == &ops::TypeOf<ops::Problem>()) row["text"] = ProblemTextForTenant(tenant_, row);
    if (&type == &ops::TypeOf<ops::Event>()) RewriteEvent(object);
    if (&type == &ops::TypeOf<ops::LastSeen>() && row["detail"].is_string())
      row["detail"] = ReasonForTenant(TextIn(row, "detail"));
    if (&type == &ops::TypeOf<ops::Pending>() && row.contains("delayed")) {
      uint64_t messages = 0;
      for (const ops::Json& of_rule : row["delayed"])
        messages += of_rule.get<uint64_t>();
      row["delayed"] = {{"(any)", messages}};
    }
    return true;
  }

  // A node's own id would count the events of all tenants.
  void RewriteEvent(ops::Json* event) {
    constexpr uint64_t kEventsAMillisecond = 1'000;
    const TimeMs time = ops::FromJson<ops::Time>(event->at("time")).value_or(ops::Time()).ms;
    (*event)["id"] = (static_cast<uint64_t>(time) * kEventsAMillisecond) + events_at_[time]++;
    if (event->at("reason").is_string()) (*event)["reason"] = EventReasonForTenant(tenant_, *event);
  }

  // A shared stream appears as the tenant's part of it, without the figures of the whole.
  bool RewriteStream(ops::Json* stream) const {
    ops::Json& row = *stream;
    if (TextIn(row, "tenant") != tenant_.name)
      row.update(
          {{"tenant", tenant_.name}, {"max_bytes", 0}, {"messages", nullptr}, {"bytes", nullptr}});
    if (row["owner"].is_string()) row["owner"] = kSomeNode;
    row["from"] = tenant_.PartsOf(row["from"].get<ops::Texts>());
    return !row["from"].empty();
  }

  void RewriteSeries(ops::Json* series) const {
    const auto outside = [this](const std::string& topic) {
      return !tenants::IsInside(tenant_.topic_prefix, topic);
    };
    auto topics = series->at("topics").get<ops::Texts>();
    std::erase_if(topics, outside);
    (*series)["topics"] = topics;
    if (outside(TextIn(*series, "topic")))
      series->update({{"topic", nullptr},
                      {"field", nullptr},
                      {"fields", ops::Json::array()},
                      {"points", ops::Json::array()}});
  }

  const AskingTenant& tenant_;
  const TenantRoute& route_;
  std::map<TimeMs, uint64_t> events_at_;
};

std::optional<std::string> FilterBelowPrefix(std::string_view prefix, std::string_view filter) {
  while (!prefix.empty() && filter != "#") {
    const std::string_view own = TakeField(&prefix, '/');
    const std::string_view level = TakeField(&filter, '/');
    if (filter.empty() || (level != own && level != "+")) return std::nullopt;
  }
  return filter.starts_with('$') ? std::nullopt : std::optional(std::string(filter));
}

}  // namespace

std::vector<std::string> AskingTenant::PartsOf(const std::vector<std::string>& filters) const {
  std::vector<std::string> parts;
  for (const std::string& filter : filters) {
    if (const auto below = FilterBelowPrefix(topic_prefix, filter))
      parts.push_back(topic_prefix + *below);
  }
  return parts;
}

void ShowToTenant(const AskingTenant& tenant, const TenantRoute& route, const ops::Type& type,
                  ops::Json* answer) {
  if (!TenantSieve(tenant, route).Sift(type, answer)) *answer = ops::Json::object();
}

}  // namespace skein::admin
