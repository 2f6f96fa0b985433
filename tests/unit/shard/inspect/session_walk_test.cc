// Pages of a listing: complete whatever changes between their slices, and cheap together.
#include <gtest/gtest.h>

#include <random>
#include <set>
#include <string>

#include "broker/shard/inspect/client_scan.h"

namespace skein::shard::inspect {
namespace {

class SessionWalkTest : public testing::Test {
 protected:
  static constexpr size_t kRows = 100;

  void Fill(size_t sessions) {
    while (lasting_.size() < sessions) {
      const std::string id = std::to_string(random_());
      if (lasting_.insert(id).second) table_.Create(id, 0);
    }
  }

  // changes: sessions that come, and of which most go again, between two slices.
  std::set<std::string> ListAll(size_t changes) {
    std::set<std::string> all;
    for (bool more = true; more;) {
      const std::string after = all.empty() ? "" : *all.rbegin();
      std::set<std::string> page;
      const auto visit = [&](const session::Session& session) {
        ++visits_;
        if (session.client_id() > after) page.insert(session.client_id());
        if (page.size() > kRows) more = true, page.erase(std::prev(page.end()));
        return size_t{0};
      };
      more = false;
      for (SessionWalk walk(after); !walk.Step(table_, 64, more, visit);)
        Churn(changes);
      all.merge(page);
    }
    std::erase_if(all, [](const std::string& id) { return id.ends_with('x'); });
    return all;
  }

  void Churn(size_t changes) {
    for (size_t i = random_() % (changes + 1); i > 0; --i) {
      const std::string id = std::to_string(random_() % 200) + "x";
      session::Session* const known = table_.Find(id);
      known == nullptr ? (void)table_.Create(id, 0) : table_.Erase(*known);
    }
  }

  std::mt19937 random_{1};  // NOLINT(cert-msc32-c,cert-msc51-cpp): the same steps in each run
  SessionTable table_{0};
  std::set<std::string> lasting_;
  size_t visits_ = 0;
};

TEST_F(SessionWalkTest, AllPagesCostAFewPasses) {
  Fill(20'000);
  EXPECT_EQ(ListAll(0), lasting_);
  EXPECT_LT(visits_, 7 * lasting_.size());  // not one for each of the 200 pages
}

TEST_F(SessionWalkTest, NoSessionIsLeftOutWhileOthersComeAndGo) {
  Fill(1'500);
  for (const size_t changes : {size_t{10}, size_t{2'500}})  // the second drops the order at times
    EXPECT_EQ(ListAll(changes), lasting_);
  Fill(1'600);
  EXPECT_EQ(ListAll(0), lasting_);
}

}  // namespace
}  // namespace skein::shard::inspect
