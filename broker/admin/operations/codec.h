// Declared values as JSON and as parameters of a URL, and back.
//
// Purpose: the one place that turns the fields of fields.h into text. Bytes that are no UTF-8 are
// replaced. Thread: pure. Errors: InvalidArgument, which names the field and what it allows.
#pragma once

#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "broker/admin/operations/fields.h"
#include "broker/base/status.h"

namespace skein::ops {

// These work on a value of that type.
Any Write(const Type& type, const void* value);
std::string WriteLine(const Type& type, const void* value);  // as LineOf(Write())
absl::Status Read(const Type& type, const Json& json, void* value);
absl::Status ReadText(const Type& type, std::string_view text, void* value);
using TextVisitor = absl::FunctionRef<void(Holds holds, std::string* text)>;
void VisitTexts(const Type& type, void* value, TextVisitor visit);

// These work on a field of `object`, as a parameter. A list has one text for each element.
absl::Status ReadParameter(const Field& field, const std::vector<std::string>& texts, void* object);
std::vector<std::string> ParameterTexts(const Field& field, const void* object);
// Returns true if a request need not send the field.
bool HasDefault(const Type& type, const Field& field, const void* object);

// One line, with its line feed.
std::string LineOf(const Any& value);

template <class T>
Any ToAny(const T& value) {
  return Write(TypeOf<T>(), &value);
}

template <class T>
std::string Encode(const T& value) {
  return WriteLine(TypeOf<T>(), &value);
}

template <class T>
absl::StatusOr<T> FromJson(const Json& json) {
  T value;
  RETURN_IF_ERROR(Read(TypeOf<T>(), json, &value));
  return value;
}

// For the answer of a node. The body of a request has limits: see ReadBody().
template <class T>
absl::StatusOr<T> Decode(std::string_view text) {
  T value;
  RETURN_IF_ERROR(ReadText(TypeOf<T>(), text, &value));
  return value;
}

}  // namespace skein::ops
