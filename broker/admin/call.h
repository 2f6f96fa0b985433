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

// A value, or a finished Response: an error from Fail(), or an answer that is no declared JSON.
template <class T>
class Result {
 public:
  // NOLINTBEGIN(google-explicit-constructor): handlers return each of these
  // status: 0 is the operation's status of success.
  Result(T value, int status = 0) : value_(std::move(value)), response_{status} {}
  Result(Response response) : response_(std::move(response)) {}
  Result(const absl::Status& error) : response_(Fail(error)) {}
  // NOLINTEND(google-explicit-constructor)

  bool has_value() const { return value_.has_value(); }
  T& operator*() { return *value_; }
  const T& operator*() const { return *value_; }
  T* operator->() { return &*value_; }
  const T* operator->() const { return &*value_; }
  // 200 stands for the operation's status of success.
  int status() const { return response_.status == 0 ? 200 : response_.status; }
  void AddHeader(std::string name, std::string value) {
    response_.headers.emplace_back(std::move(name), std::move(value));
  }

  Response ToResponse(int success = 200) const {
    Response response = response_;
    if (response.status == 0) response.status = success;
    if (value_) response.body = ops::Encode(*value_);
    return response;
  }

 private:
  std::optional<T> value_;
  Response response_;
};

}  // namespace skein::admin
