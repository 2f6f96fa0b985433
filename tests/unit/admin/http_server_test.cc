// The listener over real sockets: what it bounds, and that it ends.
#include "broker/admin/http/http_server.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "tests/unit/admin/http_client.h"

namespace skein::admin {
namespace {

using ::testing::AllOf;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class HttpServerTest : public testing::Test {
 protected:
  HttpServerTest()
      : server_([this](const Request& /*head*/) {
          return Verdict{std::nullopt, [this](const Request& request) {
                           const std::lock_guard lock(mutex_);
                           last_ = request;
                           return answer_;
                         }};
        }) {
    const auto port = server_.Listen({"127.0.0.1", 0});
    EXPECT_TRUE(port.ok());
    port_ = *port;
  }

  std::string Exchange(const std::string& text) const {
    return HttpClient(port_).Send(text).Rest();
  }
  Request last() {
    const std::lock_guard lock(mutex_);
    return last_;
  }

  std::mutex mutex_;
  Request last_;
  Response answer_{200, "{}\n", {}};
  HttpServer server_;
  uint16_t port_ = 0;
};

TEST_F(HttpServerTest, HandsOverWhatIsAsked) {
  const std::string answer = Exchange(
      "POST /a/b?x=1%2F2&y=+ HTTP/1.1\r\nHost: h:1\r\nOrigin: o\r\nAuthorization: Bearer t\r\n"
      "Content-Length: 4\r\n\r\nbody");
  EXPECT_THAT(answer, StartsWith("HTTP/1.1 200 OK\r\n"));
  EXPECT_THAT(answer, HasSubstr("Content-Type: application/json"));
  EXPECT_THAT(answer, HasSubstr("Connection: close"));
  const Request request = last();
  EXPECT_EQ(request.method, "POST");
  EXPECT_EQ(request.path, "/a/b");
  EXPECT_EQ(request.query.find("x")->second, "1/2");
  EXPECT_EQ(request.body, "body");
  EXPECT_EQ(request.host, "h:1");
  EXPECT_EQ(request.origin, "o");
  EXPECT_EQ(request.authorization, "Bearer t");
  EXPECT_THAT(request.peer, StartsWith("127.0.0.1:"));
}

TEST_F(HttpServerTest, EveryMethodReachesTheHandler) {
  for (const char* method : {"GET", "PUT", "PATCH", "DELETE", "OPTIONS"}) {
    Exchange(std::string(method) + " /m HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n");
    EXPECT_EQ(last().method, method);
  }
}

TEST_F(HttpServerTest, ABodyIsNoPartOfTheQuery) {
  Exchange(
      "POST /m?a=1&b&c=%26+x&a=2&& HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n"
      "Content-Type: application/x-www-form-urlencoded\r\n\r\nz=1");
  EXPECT_EQ(last().body, "z=1");
  EXPECT_EQ(last().query, (std::multimap<std::string, std::string>{
                              {"a", "1"}, {"a", "2"}, {"b", ""}, {"c", "& x"}}));
}

TEST_F(HttpServerTest, WithoutALengthThereIsNoBody) {
  for (const char* method : {"DELETE", "POST", "PUT"}) {
    EXPECT_THAT(Exchange(std::string(method) + " /m%2Fn?x HTTP/1.1\r\nHost: h\r\n\r\n"),
                StartsWith("HTTP/1.1 200"))
        << "it must not wait for one";
    EXPECT_EQ(last().method, method);
    EXPECT_EQ(last().path, "/m%2Fn") << "as it was sent";
  }
}

TEST_F(HttpServerTest, ARequestComesInAnyPieces) {
  HttpClient client(port_);
  for (const char c : std::string_view("PUT /p HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc"))
    client.Send(std::string_view(&c, 1));
  EXPECT_THAT(client.Rest(), StartsWith("HTTP/1.1 200"));
  EXPECT_EQ(last().body, "abc");
}

TEST_F(HttpServerTest, ABodyComesInChunks) {
  const std::string head = "PUT /p HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
  EXPECT_THAT(Exchange(head + "2\r\nabc"), StartsWith("HTTP/1.1 400"));
  EXPECT_THAT(Exchange(head + "10001"), StartsWith("HTTP/1.1 413"));
  EXPECT_EQ(last().method, "");
  EXPECT_THAT(Exchange(head + "2\r\nab\r\n1\r\nc\r\n0\r\n\r\n"), StartsWith("HTTP/1.1 200"));
  EXPECT_EQ(last().body, "abc");
}

TEST_F(HttpServerTest, ABodyIsSentWhenItsClientIsToldTo) {
  const std::string head = "PUT /p HTTP/1.1\r\nContent-Length: 3\r\nExpect: 100-continue\r\n\r\n";
  HttpClient client(port_);
  client.Send(head);
  EXPECT_EQ(client.Read(25), "HTTP/1.1 100 Continue\r\n\r\n");
  EXPECT_THAT(client.Send("abc").Rest(), StartsWith("HTTP/1.1 200"));
}

TEST_F(HttpServerTest, AnAnswerHasItsOwnTypeAndHeaders) {
  answer_ = {200, "a 1\n", {}, "text/plain; version=0.0.4", {{"X-One", "1"}}};
  const std::string text = Exchange("GET /t HTTP/1.1\r\nHost: h\r\nIf-None-Match: \"e\"\r\n\r\n");
  EXPECT_THAT(text, HasSubstr("Content-Type: text/plain; version=0.0.4\r\n"));
  EXPECT_THAT(text, HasSubstr("X-One: 1\r\n"));
  EXPECT_THAT(text, HasSubstr("Cache-Control: no-store\r\n"));
  EXPECT_THAT(text, EndsWith("\r\n\r\na 1\n"));
  EXPECT_EQ(last().if_none_match, "\"e\"");

  answer_ = {200, "", {}, "text/css", {{"Cache-Control", "max-age=9"}}, "p { }"};
  const std::string get = " /t HTTP/1.1\r\nHost: h\r\nAccept-Encoding: gzip\r\n\r\n";
  const std::string fixed = Exchange("GET" + get);
  EXPECT_THAT(fixed, HasSubstr("Cache-Control: max-age=9\r\n"));
  EXPECT_THAT(fixed, AllOf(HasSubstr("Content-Length: 5\r\n"), EndsWith("\r\n\r\np { }")));
  EXPECT_THAT(fixed, AllOf(Not(HasSubstr("no-store")), Not(HasSubstr("Content-Encoding"))));
  EXPECT_EQ(last().accept_encoding, "gzip");
  EXPECT_THAT(Exchange("HEAD" + get),
              AllOf(HasSubstr("Content-Length: 5\r\n"), EndsWith("\r\n\r\n")));

  answer_ = {200, std::string(100'000, 'a'), {}};
  const std::string packed = Exchange("GET" + get);
  EXPECT_THAT(packed, HasSubstr("Content-Encoding: gzip\r\n"));
  EXPECT_LT(packed.size(), 2'000u);
  EXPECT_GT(Exchange("GET /t HTTP/1.1\r\nHost: h\r\n\r\n").size(), 100'000u);
}

TEST_F(HttpServerTest, WhatIsTooLargeIsNotHandled) {
  const std::string head = "POST /large HTTP/1.1\r\nHost: h\r\n";
  EXPECT_THAT(Exchange(head + "Content-Length: 70000\r\n\r\n" + std::string(70'000, 'x')),
              StartsWith("HTTP/1.1 413"));
  std::string headers = head;
  for (int i = 0; i < 2'000; ++i)
    headers += "X-" + std::to_string(i) + ": " + std::string(50, 'h') + "\r\n";
  EXPECT_THAT(Exchange(headers + "\r\n"), StartsWith("HTTP/1.1 431"));
  EXPECT_THAT(Exchange("GET /" + std::string(2'100, 'p') + " HTTP/1.1\r\nHost: h\r\n\r\n"),
              StartsWith("HTTP/1.1 414"));
  EXPECT_THAT(Exchange("POST /" + std::string(8'000, 'p') + " HTTP/1.1\r\nHost: h\r\n\r\n"),
              StartsWith("HTTP/1.1 414"));
  EXPECT_EQ(last().method, "") << "the handler saw " << last().path;
}

TEST_F(HttpServerTest, WhatIsNoHttpIsClosed) {
  EXPECT_THAT(Exchange("\x10\x0c\x04MQTT\x05\r\n\r\n"), StartsWith("HTTP/1.1 400"));
  EXPECT_EQ(last().method, "");
}

TEST_F(HttpServerTest, AnAddressHasOneListener) {
  HttpServer second([](const Request&) { return Verdict{Response()}; });
  const auto port = second.Listen({"127.0.0.1", port_});
  ASSERT_FALSE(port.ok());
  EXPECT_THAT(std::string(port.status().message()), HasSubstr("Address already in use"));
}

TEST_F(HttpServerTest, StopsThoughConnectionsSayNothing) {
  std::vector<HttpClient> silent;
  for (size_t i = 0; i < HttpServer::kConnections + 5; ++i)
    silent.emplace_back(port_);
  server_.Stop();
  for (HttpClient& client : silent)
    EXPECT_EQ(client.Rest(), "");
}

}  // namespace
}  // namespace skein::admin
