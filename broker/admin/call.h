// What the handler of an operation is given, and what it returns.
//
// Purpose: a handler sees declared values, and neither JSON nor who has asked. Thread: values.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "broker/admin/answers.h"
#include "broker/admin/operations/common.h"

namespace skein::admin {

template <class Op>
struct Call {
  const Request& request;  // for the caller's name, tenant and If-Match
  typename Op::Parameters parameters = {};
  typename Op::Body body = {};
};

// For a status whose declaration has its own type of answer.
template <class T>
Response Respond(int status, const T& answer) {
  return {status, ops::Encode(answer)};
}

// The part of a Result that does not depend on its type.
class ResultHead {
 public:
  // 200 stands for the operation's status of success.
  int status() const { return response_.status == 0 ? 200 : response_.status; }
  void AddHeader(std::string name, std::string value) {
    response_.headers.emplace_back(std::move(name), std::move(value));
  }

 protected:
  explicit ResultHead(int status) : response_{status} {}
  explicit ResultHead(Response&& response) : response_(std::move(response)) {}
  explicit ResultHead(const absl::Status& error) : response_(Fail(error)) {}

  // value: null if there is none.
  Response ResponseWith(const ops::Type& type, const void* value, int success) const {
    Response response = response_;
    if (response.status == 0) response.status = success;
    if (value != nullptr) response.body = ops::WriteLine(type, value);
    return response;
  }

 private:
  Response response_;
};

// A value, or a finished Response: an error from Fail(), or an answer that is no declared JSON.
template <class T>
class Result : public ResultHead {
 public:
  // NOLINTBEGIN(google-explicit-constructor): handlers return each of these
  // status: 0 is the operation's status of success.
  Result(T value, int status = 0) : ResultHead(status), value_(std::move(value)) {}
  Result(Response response) : ResultHead(std::move(response)) {}
  Result(const absl::Status& error) : ResultHead(error) {}
  // NOLINTEND(google-explicit-constructor)

  bool has_value() const { return value_.has_value(); }
  T& operator*() { return *value_; }
  const T& operator*() const { return *value_; }
  T* operator->() { return &*value_; }
  const T* operator->() const { return &*value_; }

  Response ToResponse(int success = 200) const {
    return ResponseWith(ops::TypeOf<T>(), value_ ? &*value_ : nullptr, success);
  }

 private:
  std::optional<T> value_;
};

}  // namespace skein::admin
