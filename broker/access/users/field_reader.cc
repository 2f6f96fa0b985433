#include "broker/access/users/field_reader.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace skein::users {

void FieldReader::Read(const char* field, std::string* value) {
  const Json* const given = Find(field);
  if (given == nullptr) return;
  if (!given->is_string() && !given->is_null()) return Refuse(field, "allowed: a text");
  *value = given->is_null() ? "" : given->get<std::string>();
}

void FieldReader::Read(const char* field, bool* value) {
  const Json* const given = Find(field);
  if (given == nullptr) return;
  if (!given->is_boolean()) return Refuse(field, "allowed: true or false");
  *value = given->get<bool>();
}

void FieldReader::Read(const char* field, uint32_t* value) {
  const Json* const given = Find(field);
  if (given == nullptr) return;
  if (!given->is_number_unsigned() || given->get<uint64_t>() > UINT32_MAX)
    return Refuse(field, absl::StrCat("allowed: a whole number from 0 to ", UINT32_MAX));
  *value = given->get<uint32_t>();
}

void FieldReader::Read(const char* field, std::vector<std::string>* value) {
  const Json* const given = Find(field);
  if (given == nullptr) return;
  value->clear();
  const auto is_text = [](const Json& item) { return item.is_string(); };
  if (given->is_object() || !std::all_of(given->begin(), given->end(), is_text))
    return Refuse(field, "allowed: a list of texts");
  for (const Json& item : *given)
    value->push_back(item.get<std::string>());
}

void FieldReader::ReadCondition(const char* field, std::vector<std::string>* value) {
  Read(field, value);
  if (Find(field) != nullptr && value->empty()) Refuse(field, "is empty; leave it out for any");
}

void FieldReader::ReadWord(const char* field, const std::vector<std::string>& allowed,
                           std::string* value) {
  Read(field, value);
  if (Find(field) != nullptr && std::ranges::count(allowed, *value) == 0)
    Refuse(field, "allowed: " + absl::StrJoin(allowed, ", "));
}

const Json* FieldReader::Find(const char* field) const {
  const auto found = json_.find(field);
  return found == json_.end() ? nullptr : &*found;
}

void FieldReader::Refuse(const char* field, const std::string& what) {
  status_.Update(absl::InvalidArgumentError(absl::StrCat(field, ": ", what)));
}

}  // namespace skein::users
