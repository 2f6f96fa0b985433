#include "broker/connectors/rule.h"

#include <algorithm>
#include <charconv>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/base/status.h"
#include "broker/base/typed_text.h"
#include "broker/connectors/bridge_routes.h"
#include "broker/connectors/local_sessions.h"
#include "broker/connectors/statement.h"
#include "broker/connectors/template.h"
#include "broker/mqtt/due.h"
#include "broker/mqtt/utf8.h"
#include "broker/mqtt/wire.h"
#include "broker/routing/topic.h"
#include "broker/session/connector_ids.h"

namespace skein::connectors {
namespace {

using session::IsMarkOfRule;

uint64_t FactorOf(std::string_view text) {
  uint32_t factor = 1;
  std::from_chars(text.begin(), text.end(), factor);
  return std::max(factor, 1U);
}

void AppendUnlessEmpty(mqtt::PropertyId id, std::string_view value, std::string* block) {
  if (value.empty()) return;
  block->push_back(static_cast<char>(id));
  mqtt::wire::AddBinary(block, value);
}

absl::Status CheckDueColumns(const rules::Row& row, TimeMs now) {
  if (const char* const cause = row.due ? mqtt::ParseDue(*row.due, now).error.rule : nullptr)
    return absl::InvalidArgumentError(cause);
  if (row.due_id &&
      (row.due_id->empty() || row.due_id->size() > UINT16_MAX || !mqtt::IsUtf8(*row.due_id)))
    return absl::InvalidArgumentError("the due_id is empty, too long or not UTF-8");
  return absl::OkStatus();
}

}  // namespace

Rule::Rule(const Spec& spec, bool names_missing)
    : spec_(spec),
      names_missing_(names_missing),
      mark_(QueueIdOf(spec.name)),
      query_(rules::Query::Kind::kSelect, spec.select) {}

absl::Status Rule::Check() const {
  for (const std::string& filter : spec_.publish_to) {
    if (!IsFilter(filter) || !auth::ClientMayPublishTo(filter))
      return absl::InvalidArgumentError(
          absl::StrCat("publish_to: got '", filter,
                       "'; allowed: a topic filter, none for the broker's own topics"));
  }
  if (query_.HasColumn("due") && !republishes())
    return absl::InvalidArgumentError("select: only a rule (type: republish) has the column due");
  if (query_.HasColumn("due_id") && !query_.HasColumn("due"))
    return absl::InvalidArgumentError("select: the column due_id needs the column due");
  if (query_.status().ok()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("select: ", query_.status().message()));
}

// Marks count only if the last one names the publisher, so a device cannot skip a rule with them.
Rule::Trail Rule::TrailOf(const mqtt::Message& message) const {
  Trail trail;
  std::string_view last;
  std::string_view block = message.properties();
  for (std::string_view name, value; mqtt::NextUserProperty(&block, &name, &value);) {
    if (name == BridgeRoutes::kVia) last = value;
    if (name == kSpreadProperty) {
      trail.spread = FactorOf(TakeField(&value, '/'));
      trail.cycle_spread = FactorOf(value);
    }
    if (!IsMarkOfRule(name, value)) continue;
    ++trail.rules;
    trail.has_this_rule |= value == mark_;
  }
  const bool from_rule = session::IsConnectorId(last) && last == message.origin().client_id;
  return trail.rules > 0 && (from_rule || !message.has_origin()) ? trail : Trail();
}

absl::Status Rule::Spread(size_t rows, Trail* trail) const {
  if (rows == 0) return absl::OkStatus();
  if (trail->cycle_spread > kMaxCycleSpread)
    return absl::ResourceExhaustedError(
        "rules that read each other's results have multiplied it; narrow their `from`");
  if (trail->spread * rows > kMaxSpread)
    return absl::ResourceExhaustedError(absl::StrCat("rules would make more than ", kMaxSpread,
                                                     " results of one message; use fewer rows"));
  const Readers readers = spec_.readers.now->load();
  trail->spread *= rows * readers.all;
  trail->cycle_spread *= std::max<uint64_t>(readers.in_cycle, 1);
  return absl::OkStatus();
}

absl::StatusOr<Batch> Rule::Apply(const Delivery& delivery, rules::FieldNotes* notes,
                                  const rules::Format* format) {
  const mqtt::Message& message = *delivery.message;
  Trail trail = republishes() ? TrailOf(message) : Trail();
  // A receipt has no origin. The broker has given it the marks of the result that it is about.
  if (trail.has_this_rule && (message.has_origin() || auth::IsEventTopic(message.topic())))
    return Batch();
  // Without an origin the marks may be forged, so the message is kept.
  if (trail.has_this_rule || trail.rules >= BridgeRoutes::kMaxHops)
    return absl::InvalidArgumentError("it has passed this rule before, or 16 others");
  const absl::StatusOr<std::vector<rules::Row>> rows =
      query_.Run({message.ToInit(), message.origin(), IdOf(delivery), names_missing_, format});
  if (notes != nullptr) *notes = query_.notes();
  RETURN_IF_ERROR(rows.status());
  RETURN_IF_ERROR(Spread(rows->size(), &trail));
  Batch made;
  size_t bytes = 0;
  for (const rules::Row& row : *rows) {
    mqtt::Message::Init init = message.ToInit();
    if (row.topic) init.topic = *row.topic;
    if (row.payload) init.payload = *row.payload;
    init.retain = row.retain.value_or(init.retain);
    init.qos = row.qos.value_or(init.qos);
    RETURN_IF_ERROR(CheckRow(row, init.topic));
    RETURN_IF_ERROR(CheckDueColumns(row, message.received_at()));
    Delivery& numbered = made.emplace_back(delivery);
    numbered.row = static_cast<uint32_t>(made.size());
    const std::string properties = PropertiesFor(row, numbered, trail);
    init.properties = properties;
    numbered.message = mqtt::Message::Make(init, message.origin());
    bytes += numbered.message->cost();
    if (bytes > message.cost() + kMaxAddedBytes)
      return absl::ResourceExhaustedError("the rows add more than 8 MiB to the message");
  }
  return made;
}

absl::Status Rule::CheckRow(const rules::Row& row, std::string_view topic) const {
  if (const char* const objection = ObjectionToTopic(topic))
    return absl::InvalidArgumentError(objection);
  if (row.content_type &&
      (row.content_type->size() > UINT16_MAX || !mqtt::IsUtf8(*row.content_type)))
    return absl::InvalidArgumentError("the content type is too long or not UTF-8");
  const auto matches = [topic](const std::string& filter) {
    return routing::TopicMatchesFilter(topic, filter);
  };
  if (!republishes() || absl::c_any_of(spec_.publish_to, matches)) return absl::OkStatus();
  return absl::InvalidArgumentError("the topic is outside publish_to: " + PrintableError(topic));
}

std::string Rule::PropertiesFor(const rules::Row& row, const Delivery& numbered,
                                Trail trail) const {
  using mqtt::PropertyId;
  const mqtt::Properties old = mqtt::PropertiesOf(*numbered.message);
  std::string block;
  // These two describe the old payload.
  if (!row.payload && old.payload_format_indicator == 1)
    block.append({static_cast<char>(PropertyId::kPayloadFormatIndicator), 1});
  std::string_view content_type = row.payload ? "" : old.content_type;
  if (row.content_type) content_type = *row.content_type;
  AppendUnlessEmpty(PropertyId::kContentType, content_type, &block);
  AppendUnlessEmpty(PropertyId::kResponseTopic, old.response_topic, &block);
  AppendUnlessEmpty(PropertyId::kCorrelationData, old.correlation_data, &block);
  mqtt::ForEachUserProperty(old, [&](std::string_view name, std::string_view value) {
    const bool replaced = name == kIdProperty || name == kSpreadProperty ||
                          mqtt::IsDueProperty(name) ||
                          (trail.rules == 0 && IsMarkOfRule(name, value));
    if (!republishes() || !replaced) mqtt::AppendUserProperty(name, value, &block);
  });
  if (!republishes()) return block;
  const std::string id = IdOf(numbered);
  mqtt::AppendUserProperty(kIdProperty, id, &block);
  if (row.due) {
    mqtt::AppendUserProperty(mqtt::kDueProperty, *row.due, &block);
    // All results have the Correlation Data of their message, and must not replace each other.
    mqtt::AppendUserProperty(mqtt::kDueIdProperty, row.due_id.value_or(id), &block);
  }
  if (trail.spread > 1)
    mqtt::AppendUserProperty(kSpreadProperty, absl::StrCat(trail.spread, "/", trail.cycle_spread),
                             &block);
  mqtt::AppendUserProperty(BridgeRoutes::kVia, mark_, &block);
  return block;
}

}  // namespace skein::connectors
