// What is refused when everything is read, and that no message has a secret.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "broker/server/config/loader.h"

namespace skein::config {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

// Two nodes with the default name would push each other out of the cluster.
TEST(ChecksTest, WithEtcdANodeNeedsANameOfItsOwn) {
  Sources sources;
  sources.flags = {{"--cluster-listen", "cluster.listen", "127.0.0.1:1"},
                   {"--etcd", "cluster.etcd", "http://127.0.0.1:2379"},
                   {"--data-dir", "data_dir", "/tmp"}};
  Problems problems;
  Load(sources, &problems);
  EXPECT_THAT(problems.errors, ElementsAre(HasSubstr("needs node.id")));
  sources.flags.push_back({"--node-id", "node.id", "skeinmq-0"});
  Problems none;
  Load(sources, &none);
  EXPECT_THAT(none.errors, IsEmpty());
}

TEST(ChecksTest, NoMessageHasASecret) {
  Problems problems;
  problems.Refuse("f:1", "authentication[0].url", "http:/user:secret@host", "a URL");
  problems.Refuse("f:2", "authentication[0].headers", "X-Key secret", "Name: value");
  problems.Refuse("f:3", "cluster.etcd", "http://user:secret@host:2379", "http://HOST:PORT");
  for (const std::string& error : problems.errors)
    EXPECT_THAT(error, Not(HasSubstr("secret")));
  EXPECT_EQ(Shown("authentication[0].jwks_url", "https://host/keys?key=secret"),
            "https://host/keys?***");
  EXPECT_EQ(Shown("listeners[0].url", "tls://host:8883?name=a"), "tls://host:8883?name=a");
  EXPECT_EQ(Shown("bans[0].user_name", "ann@example.com"), "ann@example.com");
}

}  // namespace
}  // namespace skein::config
