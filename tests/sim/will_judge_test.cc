// Each excuse of a will covers its documented exception, and not the faults beside it.
#include "tests/sim/will_judge.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/scripted_faults.h"

namespace skein::sim {
namespace {

constexpr size_t kEdge = 0;
constexpr size_t kOwner = 1;  // of the client id, and the number of its partition
constexpr size_t kThird = 2;  // it has the subscriber's session

// A transient client with a will is connected from 10 s to 20 s, and is back at once.
struct Story {
  ScriptedFaults faults;
  WillJudge::Rules rules = {.links_are_slow = true, .hold_ms = 2'000};
  ConnectionBook first = {.edge = kEdge,
                          .partition = kOwner,
                          .will = "w",
                          .asked_at = 10'000,
                          .accepted_at = 10'100,
                          .closed_at = 20'000,
                          .watched = true};
  std::vector<ConnectionBook> later = {
      {.edge = kEdge, .partition = kOwner, .asked_at = 20'100, .accepted_at = 20'200}};
  bool hinted = false;  // of the subscriber
};

struct Case {
  const char* name;
  const char* verdict;  // the name of the excuse, or kFault
  std::function<void(Story&)> tell;
};
constexpr const char* kFault = "a fault";
constexpr uint64_t kSubscribed = 100;  // the event of the subscriber's SUBACK

std::string VerdictOn(const Case& each, bool late) {
  Story story;
  each.tell(story);
  WillJudge judge;
  judge.Open(0, story.first);
  for (const ConnectionBook& connection : story.later)
    judge.Open(0, connection);
  if (late)
    judge.Received("w", {"subscriber", kThird, 40'000, {{0, 2}}, story.hinted, kSubscribed});
  const std::vector<std::string> broken = judge.Judge(story.rules, story.faults.log());
  EXPECT_EQ(judge.counts().judged, 1u);
  if (!broken.empty()) return kFault;
  return judge.counts().excused.empty() ? "unnoticed"
                                        : NameOf(judge.counts().excused.begin()->first);
}

void ExpectOfLostWill(const std::vector<Case>& cases) {
  for (const Case& each : cases)
    EXPECT_EQ(VerdictOn(each, /*late=*/false), each.verdict) << each.name;
}

void ExpectOfLateWill(const std::vector<Case>& cases) {
  for (const Case& each : cases)
    EXPECT_EQ(VerdictOn(each, /*late=*/true), each.verdict) << each.name;
}

void CutOwnerDuringReconnect(Story& s) {
  s.faults.Cut(kEdge, kOwner, {19'900, 20'500});
}

TEST(WillJudgeTest, AWillIsOvertakenOnlyIfTheNextConnectionCannotWaitForIt) {
  const std::vector<Case> cases = {
      {"nothing fails", kFault, [](Story& /*s*/) {}},
      {"the edge is cut from the owner", "overtaken", CutOwnerDuringReconnect},
      {"the cut comes before the reconnect", kFault,
       [](Story& s) {
         s.faults.Cut(kEdge, kOwner, {15'000, 20'050});
       }},
      {"the cut comes after it", kFault,
       [](Story& s) {
         s.faults.Cut(kEdge, kOwner, {20'300, 21'000});
       }},
      {"CONNACK takes a second", "overtaken", [](Story& s) { s.later[0].accepted_at = 21'100; }},
      {"CONNACK takes less", kFault, [](Story& s) { s.later[0].accepted_at = 21'000; }},
      {"it takes a second without a cause", kFault,
       [](Story& s) {
         s.later[0].accepted_at = 21'100;
         s.rules.links_are_slow = false;
       }},
      {"the client is durable", kFault,
       [](Story& s) {
         CutOwnerDuringReconnect(s);
         s.first.durable = s.later[0].durable = true;
       }},
      {"only the old edge is cut off", "overtaken",
       [](Story& s) {
         CutOwnerDuringReconnect(s);
         s.later[0].edge = kThird;
       }},
      {"an earlier connection has waited for the will", kFault,
       [](Story& s) { s.later.push_back({.asked_at = 20'300, .accepted_at = 25'000}); }},
      {"the will was due long before", kFault,
       [](Story& s) { s.later = {{.asked_at = 30'000, .accepted_at = 35'000}}; }}};
  ExpectOfLostWill(cases);
  ExpectOfLateWill(cases);
}

TEST(WillJudgeTest, ALostWillHasNoExcuseInAnotherLinkOrWithoutANextConnection) {
  ExpectOfLostWill({{"another link is cut", kFault,
                     [](Story& s) {
                       s.faults.Cut(kEdge, kThird, {19'900, 20'500});
                     }},
                    {"the client stays away", kFault, [](Story& s) {
                       CutOwnerDuringReconnect(s);
                       s.later.clear();
                     }}});
}

TEST(WillJudgeTest, OnFastLinksAnOvertakenWillIsDroppedAndNeverLate) {
  const auto fast = [](Story& s) {
    CutOwnerDuringReconnect(s);
    s.rules.links_are_slow = false;
  };
  ExpectOfLostWill({{"dropped", "overtaken", fast}});
  ExpectOfLateWill({{"late", kFault, fast}});
}

TEST(WillJudgeTest, AnAbandonedConnectOvertakesAWillUnlessAllIsPlanned) {
  const auto abandon = [](Story& s) {
    s.later.insert(s.later.begin(), {.asked_at = 20'000, .closed_at = 20'100, .abandoned = true});
  };
  const auto planned = [&](Story& s) {
    abandon(s);
    s.rules.all_is_planned = true;
  };
  ExpectOfLostWill({{"with faults", "overtaken", abandon}, {"without", kFault, planned}});
}

TEST(WillJudgeTest, AWillIsHeldOnlyIfTheBrokerHadACauseToSendItsClientAway) {
  const auto holding = [](const std::function<void(Story&)>& tell) {
    return [tell](Story& s) {
      s.rules.holds_wills = s.first.sent_away = s.first.durable = true;
      tell(s);
    };
  };
  const auto drain = [](Story& s) { s.faults.Drain(kEdge, 19'000); };
  const auto gap = [](Story& s) { s.faults.Cut(kEdge, kThird, {19'000, 19'900}); };
  const auto restart = [](Story& s, size_t node) {
    s.faults.Kill(node, 8'000);
    s.faults.Start(node, 9'000);
  };
  ExpectOfLostWill(
      {{"its node drains", "held", holding(drain)},
       {"no will is held", kFault, drain},
       {"its session is transient", kFault, holding([&](Story& s) {
          drain(s);
          s.first.durable = false;
        })},
       {"no cause", kFault, holding([](Story& /*s*/) {})},
       {"another node drains", kFault, holding([](Story& s) { s.faults.Drain(kThird, 19'000); })},
       {"the drain comes later", kFault, holding([](Story& s) { s.faults.Drain(kEdge, 20'300); })},
       {"the client stays away", kFault, holding([&](Story& s) {
          drain(s);
          s.later.clear();
        })},
       {"the coordinator is out of reach", "held", holding([](Story& s) {
          s.faults.Change(19'000, [](auto* state) { state->nodes[kOwner].reaches_store = false; });
        })},
       {"a disk is slow", kFault, holding([](Story& s) {
          s.faults.Change(19'000, [](auto* state) { state->impaired = true; });
        })},
       {"it has missed messages", "held", holding(gap)},
       {"its session's node was cut off", "held", holding([](Story& s) {
          s.faults.Cut(kOwner, kThird, {15'000, 19'900});
        })},
       {"its session's node has not caught up", "held", holding([&](Story& s) {
          s.faults.resumes = false;
          restart(s, kOwner);
        })},
       {"that node has caught up", kFault, holding([&](Story& s) { restart(s, kOwner); })},
       {"another node has not caught up", kFault, holding([&](Story& s) {
          s.faults.resumes = false;
          restart(s, kThird);
        })},
       {"it was not sent away for that", kFault, holding([&](Story& s) {
          gap(s);
          s.first.sent_away = false;
        })}});
}

TEST(WillJudgeTest, OnlyItsOwnNodesFailureLosesAWillThatIsNotStored) {
  const auto crash = [](size_t node, TimeMs at) {
    return [=](Story& s) {
      s.later.clear();
      s.first.closed_at = std::min(s.first.closed_at, at);
      s.faults.Kill(node, at);
    };
  };
  ExpectOfLostWill({{"just after CONNECT", "not stored", crash(kEdge, 10'200)},
                    {"long after CONNECT", kFault, crash(kEdge, 15'000)},
                    {"another node fails", kFault, crash(kThird, 10'200)},
                    {"the owner is down", "not stored",
                     [&](Story& s) {
                       s.faults.Kill(kOwner, 9'000);
                       crash(kEdge, 15'000)(s);
                     }},
                    {"the will was due long before", kFault,
                     [&](Story& s) {
                       s.faults.Kill(kOwner, 29'000);
                       crash(kEdge, 30'000)(s);
                     }},
                    {"the client is durable", kFault, [&](Story& s) {
                       s.first.durable = true;
                       crash(kEdge, 10'200)(s);
                     }}});
}

TEST(WillJudgeTest, AnEdgeSendsAWillOnlyAfterItHasWaitedInVain) {
  const auto cut = [](Period period) {
    return [=](Story& s) { s.faults.Cut(kEdge, kOwner, period); };
  };
  ExpectOfLateWill({{"the cut outlasts the wait", "sent by the edge", cut({20'300, 23'000})},
                    {"the link is back in time", kFault, cut({20'300, 21'900})},
                    {"the cut comes much later", kFault, cut({25'000, 30'000})}});
  ExpectOfLostWill({{"that loses none", kFault, cut({20'300, 23'000})}});
}

// The subscriber's session is on the edge here, so the cut does not concern it.
TEST(WillJudgeTest, ANewOwnerSendsAWillLateOnlyIfItWasCutFromTheOldOne) {
  const auto story = [](Period cut, size_t heir) {
    return [=](Story& s) {
      s.faults.Give(kThird, kEdge, 1'000);
      s.faults.Cut(kOwner, kThird, cut);
      s.faults.Give(kOwner, heir, 24'000);
    };
  };
  const Period reconnect = {19'000, 24'000};
  ExpectOfLateWill({{"it was cut off", "sent by a new owner", story(reconnect, kThird)},
                    {"the owner stays", kFault, story(reconnect, kOwner)},
                    {"the new owner had its link", kFault, story(reconnect, kEdge)},
                    {"the link was back before", kFault, story({15'000, 19'900}, kThird)},
                    {"the client is durable", kFault, [&](Story& s) {
                       story(reconnect, kThird)(s);
                       s.first.durable = true;
                     }}});
  ExpectOfLostWill({{"that loses none", kFault, story(reconnect, kThird)}});
}

TEST(WillJudgeTest, AFailoverRepeatsAWillOnlyToASubscriberThatHasComeSince) {
  const auto story = [](size_t failed, bool watched) {
    return [=](Story& s) {
      s.first.closed_event = watched ? kSubscribed + 1 : kSubscribed - 1;
      s.faults.Kill(failed, 30'000);
    };
  };
  ExpectOfLateWill({{"its owner fails", "new subscriber", story(kOwner, /*watched=*/false)},
                    {"the subscriber is older", kFault, story(kOwner, /*watched=*/true)},
                    {"another node fails", kFault, story(kEdge, /*watched=*/false)}});
}

TEST(WillJudgeTest, AWillWaitsBehindAnOutboxOnlyJustAfterAFault) {
  const auto story = [](Period cut, bool hinted) {
    return [=](Story& s) {
      s.hinted = hinted;
      s.faults.Change(cut.from, [](auto* state) { state->impaired = true; });
      s.faults.Change(cut.to, [](auto* state) { state->impaired = false; });
    };
  };
  ExpectOfLateWill({{"both", "behind an outbox", story({19'000, 19'900}, /*hinted=*/true)},
                    {"no outbox", kFault, story({19'000, 19'900}, /*hinted=*/false)},
                    {"long after", kFault, story({12'000, 15'000}, /*hinted=*/true)}});
}

TEST(WillJudgeTest, AWillWaitsOnlyForASubscriberThatIsUnavailableThen) {
  const auto cut = [](Period period) {
    return [=](Story& s) { s.faults.Cut(kOwner, kThird, period); };
  };
  ExpectOfLateWill({{"when the will is due", "subscriber unavailable", cut({19'000, 21'000})},
                    {"long before", kFault, cut({12'000, 15'000})},
                    {"long after", kFault, cut({25'000, 30'000})}});
  ExpectOfLostWill({{"that loses none", kFault, cut({19'000, 21'000})}});
}

}  // namespace
}  // namespace skein::sim
