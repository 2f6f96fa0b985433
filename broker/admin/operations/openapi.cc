#include "broker/admin/operations/openapi.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "broker/admin/operations/common.h"
#include "broker/base/absl_view.h"
#include "broker/base/check.h"
#include "broker/base/json_text.h"

namespace skein::ops {
namespace {

constexpr char kDocumentHead[] = R"json({
  "openapi": "3.1.0",
  "info": {"title": "SkeinMQ admin API", "version": "1", "description": "",
           "license": {"name": "Apache-2.0", "identifier": "Apache-2.0"}},
  "servers": [{"url": "http://127.0.0.1:9883"}],
  "security": [{"token": []}, {"certificate": []}],
  "tags": [],
  "paths": {},
  "components": {"securitySchemes": {"token": {"type": "http", "scheme": "bearer"},
                                     "certificate": {"type": "mutualTLS"}}}
})json";

constexpr char kDocumentDescription[] =
    "What operators can ask a SkeinMQ node. An answer covers the whole cluster, whichever node is "
    "asked, unless it says otherwise. x-role is the role that a request needs: open, read, operate "
    "or admin; each may what the one before it may. HEAD is possible wherever GET is.";

std::string_view UsualMeaningOf(int status) {
  static const std::map<int, std::string_view> meanings = {
      {400, "The request is wrong, and why."},
      {401, "A token or a certificate is needed."},
      {403, "The role is too small, or the request comes from another web site."},
      {404, "There is no such thing."},
      {409, "Not as things stand."},
      {412, "If-Match names another revision."},
      {503, "Not now."}};
  return status < 300 ? "Done." : meanings.at(status);
}

// Writes schemas, and collects the structs that they refer to.
class SchemaWriter {
 public:
  Json SchemaOf(const Type& type, const FieldRules& rules = {});
  // The description is the caller's to add.
  Json SchemaOf(const Type& object, const Field& field);
  Json TakeComponents() { return std::move(components_); }

 private:
  Json NullableSchemaOf(const Type& type, const FieldRules& rules);
  Json ReferenceTo(const Type& object);

  std::map<std::string_view, const Type*> named_;
  Json components_ = Json::object();
};

Json SchemaWriter::SchemaOf(const Type& type, const FieldRules& rules) {
  if (!rules.schema.empty()) return Json::parse(rules.schema);
  if (rules.documented_as != nullptr) return SchemaOf(rules.documented_as());
  switch (type.kind) {
    case Type::Kind::kBool:
      return {{"type", "boolean"}};
    case Type::Kind::kSigned:
    case Type::Kind::kUnsigned: {
      Json schema = {{"type", "integer"}};
      if (rules.least || type.kind == Type::Kind::kUnsigned)
        schema["minimum"] = rules.least.value_or(0);
      if (rules.most) schema["maximum"] = *rules.most;
      return schema;
    }
    case Type::Kind::kNumber:
      return {{"type", "number"}};
    case Type::Kind::kText:
      if (rules.one_of.empty()) return {{"type", "string"}};
      return {{"enum", std::vector(rules.one_of.begin(), rules.one_of.end())}};
    case Type::Kind::kEnum:
      return {{"enum", std::vector(type.names.begin(), type.names.end())}};
    case Type::Kind::kTime:
      return {{"type", "string"}, {"format", "date-time"}};
    case Type::Kind::kAny:
      return {{"type", {"object", "array", "string", "number", "boolean", "null"}}};
    case Type::Kind::kOptional:
      return SchemaOf(type.element(), rules);
    case Type::Kind::kNullable:
      return NullableSchemaOf(type, rules);
    case Type::Kind::kList: {
      const Json list = {{"type", "array"}, {"items", SchemaOf(type.element(), rules)}};
      return rules.one_or_list ? Json{{"anyOf", {list["items"], list}}} : list;
    }
    case Type::Kind::kMap:
      if (type.element().kind == Type::Kind::kAny)
        return {{"type", "object"}, {"properties", Json::object()}};
      return {{"type", "object"}, {"additionalProperties", SchemaOf(type.element(), rules)}};
    case Type::Kind::kObject:
      break;
  }
  return ReferenceTo(type);
}

Json SchemaWriter::NullableSchemaOf(const Type& type, const FieldRules& rules) {
  Json schema = SchemaOf(type.element(), rules);
  if (schema.contains("enum")) {
    schema["enum"].push_back(nullptr);
  } else if (schema.contains("type")) {
    schema["type"] = Json::array({schema["type"], "null"});
  } else {
    schema = {{"anyOf", {schema, {{"type", "null"}}}}};
  }
  return schema;
}

Json SchemaWriter::SchemaOf(const Type& object, const Field& field) {
  Json schema = SchemaOf(field.type(), field.rules);
  if (object.usage == Usage::kAnswer) return schema;
  const Any usual = Write(field.type(), static_cast<const char*>(object.defaults) + field.offset);
  const Json& value = usual.json();
  if (value.is_primitive() && value != nullptr && value != Json("") && value != 0 && value != false)
    schema["default"] = value;
  return schema;
}

Json SchemaWriter::ReferenceTo(const Type& object) {
  const std::string name(object.name);
  const auto [known, added] = named_.emplace(object.name, &object);
  SKEIN_CHECK(known->second == &object) << "two structs of the admin API are named " << name;
  if (added) {
    Json schema = {{"type", "object"}};
    if (!object.description.empty()) schema["description"] = object.description;
    schema["properties"] = Json::object();
    for (const Field& field : object.fields) {
      Json property = SchemaOf(object, field);
      if (!field.description.empty()) property["description"] = field.description;
      schema["properties"][std::string(field.name)] = std::move(property);
      if (object.usage == Usage::kAnswer ? field.type().kind != Type::Kind::kOptional
                                         : field.rules.required)
        schema["required"].push_back(field.name);
    }
    if (object.usage != Usage::kRequest) schema["additionalProperties"] = false;
    components_[name] = std::move(schema);
  }
  return {{"$ref", "#/components/schemas/" + name}};
}

Json ContentOf(const Type& type, SchemaWriter* schemas) {
  return {{"application/json", {{"schema", schemas->SchemaOf(type)}}}};
}

Json ParametersOf(const Signature& operation, SchemaWriter* schemas) {
  const Endpoint& endpoint = operation.endpoint;
  Json all = Json::array();
  ptrdiff_t placeholders = std::ranges::count(endpoint.path, '{');
  for (const Field& field : operation.parameters.fields) {
    const bool in_path = endpoint.HasInPath(field);
    placeholders -= in_path ? 1 : 0;
    Json& each = all.emplace_back(Json{{"name", field.name}, {"in", in_path ? "path" : "query"}});
    if (in_path || field.rules.required) each["required"] = true;
    if (!field.description.empty()) each["description"] = field.description;
    each["schema"] = schemas->SchemaOf(operation.parameters, field);
  }
  SKEIN_CHECK(placeholders == 0) << endpoint.path << " has a name that is no parameter";
  if (endpoint.takes_if_match) {
    all.push_back({{"name", "If-Match"},
                   {"in", "header"},
                   {"description", "The ETag of a GET: the change is made only to that revision."},
                   {"schema", {{"type", "string"}}}});
  }
  return all;
}

Json ResponsesOf(const Signature& operation, SchemaWriter* schemas) {
  const Endpoint& endpoint = operation.endpoint;
  std::map<int, HttpStatus> statuses;
  for (const HttpStatus& status : endpoint.statuses)
    statuses[status.code] = status;
  statuses.try_emplace(endpoint.success());
  for (const int code : {400, 401, 403, 503}) {
    if (endpoint.role != Role::kOpen) statuses.try_emplace(code);
  }
  Json all;
  for (const auto& [code, status] : statuses) {
    Json& each = all[std::to_string(code)];
    each["description"] = status.meaning.empty() ? UsualMeaningOf(code) : status.meaning;
    if (code < 300 && !endpoint.content_type.empty()) {
      each["content"][std::string(endpoint.content_type)]["schema"]["type"] = "string";
    } else if (status.answer != nullptr) {
      each["content"] = ContentOf(status.answer(), schemas);
    } else {
      each["content"] = ContentOf(code < 300 ? operation.answer : TypeOf<Error>(), schemas);
    }
  }
  return all;
}

Json EntryOf(const Signature& operation, SchemaWriter* schemas) {
  const Endpoint& endpoint = operation.endpoint;
  std::string id(endpoint.name);
  id[0] = absl::ascii_tolower(static_cast<unsigned char>(id[0]));
  Json entry = {{"summary", endpoint.summary},
                {"operationId", id},
                {"tags", Json::array({endpoint.tag})},
                {"x-role", NameOf(endpoint.role)}};
  if (endpoint.for_users) entry["x-users-token"] = true;
  if (!endpoint.description.empty()) entry["description"] = endpoint.description;
  if (Json parameters = ParametersOf(operation, schemas); !parameters.empty())
    entry["parameters"] = std::move(parameters);
  if (&operation.body != &TypeOf<None>())
    entry["requestBody"] = {{"required", true}, {"content", ContentOf(operation.body, schemas)}};
  entry["responses"] = ResponsesOf(operation, schemas);
  if (endpoint.role == Role::kOpen) entry["security"] = Json::array();
  return entry;
}

}  // namespace

std::string OpenApiDocument(const std::vector<Signature>& operations) {
  Json document = Json::parse(kDocumentHead);
  document["info"]["description"] = kDocumentDescription;
  SchemaWriter schemas;
  std::set<std::string_view> tags;
  for (const Signature& operation : operations) {
    const Endpoint& endpoint = operation.endpoint;
    if (endpoint.between_nodes) continue;
    if (tags.insert(endpoint.tag).second) document["tags"].push_back({{"name", endpoint.tag}});
    document["paths"][std::string(endpoint.path)][absl::AsciiStrToLower(AsAbsl(endpoint.method))] =
        EntryOf(operation, &schemas);
  }
  document["components"]["schemas"] = schemas.TakeComponents();
  return JsonText(document, /*indent=*/2) + "\n";
}

}  // namespace skein::ops
