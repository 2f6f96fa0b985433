#include "broker/base/mask_url.h"

#include <gtest/gtest.h>

namespace skein {
namespace {

TEST(MaskUrlTest, ThePathOfAnHttpUrlMayBeASecret) {
  EXPECT_EQ(MaskUrlAndPath("https://host:1/services/secret"), "https://host:1/***");
  EXPECT_EQ(MaskUrlAndPath("http://u:p@host/secret?k=v"), "http://***@host/***?***");
  EXPECT_EQ(MaskUrlAndPath("https://host/hook/a@secret/secret"), "https://***");
  for (const char* plain : {"https://host", "https://host/", "mqtts://host:8883", ""})
    EXPECT_EQ(MaskUrlAndPath(plain), plain);
}

TEST(MaskUrlTest, ShowsNoSecret) {
  EXPECT_EQ(MaskUrl("https://host:1/path"), "https://host:1/path");
  EXPECT_EQ(MaskUrl("https://user:secret@host/path?key=secret"), "https://***@host/path?***");
  EXPECT_EQ(MaskUrl("https://secret@host#secret"), "https://***@host#***");
  EXPECT_EQ(MaskUrl("https://host?secret"), "https://host?***");
  EXPECT_EQ(MaskUrl(""), "");
  for (const char* odd : {"http://user:sec/ret@host", "http://user:sec?ret@host", "//sec:ret@host",
                          "http:/sec:ret@host", "http://user:sec#ret@@host"})
    EXPECT_EQ(MaskUrl(odd).find("sec"), std::string::npos) << odd;
}

}  // namespace
}  // namespace skein
