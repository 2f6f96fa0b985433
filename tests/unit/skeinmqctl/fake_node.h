// Runs a command line of skeinmqctl against a node that the test plays, without a process.
//
// Purpose: requests and answers pass the real router and codec. An operation that the test has not
// declared is answered with 404. Thread: confined to the test.
#pragma once

#include <gmock/gmock.h>

#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/admin/api.h"
#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {

template <class Op>
struct Asked {
  typename Op::Parameters parameters;
  typename Op::Body body;
  std::string if_match;
};

struct CommandResult {
  int code = 0;
  std::string out;
  std::string err;
};

class FakeNode {
 public:
  // The node gives these answers in turn, and then repeats the last. Returns what it was asked.
  template <class Op>
  const std::vector<Asked<Op>>& Answer(std::deque<admin::Result<typename Op::Answer>> answers) {
    const auto script = std::make_shared<Script<Op>>(Script<Op>{std::move(answers)});
    scripts_.push_back(script);
    router_.Add<Op>(script.get(), &Script<Op>::Next);
    return script->asked;
  }

  // Without the program's name.
  CommandResult Run(const std::vector<std::string>& arguments);
  // "METHOD TARGET" of each request so far, and then its body, if it has one.
  const std::vector<std::string>& requests() const { return requests_; }

 private:
  template <class Op>
  struct Script {
    std::deque<admin::Result<typename Op::Answer>> answers;
    std::vector<Asked<Op>> asked = {};

    admin::Result<typename Op::Answer> Next(const admin::Call<Op>& call) {
      asked.push_back({call.parameters, call.body, call.request.if_match});
      if (asked.size() > 1 && answers.size() > 1) answers.pop_front();
      return answers.front();
    }
  };

  HttpAnswer Serve(const net::HttpCall& call);

  admin::ApiOptions options_;
  admin::Router router_{&options_};
  std::vector<std::shared_ptr<void>> scripts_;
  std::vector<std::string> requests_;
};

}  // namespace skein::ctl
