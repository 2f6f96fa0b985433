// What strangers at the admin listener cannot do: have a body read, and keep probes waiting.
//
// Nothing here measures a time: what would hold the listener up lasts until the probe was answered.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/http/http_server.h"
#include "tests/unit/admin/http_client.h"

namespace skein::admin {
namespace {

using ::testing::StartsWith;

constexpr char kProbe[] = "GET /livez HTTP/1.1\r\nHost: h\r\n\r\n";

// As Api does it: probes are answered at once, everything else needs a token, /metrics does not.
class HttpAbuseTest : public testing::Test {
 protected:
  // The clock stands still, so no connection becomes overdue on a slow machine.
  HttpAbuseTest()
      : server_([this](const Request& head) { return Decide(head); }, [] { return TimeMs{0}; }) {
    port_ = server_.Listen({"127.0.0.1", 0}).value();
  }
  ~HttpAbuseTest() override { Release(); }

  Verdict Decide(const Request& head) {
    ++judged_;
    if (head.path == "/livez") return {Response()};
    Party party;
    if (head.authorization == "Bearer t") party = {Party::Rank::kOperator};
    if (head.authorization.starts_with("Tenant"))
      party = {Party::Rank::kCustomer, head.authorization};
    if (party == Party() && head.path != "/metrics") return {Response{401, "{}", {}}};
    return {std::nullopt,
            [this](const Request& request) {
              std::unique_lock lock(mutex_);
              ++handled_;
              changed_.notify_all();
              if (request.path == "/short") return Response();
              changed_.wait(lock, [this] { return released_; });
              return Response{200, large_, {}};
            },
            party};
  }
  void AwaitHandled(int count) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return handled_ >= count; });
  }
  void Release() {
    const std::lock_guard lock(mutex_);
    released_ = true;
    changed_.notify_all();
  }
  std::string Ask(const std::string& text) const { return HttpClient(port_).Send(text).Rest(); }
  std::string Probe() const { return Ask(kProbe); }

  std::atomic<int> judged_{0};
  std::mutex mutex_;
  std::condition_variable changed_;
  int handled_ = 0;
  bool released_ = false;
  std::string large_;
  HttpServer server_;
  uint16_t port_ = 0;
};

// The body never comes: an answer shows that nobody waited for it.
TEST_F(HttpAbuseTest, NoBodyIsReadOfAStranger) {
  for (const char* method : {"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "BREW"}) {
    for (const char* path : {"/api/v1/clients", "/nowhere", "/", "*"}) {
      const std::string head = std::string(method) + " " + path + " HTTP/1.1\r\nHost: h\r\n";
      EXPECT_THAT(Ask(head + "Content-Length: 9\r\n\r\n"), StartsWith("HTTP/1.1 401")) << head;
      EXPECT_THAT(Ask(head + "Content-Length: 9\r\nExpect: 100-continue\r\n\r\n"),
                  StartsWith("HTTP/1.1 401"))
          << head;
    }
  }
  EXPECT_THAT(Ask("POST /livez HTTP/1.1\r\nContent-Length: 9\r\n\r\n"), StartsWith("HTTP/1.1 200"));
  EXPECT_EQ(handled_, 0);
}

TEST_F(HttpAbuseTest, WhatIsPackedOrInPartsIsRefusedWhoeverSendsIt) {
  const struct {
    const char* header;
    const char* status;
  } kinds[] = {
      {"Content-Encoding: gzip", "415"},
      {"content-encoding: BR", "415"},
      {"Content-Encoding: identity, deflate", "415"},
      {"Content-Type: multipart/form-data; boundary=b", "415"},
      {"Content-Type: Multipart/Mixed", "415"},
      {"Transfer-Encoding: chunked", "400"},
      {"Transfer-Encoding: gzip, chunked", "400"},
      {"Content-Length: 9", "400"},
  };
  for (const char* method : {"GET", "POST", "PUT", "PATCH", "DELETE"}) {
    for (const char* path : {"/livez", "/metrics", "/short", "/nowhere"}) {
      for (const auto& [header, status] : kinds) {
        const std::string head = std::string(method) + " " + path +
                                 " HTTP/1.1\r\nAuthorization: Bearer t\r\nContent-Length: 9\r\n" +
                                 header + "\r\n\r\n";
        EXPECT_THAT(Ask(head), StartsWith(std::string("HTTP/1.1 ") + status)) << head;
      }
    }
  }
  EXPECT_EQ(judged_, 0) << "it is refused before it is known who asks";
  EXPECT_THAT(Ask("GET /livez HTTP/1.1\r\nRange: bytes=-,-,-,-\r\n\r\n"),
              StartsWith("HTTP/1.1 200"));
}

TEST_F(HttpAbuseTest, ChunksTakeRoomAsTheyAreAnnounced) {
  const std::string head =
      "POST /api/v1/publish HTTP/1.1\r\nAuthorization: Bearer t\r\nTransfer-Encoding: "
      "chunked\r\n\r\n";
  const std::string largest = head + "1600000\r\n";  // kMaxPublishBodyBytes
  std::vector<HttpClient> large;
  for (int i = 0; i < 3; ++i)
    large.emplace_back(port_).Send(largest);
  EXPECT_THAT(Probe(), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Ask(largest), StartsWith("HTTP/1.1 503"));
  Release();
  EXPECT_THAT(Ask(head + "1\r\nx\r\n0\r\n\r\n"), StartsWith("HTTP/1.1 200"));
}

TEST_F(HttpAbuseTest, SilentConnectionsDoNotHoldUpProbes) {
  std::vector<HttpClient> silent;
  for (size_t i = 0; i < 2 * HttpServer::kConnections; ++i)
    silent.emplace_back(port_).Send(i % 2 == 0 ? "" : "GET /livez HTTP/1.1\r\nX: ");
  EXPECT_THAT(Probe(), StartsWith("HTTP/1.1 200"));
  EXPECT_GE(server_.figures().displaced, HttpServer::kConnections);
}

TEST_F(HttpAbuseTest, ACrowdFromOneAddressDisplacesItself) {
  HttpClient slow(port_);
  slow.Send("GET /livez HTTP/1.1\r\n");
  std::vector<HttpClient> crowd;
  for (size_t i = 0; i < 2 * HttpServer::kConnections; ++i)
    crowd.emplace_back(port_, "127.0.0.2");
  EXPECT_THAT(Probe(), StartsWith("HTTP/1.1 200")) << "all of the crowd have been accepted";
  EXPECT_THAT(slow.Send("\r\n").Rest(), StartsWith("HTTP/1.1 200"));
}

TEST_F(HttpAbuseTest, WhoDoesNotReadHoldsUpNobody) {
  large_ = std::string(16 << 20, 'x');  // more than sockets hold
  Release();
  std::vector<HttpClient> deaf;
  for (int i = 0; i < HttpServer::kThreads + 1; ++i)
    deaf.emplace_back(port_).Send("GET /many HTTP/1.1\r\nAuthorization: Bearer t\r\n\r\n");
  AwaitHandled(HttpServer::kThreads + 1);
  EXPECT_THAT(Probe(), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Ask("GET /short HTTP/1.1\r\nAuthorization: Bearer t\r\n\r\n"),
              StartsWith("HTTP/1.1 200"));
}

TEST_F(HttpAbuseTest, ExpensiveRequestsDoNotHoldUpProbes) {
  std::vector<HttpClient> busy;
  for (size_t i = 0; i < HttpServer::kJobs; ++i)
    busy.emplace_back(port_).Send("GET /long HTTP/1.1\r\nAuthorization: Bearer t\r\n\r\n");
  EXPECT_THAT(Ask("GET /long HTTP/1.1\r\nAuthorization: Bearer t\r\n\r\n"),
              StartsWith("HTTP/1.1 503"));
  EXPECT_THAT(Probe(), StartsWith("HTTP/1.1 200"));
  Release();
  for (HttpClient& client : busy)
    EXPECT_THAT(client.Rest(), StartsWith("HTTP/1.1 200")) << "what was taken is carried out";
}

TEST_F(HttpAbuseTest, StrangersLeaveRoomForOperators) {
  std::vector<HttpClient> strangers;
  for (size_t i = 0; i < HttpServer::kStrangersJobs; ++i)
    strangers.emplace_back(port_).Send("GET /metrics HTTP/1.1\r\n\r\n");
  AwaitHandled(static_cast<int>(HttpServer::kStrangersJobs));
  EXPECT_THAT(Ask("GET /metrics HTTP/1.1\r\n\r\n"), StartsWith("HTTP/1.1 503"));
  EXPECT_THAT(Ask("GET /short HTTP/1.1\r\nAuthorization: Bearer t\r\n\r\n"),
              StartsWith("HTTP/1.1 200"));
}

std::string OfTenant(size_t tenant, const std::string& path) {
  return "GET " + path + " HTTP/1.1\r\nAuthorization: Tenant " + std::to_string(tenant) +
         "\r\n\r\n";
}

TEST_F(HttpAbuseTest, ATenantLeavesRoomForOperatorsAndOtherTenants) {
  std::vector<HttpClient> busy;
  for (size_t i = 0; i < HttpServer::kTenantRequests; ++i)
    busy.emplace_back(port_).Send(OfTenant(0, "/long"));
  EXPECT_THAT(Probe(), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Ask(OfTenant(0, "/short")), StartsWith("HTTP/1.1 503"));
  EXPECT_THAT(Ask(OfTenant(1, "/short")), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Ask("GET /short HTTP/1.1\r\nAuthorization: Bearer t\r\n\r\n"),
              StartsWith("HTTP/1.1 200"));
  Release();
  for (HttpClient& client : busy)
    EXPECT_THAT(client.Rest(), StartsWith("HTTP/1.1 200"));
}

TEST_F(HttpAbuseTest, BusyTenantsGiveWayToAQuietOne) {
  std::vector<HttpClient> busy;
  for (size_t i = 0; i < HttpServer::kCustomerRequests; ++i)
    busy.emplace_back(port_).Send(OfTenant(i / HttpServer::kTenantRequests, "/long"));
  EXPECT_THAT(Ask("GET /short HTTP/1.1\r\nAuthorization: Bearer t\r\n\r\n"),
              StartsWith("HTTP/1.1 200"));
  HttpClient quiet(port_);
  quiet.Send(OfTenant(99, "/short"));
  EXPECT_THAT(Probe(), StartsWith("HTTP/1.1 200"));
  Release();
  EXPECT_THAT(quiet.Rest(), StartsWith("HTTP/1.1 200"));
  int refused = 0;
  for (HttpClient& client : busy)
    refused += client.Rest().starts_with("HTTP/1.1 503") ? 1 : 0;
  EXPECT_EQ(refused, 1);
}

}  // namespace
}  // namespace skein::admin
