// The fields of a definition, for the OpenAPI document.
//
// Purpose: generated clients get a type for each field. The server reads a definition as free-form
// JSON, with the configuration's reader. Thread: values.
#pragma once

#include "broker/admin/operations/fields.h"

namespace skein::ops {

struct DefinitionFields {
  SKEIN_REQUEST(DefinitionFields,
                "The fields of an entry of that list in a configuration file. A connector names a "
                "target instead of an address, a file or a secret.");
  static constexpr FieldRules kText = {.schema = R"({"type": "string"})"};
  static constexpr FieldRules kNumber = {.schema = R"({"type": "integer"})"};
  static constexpr FieldRules kFlag = {.schema = R"({"type": "boolean"})"};
  static constexpr FieldRules kNumberOrText = {.schema = R"({"type": ["integer", "string"]})"};
  static constexpr FieldRules kTexts = {
      .schema = R"({"type": ["array", "string"], "items": {"type": "string"}})"};

  SKEIN_FIELD(Any, topics, "Of checks, connectors, formats, receipts, stamps.", kTexts);
  SKEIN_FIELD(Any, name, "Of checks, connectors, formats, queues, receipts, stamps, streams.",
              kText);
  SKEIN_FIELD(Any, type, "Of connectors, formats.", kText);
  SKEIN_FIELD(Any, target, "Of connectors.", kText);
  SKEIN_FIELD(Any, host, "Of connectors.", kText);
  SKEIN_FIELD(Any, from, "Of connectors, queues, streams.", kTexts);
  SKEIN_FIELD(Any, qos, "Of connectors.", kNumber);
  SKEIN_FIELD(Any, queue_qos0, "Of connectors, queues.", kFlag);
  SKEIN_FIELD(Any, window, "Of connectors, queues.", kNumber);
  SKEIN_FIELD(Any, max_refusals, "Of connectors.", kNumberOrText);
  SKEIN_FIELD(Any, client_id, "Of connectors.", kText);
  SKEIN_FIELD(Any, version, "Of connectors.", kNumberOrText);
  SKEIN_FIELD(Any, try_private, "Of connectors.", kFlag);
  SKEIN_FIELD(Any, clean_session, "Of connectors.", kFlag);
  SKEIN_FIELD(Any, outgoing_retain, "Of connectors.", kFlag);
  SKEIN_FIELD(Any, keep_alive, "Of connectors.", kNumberOrText);
  SKEIN_FIELD(Any, retained_from, "Of connectors.", kText);
  SKEIN_FIELD(Any, alpn, "Of connectors.", kText);
  SKEIN_FIELD(Any, max_rate, "Of connectors.", kNumberOrText);
  SKEIN_FIELD(Any, format, "Of connectors.", kText);
  SKEIN_FIELD(Any, batch, "Of connectors.", kNumber);
  SKEIN_FIELD(Any, concurrency, "Of connectors.", kNumber);
  SKEIN_FIELD(Any, timeout, "Of connectors.", kNumberOrText);
  SKEIN_FIELD(Any, group, "Of connectors.", kText);
  SKEIN_FIELD(Any, topic, "Of connectors.", kText);
  SKEIN_FIELD(Any, key, "Of connectors.", kText);
  SKEIN_FIELD(Any, payload, "Of connectors.", kText);
  SKEIN_FIELD(Any, retain, "Of connectors.", kFlag);
  SKEIN_FIELD(Any, sql, "Of connectors.", kText);
  SKEIN_FIELD(Any, table, "Of connectors.", kText);
  SKEIN_FIELD(Any, publisher, "Of connectors.", kFlag);
  SKEIN_FIELD(Any, select, "Of connectors.", kText);
  SKEIN_FIELD(Any, publish_to, "Of connectors.", kTexts);
  SKEIN_FIELD(Any, delay, "Of connectors.", kNumberOrText);
  SKEIN_FIELD(Any, with, "Of stamps.", kTexts);
  SKEIN_FIELD(Any, require, "Of checks.", kText);
  SKEIN_FIELD(Any, action, "Of checks.", kText);
  SKEIN_FIELD(Any, proto, "Of formats.", kText);
  SKEIN_FIELD(Any, imports, "Of formats.",
              {.schema = R"({"type": "object", "additionalProperties": {"type": "string"}})"});
  SKEIN_FIELD(Any, message, "Of formats.", kText);
  SKEIN_FIELD(Any, max_messages, "Of queues.", kNumberOrText);
  SKEIN_FIELD(Any, max_bytes, "Of queues, streams.", kNumberOrText);
  SKEIN_FIELD(Any, queue_drop, "Of queues.", kText);
  SKEIN_FIELD(Any, when_full, "Of connectors, queues.", kText);
  SKEIN_FIELD(Any, upgrade_qos0, "Of queues.", kFlag);
  SKEIN_FIELD(Any, max_deliveries, "Of queues.", kNumberOrText);
  SKEIN_FIELD(Any, ack_deadline, "Of queues.", kNumberOrText);
  SKEIN_FIELD(Any, order, "Of queues.", kText);
  SKEIN_FIELD(Any, max_age, "Of streams.", kNumberOrText);
  SKEIN_FIELD(Any, tenant, "Of streams.", kText);
};

}  // namespace skein::ops
