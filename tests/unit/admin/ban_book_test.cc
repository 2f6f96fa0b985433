// What of the retained messages is a ban.
#include "broker/admin/backend/ban_book.h"

#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "absl/strings/escaping.h"
#include "cluster/upgrade/old_bans.h"
#include "storage/memory/retained_store.h"

namespace skein::admin {
namespace {

std::string TopicOfOldBan(const std::string& kind, const std::string& who) {
  return "$skeinmq/bans/" + kind + "/" + absl::WebSafeBase64Escape(who);
}

mqtt::MessagePtr BanOf(const std::string& client_id, std::string_view payload, bool from_broker) {
  const std::string topic = TopicOfOldBan("client_id", client_id);
  mqtt::Message::Init init;
  init.topic = topic;
  init.payload = payload;
  init.retain = true;
  init.from_broker = from_broker;
  return mqtt::Message::Make(init);
}

TEST(BanBookTest, OnlyWhatANodeHasMadeIsOne) {
  auth::Bans bans([] { return TimeMs{0}; });
  NullLogger log;
  BanBook book(&bans, &log);
  book.Apply(*BanOf("forged", "{}", false));
  EXPECT_TRUE(bans.List().empty());
  book.Apply(*BanOf("real", "{}", true));
  ASSERT_EQ(bans.List().size(), 1u);
  EXPECT_EQ(bans.List()[0].who, "real");
}

TEST(BanBookTest, OfTheOldReleaseAllAreImportedButThoseOfEverybody) {
  storage::MemoryRetainedStore store{Limits()};
  for (const char* const range :
       {"0.0.0.0/0", "9.9.9.9/0", "::/0", "::/1", "::ffff:0:0/96", "2000::/3", "10.0.0.0/8"}) {
    const std::string topic = TopicOfOldBan("address", range);
    store.Put(mqtt::Message::Make({.topic = topic, .payload = "{}"}));
  }
  auth::Bans bans([] { return TimeMs{0}; });
  NullLogger log;
  BanBook(&bans, &log).Load(&store, 5, cluster::ConvertOldBans);
  ASSERT_EQ(bans.List().size(), 1u);
  EXPECT_EQ(bans.List()[0].who, "10.0.0.0/8");
  // Another node has lifted it since, before this one was upgraded.
  const std::string topic = TopicOfOldBan("address", "10.0.0.0/8");
  EXPECT_EQ(store.Merge(mqtt::Message::Make({.topic = topic, .received_at = 3}), 5),
            shard::RetainedStore::PutResult::kRemoved);
}

using Ranges = std::set<std::string>;

Ranges Imported(const Ranges& ranges) {
  storage::MemoryRetainedStore store{Limits()};
  for (const std::string& range : ranges) {
    const std::string topic = TopicOfOldBan("address", range);
    store.Put(mqtt::Message::Make({.topic = topic, .payload = "{}"}));
  }
  auth::Bans bans([] { return TimeMs{0}; });
  NullLogger log;
  BanBook(&bans, &log).Load(&store, 5, cluster::ConvertOldBans);
  Ranges imported;
  for (const auth::Ban& ban : bans.List())
    imported.insert(ban.who);
  return imported;
}

TEST(BanBookTest, NorAreThoseThatTogetherBanEverybody) {
  const Ranges narrow = {"10.0.0.0/8", "192.0.2.7", "2001:db8::/32"};
  const std::vector<Ranges> covers = {
      {"0.0.0.0/1", "128.0.0.0/1"},
      {"0.0.0.0/2", "64.0.0.0/2", "128.0.0.0/2", "192.0.0.0/2"},
      {"::ffff:0:0/97", "128.0.0.0/2", "::ffff:192.0.0.0/98"},
      {"0.0.0.0/1", "128.0.0.0/2", "192.0.0.0/3"},  // all but multicast
      {"0.0.0.0/0", "0.0.0.0/1", "1.1.1.1/1", "128.0.0.0/1", "129.0.0.0/1"},
      {"2000::/4", "3000::/5", "3800::/5"}};
  for (Ranges ranges : covers) {
    ranges.insert(narrow.begin(), narrow.end());
    EXPECT_EQ(Imported(ranges), narrow);
  }
  const Ranges with_gaps = {"0.0.0.0/2", "128.0.0.0/1", "2000::/4", "3800::/5"};
  EXPECT_EQ(Imported(with_gaps), with_gaps);
}

}  // namespace
}  // namespace skein::admin
