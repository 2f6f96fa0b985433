// Templates, and what else puts a client's text into another language: it stays data.
//
// Lines: a template (or a statement), a topic, a client id, and then the payload. A template that
// passes for `format: lines` has the same punctuation for this message as for a harmless one.
#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <regex>
#include <string>
#include <string_view>

#include "broker/base/check.h"
#include "broker/connectors/message_json.h"
#include "broker/connectors/statement.h"
#include "broker/connectors/template.h"
#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/utf8.h"

namespace skein::connectors {
namespace {

std::string_view TakeInputLine(std::string_view* text) {
  const std::string_view line = text->substr(0, text->find('\n'));
  text->remove_prefix(std::min(text->size(), line.size() + 1));
  return line;
}

// The separators that a parser of line protocol acts on; written apart from LinePlace.
std::string Punctuation(std::string_view line) {
  std::string found;
  int part = 0;  // series, fields, time
  bool in_value = false;
  bool in_string = false;
  char before = ' ';
  for (size_t i = 0; i < line.size(); before = line[i++]) {
    const char c = line[i];
    if (c == '\n') found += c;
    if (c == '\\' && i + 1 < line.size()) {
      found += line[++i] == '\n' ? "\n" : "";
      continue;
    }
    if (c == '"' && in_value) in_string = !in_string;
    if (in_string || (c != ',' && c != '=' && c != ' ')) continue;
    found += c;
    if (c == ' ' && before != ' ') ++part;
    in_value = part == 1 && c == '=';
  }
  return found;
}

void CheckLine(std::string_view text, std::string_view rendered) {
  // Of a template that is no line protocol nothing can be said.
  static const std::regex& well_formed =
      *new std::regex(R"(\w+(,\w+=\w+)* \w+=(\w+|"\w*")(,\w+=(\w+|"\w*"))*( \w+)?)");
  std::string harmless;
  for (size_t at; (at = text.find("${")) != text.npos; text.remove_prefix(text.find('}', at) + 1)) {
    if (text.substr(at, text.find('}', at) - at).find(":-") != text.npos) return;  // its own text
    harmless.append(text.substr(0, at)).append("0");
  }
  harmless.append(text);
  if (harmless.size() > 200 || !std::regex_match(harmless, well_formed)) return;
  SKEIN_CHECK(Punctuation(rendered) == Punctuation(harmless)) << rendered;
}

void CheckArray(const Delivery& delivery) {
  MessageArray array({.origin = true, .for_jsonb = true});
  const Payload payload = Payload::Read(delivery.message->payload());
  array.Add(delivery, payload);
  const nlohmann::json parsed = nlohmann::json::parse(std::move(array).Finish(), nullptr, false);
  SKEIN_CHECK(parsed.is_array() && parsed.size() == 1);
  SKEIN_CHECK(parsed[0]["topic"] == delivery.message->topic() && parsed[0]["id"] == IdOf(delivery));
  SKEIN_CHECK(parsed[0].value("client_id", "") == delivery.message->origin().client_id);
  const bool whole = parsed[0].contains("payload") && payload.text == payload.bytes;
  SKEIN_CHECK(whole != parsed[0].contains("payload_base64"));
}

void CheckStatement(std::string_view text, std::string_view error) {
  for (std::string Spec::*field : {&Spec::sql, &Spec::table}) {
    Spec spec;
    spec.*field = text;
    if (!Statement::Check(spec).ok()) continue;
    const Statement statement(spec);
    const size_t position = statement.text().size() - std::min(text.size(), error.size());
    const std::string why = statement.Judge({"22000", std::string(error), position}).why;
    SKEIN_CHECK(why.size() < 400 &&
                std::all_of(why.begin(), why.end(), [](char c) { return c >= ' ' && c <= '~'; }));
  }
}

void Fuzz(std::string_view input) {
  const std::string_view text = TakeInputLine(&input);
  const std::string_view topic = TakeInputLine(&input);
  const std::string_view client_id = TakeInputLine(&input);
  if (!mqtt::IsUtf8(topic) || !mqtt::IsUtf8(client_id)) return;
  std::string properties;
  mqtt::AppendUserProperty("k", client_id, &properties);
  const Delivery delivery{
      .message = mqtt::Message::Make(
          {.topic = topic, .properties = properties, .payload = input, .received_at = 1'500},
          mqtt::Origin{client_id, topic}),
      .sequence = 0 - topic.size(),
      .id_salt = input.size()};
  CheckArray(delivery);
  CheckStatement(text, input);
  const absl::StatusOr<Template> parsed = Template::Parse(text);
  if (!parsed.ok()) return;
  Values values(delivery);
  const absl::StatusOr<std::string> rendered = parsed->RenderLines(&values);
  if (!rendered.ok() || !parsed->CheckForLines().ok()) return;
  if (text.find("|lines}") != text.npos) {
    SKEIN_CHECK(text != "${payload|lines}" || HasTimestamps(*rendered)) << *rendered;
    return;
  }
  SKEIN_CHECK(rendered->find('\n') == rendered->npos);
  CheckLine(text, *rendered);
}

}  // namespace
}  // namespace skein::connectors

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size <= UINT16_MAX) skein::connectors::Fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}
