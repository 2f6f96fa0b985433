// What arrives under random rules, compared with the plainest reading of them: retained, live,
// queued and in flight; by own and shared subscriptions; by file and token; over reloads and
// restarts; on one shard, several, and in a cluster.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "broker/access/auth/claim_rules.h"
#include "tests/support/client_packets.h"
#include "tests/support/rounds.h"
#include "tests/support/server_packets.h"
#include "tests/unit/shard/harness.h"

namespace skein::shard::clients::access_model {
namespace {

using mqtt::PacketType;
using mqtt::PropertyId;
using Texts = std::vector<std::string>;
namespace wire = testing_support;

// --- the model ---

const Texts kTopics = {"a", "b", "a/a", "a/b", "b/a", "b/b", "a/b/a"};
const Texts kFilters = {"#", "+", "a", "a/#", "b/#", "a/+", "+/a", "+/+", "a/b", "b/a", "a/b/#"};
const Texts kUsers = {"ann", "bob", "token"};

bool Matches(const std::string& filter, const std::string& topic) {
  const Texts wanted = absl::StrSplit(filter, '/');
  const Texts given = absl::StrSplit(topic, '/');
  for (size_t i = 0; i < wanted.size(); ++i) {
    if (wanted[i] == "#") return true;
    if (i == given.size() || (wanted[i] != "+" && wanted[i] != given[i])) return false;
  }
  return wanted.size() == given.size();
}

// Enough topics to tell any two of kFilters apart.
Texts TopicsOf(const std::string& filter) {
  Texts all = kTopics;
  all.insert(all.end(), {"x", "x/a", "x/x", "a/x", "b/x", "a/x/x", "b/x/x", "x/x/x"});
  std::erase_if(all, [&](const std::string& topic) { return !Matches(filter, topic); });
  return all;
}

struct PlainRule {
  bool allow = false;
  uint8_t actions = 0;
  std::string user;  // empty: any
  std::string filter;
  bool literal = false;

  bool Names(const std::string& name, auth::Action action) const {
    return (user.empty() || user == name) && (actions & action) != 0;
  }
  // To a message with that topic, which comes through a subscription to `through`.
  bool Applies(const std::string& through, const std::string& topic) const {
    return literal ? filter == through || filter == topic : Matches(filter, topic);
  }
};

struct PlainRules {
  std::vector<PlainRule> rules;
  bool default_allow = false;
  bool grants_wider = false;  // as an acl_file

  bool Allows(const std::string& user, auth::Action action, const std::string& through,
              const std::string& topic) const {
    for (const PlainRule& rule : rules) {
      if (rule.Names(user, action) && rule.Applies(through, topic)) return rule.allow;
    }
    return default_allow;
  }

  // The first rule that applies to all topics of the filter decides.
  bool Grants(const std::string& user, auth::Action action, const std::string& filter) const {
    const Texts topics = TopicsOf(filter);
    for (const PlainRule& rule : rules) {
      const auto applies = [&](const std::string& topic) { return rule.Applies(filter, topic); };
      if (!rule.Names(user, action)) continue;
      if (std::all_of(topics.begin(), topics.end(), applies)) return rule.allow;
      if (grants_wider && rule.allow && std::any_of(topics.begin(), topics.end(), applies))
        return true;
    }
    return default_allow;
  }
};

// --- the same rules for the broker ---

auth::RulesPtr AsFile(const PlainRules& plain) {
  auto rules = std::make_shared<auth::AccessRules>(
      plain.default_allow,
      plain.grants_wider ? auth::Grants::kOverlapping : auth::Grants::kCovered);
  for (const PlainRule& each : plain.rules) {
    auth::Rule rule;
    rule.allow = each.allow;
    rule.actions = each.actions;
    if (!each.user.empty()) rule.users = {each.user};
    rule.filters = {each.filter};
    rule.literal = each.literal;
    EXPECT_TRUE(rules->Add(rule).ok());
  }
  return rules;
}

auth::RulesPtr AsClaim(const PlainRules& plain) {
  Texts rules;
  for (const PlainRule& each : plain.rules) {
    rules.push_back(absl::StrCat(R"({"action": "subscribe", "permission": ")",
                                 each.allow ? "allow" : "deny", R"(", "topic": ")",
                                 each.literal ? "eq " : "", each.filter, "\"}"));
  }
  return auth::RulesOfClaimText("[" + absl::StrJoin(rules, ",") + "]").value();
}

// --- a run ---

class Scene {
 public:
  // Who has got a topic: "USER TOPIC" by its own subscriptions, "GROUP TOPIC" through a group.
  using Arrivals = std::multiset<std::string>;

  Scene(uint64_t seed, const NodeOptions& options) : random_(seed), node_(options) {}

  void Play() {
    file_ = RandomRules(/*of_token=*/false);
    token_ = RandomRules(/*of_token=*/true);
    node_.SetRules(AsFile(file_));
    Connect("root");
    PublishAll(Qos::kAtLeastOnce, /*retain=*/true);
    for (const std::string& user : kUsers) {
      Connect(user);
      for (int i = 0; i < 4; ++i)
        Subscribe(user, Pick(kFilters), /*shared=*/i % 2 == 1);
    }
    Live();
    Reload();
    Live();
    token_ = RandomRules(/*of_token=*/true);
    Connect("token");
    Live();
    for (int i = 0; i < 2; ++i) {
      Waiting(/*in_flight=*/i == 1);
      Live();
    }
  }

  size_t arrived() const { return arrived_; }
  size_t withheld() const { return withheld_; }

 private:
  struct Client {
    int link = -1;
    std::set<std::string> filters;
    std::set<std::string> groups;  // by their filter
  };

  bool Chance(unsigned percent) { return random_() % 100 < percent; }
  const std::string& Pick(const Texts& texts) { return texts[random_() % texts.size()]; }

  PlainRules RandomRules(bool of_token) {
    constexpr uint8_t kBoth = auth::kSubscribe | auth::kShare;
    constexpr uint8_t kActions[] = {kBoth, kBoth, auth::kSubscribe, auth::kShare};
    PlainRules made{{}, !of_token && Chance(40), !of_token && Chance(30)};
    for (uint64_t left = 1 + random_() % 6; left > 0; --left) {
      made.rules.push_back({Chance(65), of_token ? kBoth : kActions[random_() % 4],
                            of_token || Chance(60) ? "" : Pick(kUsers),
                            Chance(20) ? "#" : Pick(kFilters), Chance(35)});
    }
    return made;
  }

  const PlainRules& RulesOf(const std::string& user) const {
    return user == "token" ? token_ : file_;
  }
  bool MayHave(const std::string& user, const std::string& topic) const {
    const std::set<std::string>& filters = clients_.at(user).filters;
    return std::any_of(filters.begin(), filters.end(), [&](const std::string& filter) {
      return Matches(filter, topic) && RulesOf(user).Allows(user, auth::kSubscribe, filter, topic);
    });
  }
  bool MayShare(const std::string& user, const std::string& group, const std::string& topic) const {
    return Matches(group, topic) && RulesOf(user).Allows(user, auth::kSubscribe, group, topic) &&
           RulesOf(user).Allows(user, auth::kShare, group, topic);
  }

  // Of one message of each topic, by the rules of this moment.
  Arrivals Expected() {
    std::set<std::string> due;
    for (const std::string& user : kUsers) {
      for (const std::string& topic : kTopics) {
        if (MayHave(user, topic)) due.insert(user + " " + topic);
        for (const std::string& group : clients_[user].groups) {
          if (MayShare(user, group, topic)) due.insert("$share/g/" + group + " " + topic);
          withheld_ += Matches(group, topic) && !MayShare(user, group, topic) ? 1 : 0;
        }
      }
    }
    return {due.begin(), due.end()};
  }

  void Connect(const std::string& user) {
    wire::ConnectOptions connect;
    connect.client_id = user;
    connect.user_name = user;
    connect.keep_alive = 0;
    connect.clean_start = false;
    connect.properties =
        wire::PropertyBlock().FourByte(PropertyId::kSessionExpiryInterval, 9'999).bytes();
    node_.authenticator().token_rules = AsClaim(token_);
    clients_[user].link = node_.Open(static_cast<ShardId>(random_() % node_.shards()));
    node_.Feed(clients_[user].link, wire::EncodeConnect(connect));
    node_.Settle();
  }

  void PublishAll(Qos qos, bool retain = false) {
    const int link = clients_["root"].link;
    for (const std::string& topic : kTopics) {
      node_.Feed(
          link,
          wire::EncodePublish(
              {.topic = topic, .payload = "m", .qos = qos, .retain = retain, .packet_id = 1}));
      node_.Settle();
      if (qos == Qos::kExactlyOnce) node_.Feed(link, wire::EncodeClientAck(PacketType::kPubrel, 1));
      node_.Settle();
    }
  }

  // A group's subscription identifier is 1 + the place of its filter in kFilters.
  void Subscribe(const std::string& user, const std::string& filter, bool shared) {
    SCOPED_TRACE(user + (shared ? " shares " : " subscribes to ") + filter);
    wire::PropertyBlock properties;
    const auto place = std::find(kFilters.begin(), kFilters.end(), filter) - kFilters.begin();
    if (shared)
      properties.Varint(PropertyId::kSubscriptionIdentifier, static_cast<uint32_t>(place) + 1);
    Client& client = clients_[user];
    node_.Feed(client.link,
               wire::EncodeSubscribe(mqtt::ProtocolVersion::k5, 1,
                                     {{(shared ? "$share/g/" : "") + filter, Qos::kExactlyOnce}},
                                     properties.bytes()));
    const Arrivals retained = Collect();
    const bool granted = RulesOf(user).Grants(user, auth::kSubscribe, filter) &&
                         (!shared || RulesOf(user).Grants(user, auth::kShare, filter));
    EXPECT_EQ(suback_, granted ? 2 : 0x87);
    if (granted) (shared ? client.groups : client.filters).insert(filter);
    Arrivals due;
    for (const std::string& topic : kTopics) {
      if (granted && !shared && Matches(filter, topic) && MayHave(user, topic))
        due.insert(user + " " + topic);
    }
    EXPECT_EQ(retained, due);
  }

  void Reload() {
    file_ = RandomRules(/*of_token=*/false);
    node_.SetRules(AsFile(file_));
  }

  void Live() {
    SCOPED_TRACE("live");
    PublishAll(static_cast<Qos>(random_() % 3));
    EXPECT_EQ(Collect(), Expected());
  }

  // What waits has to be allowed when it is published, and when it leaves.
  void Waiting(bool in_flight) {
    SCOPED_TRACE(in_flight ? "in flight" : "queued");
    const Arrivals before = Expected();
    if (in_flight) PublishAll(Qos::kAtLeastOnce);
    for (const std::string& user : kUsers)
      node_.Drop(std::exchange(clients_[user].link, -1));
    node_.Settle();
    if (!in_flight) PublishAll(Chance(50) ? Qos::kAtLeastOnce : Qos::kExactlyOnce);
    if (Chance(70)) Reload();
    if (Chance(30)) {
      node_.Crash();
      repeats_retained_ = true;
      Connect("root");
    }
    const Arrivals after = Expected();
    Arrivals due;
    std::set_intersection(before.begin(), before.end(), after.begin(), after.end(),
                          std::inserter(due, due.end()));
    Texts users = kUsers;
    std::shuffle(users.begin(), users.end(), random_);
    Arrivals got;
    for (const std::string& user : users) {
      Connect(user);
      got.merge(Collect());
    }
    EXPECT_EQ(got, due);
  }

  // Reads and acknowledges until nothing more comes.
  Arrivals Collect() {
    Arrivals got;
    for (int quiet = 0; quiet < 3; ++quiet) {
      node_.Advance(150);
      for (const std::string& user : kUsers) {
        if (clients_[user].link < 0) continue;
        const std::string bytes = std::exchange(node_.link(clients_[user].link).output, {});
        if (!bytes.empty()) quiet = -1;
        const auto packets = wire::ReadServerPackets(bytes, mqtt::ProtocolVersion::k5);
        for (const wire::ServerPacket& packet : packets.value())
          Take(user, packet, &got);
      }
    }
    arrived_ += got.size();
    return got;
  }

  void Take(const std::string& user, const wire::ServerPacket& packet, Arrivals* got) {
    const auto answer = [&](PacketType type) {
      node_.Feed(clients_[user].link, wire::EncodeClientAck(type, packet.packet_id));
    };
    if (packet.type == PacketType::kSuback) suback_ = packet.reasons.front();
    if (packet.type == PacketType::kPubrel) answer(PacketType::kPubcomp);
    if (packet.type != PacketType::kPublish) return;
    if (packet.qos != Qos::kAtMostOnce)
      answer(packet.qos == Qos::kAtLeastOnce ? PacketType::kPuback : PacketType::kPubrec);
    const std::vector<uint32_t> ids = packet.Numbers(PropertyId::kSubscriptionIdentifier);
    if (packet.retain && repeats_retained_) {
      EXPECT_TRUE(ids.empty() && MayHave(user, packet.topic)) << user << " " << packet.topic;
      return;
    }
    if (ids.empty()) {
      got->insert(user + " " + packet.topic);
      return;
    }
    const std::string& group = kFilters[ids.front() - 1];
    EXPECT_TRUE(MayShare(user, group, packet.topic)) << user << " " << group << " " << packet.topic;
    got->insert("$share/g/" + group + " " + packet.topic);
  }

  std::mt19937_64 random_;
  Node node_;
  PlainRules file_;
  PlainRules token_;
  std::map<std::string, Client> clients_;
  bool repeats_retained_ = false;  // it has crashed; no SUBSCRIBE follows
  int suback_ = -1;
  size_t arrived_ = 0;
  size_t withheld_ = 0;
};

void PlaySeeds(uint64_t seeds, const NodeOptions& options) {
  size_t arrived = 0;
  size_t withheld = 0;
  for (uint64_t seed = 1; seed <= test::Rounds(seeds) && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    Scene scene(seed, options);
    scene.Play();
    arrived += scene.arrived();
    withheld += scene.withheld();
  }
  EXPECT_GT(arrived, test::Rounds(seeds));
  EXPECT_GT(withheld, test::Rounds(seeds));
}

TEST(AccessModelTest, OneShard) {
  PlaySeeds(300, {});
}

TEST(AccessModelTest, SeveralShards) {
  NodeOptions options;
  options.shards = 3;
  PlaySeeds(100, options);
}

TEST(AccessModelTest, GroupsThatKeepTheirOrder) {
  NodeOptions options;
  options.shards = 2;
  options.shares.usual = ShareStrategy::kHashTopic;
  PlaySeeds(100, options);
}

TEST(AccessModelTest, ACluster) {
  NodeOptions options;
  options.nodes = 3;
  PlaySeeds(60, options);
}

}  // namespace
}  // namespace skein::shard::clients::access_model
