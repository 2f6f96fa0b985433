// Reads the fields of a JSON object that a person or a service has written.
//
// Purpose: checks each field's type. A field that the object lacks leaves its target unchanged.
// Thread: pure. Errors: the first mistake is kept in status(), as "field: cause".
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "broker/access/users/user_json.h"

namespace skein::users {

class FieldReader {
 public:
  explicit FieldReader(const Json& json) : json_(json) {}

  void Read(const char* field, std::string* value);
  void Read(const char* field, bool* value);
  void Read(const char* field, uint32_t* value);
  // One text stands for a list of one.
  void Read(const char* field, std::vector<std::string>* value);
  // Refuses an empty list: it would match everything, which its author hardly intends.
  void ReadCondition(const char* field, std::vector<std::string>* value);
  void ReadWord(const char* field, const std::vector<std::string>& allowed, std::string* value);

  // Returns null if the object lacks the field.
  const Json* Find(const char* field) const;

  void Refuse(const char* field, const std::string& what);
  void Update(const absl::Status& status) { status_.Update(status); }
  const absl::Status& status() const { return status_; }

 private:
  const Json& json_;
  absl::Status status_;
};

}  // namespace skein::users
