// What small TLS stacks need: small records, session ids and pre-shared keys.
#include <gmock/gmock.h>

#include <algorithm>
#include <array>

#include "tests/unit/net/tls_fixture.h"

namespace skein::net::tls_fixture {
namespace {

constexpr std::string_view kDeviceKey = "0123456789abcdef";

class TlsDevicesTest : public TlsTest {
 protected:
  std::shared_ptr<const TlsContext> WithRecords(uint16_t bytes) {
    TlsOptions options = Server();
    options.record_bytes = bytes;
    return Load(options);
  }

  // One write of 16 KiB. Returns the plain size of the largest record that the client gets.
  int LargestRecord(const Client& client) {
    std::array<char, TlsRecordSize::kLargest> buffer{};
    const iovec part{buffer.data(), buffer.size()};
    EXPECT_EQ(transport_->Write(&part, 1).bytes, buffer.size());
    int largest = 0;
    for (int got = 0; (got = SSL_read(client.ssl, buffer.data(), buffer.size())) > 0;)
      largest = std::max(largest, got);
    return largest;
  }

  void SendRecord(const Client& client, int size) {
    std::array<char, TlsRecordSize::kLargest> buffer{};
    ASSERT_EQ(SSL_write(client.ssl, buffer.data(), size), size);
    ASSERT_EQ(transport_->Read(buffer.data(), buffer.size()).status, IoStatus::kOk);
  }

  bool Resumes(const std::shared_ptr<const TlsContext>& context, Client* client) {
    EXPECT_EQ(Talk(context, client), "");
    return SSL_session_reused(client->ssl) == 1;
  }

  static TlsOptions WithKey(TlsOptions options, const char* identity, std::string_view key) {
    options.preshared_keys =
        std::make_shared<PresharedKeys>(PresharedKeys{{identity, std::string(key)}});
    return options;
  }

  // The client offers kDeviceKey as "device".
  static void GiveKey(Client* client) {
    SSL_CTX_set_psk_client_callback(
        client->ctx(), [](SSL*, const char*, char* identity, unsigned int identity_room,
                          unsigned char* key, unsigned int room) {
          OPENSSL_strlcpy(identity, "device", identity_room);
          return static_cast<unsigned int>(kDeviceKey.copy(reinterpret_cast<char*>(key), room));
        });
  }
};

TEST_F(TlsDevicesTest, RecordsGrowToWhatTheClientSendsUnlessTheListenerFixesThem) {
  Client client;
  ASSERT_EQ(Talk(WithRecords(TlsRecordSize::kAdaptive), &client), "");
  EXPECT_EQ(LargestRecord(client), 1'900);
  SendRecord(client, 4'000);
  SendRecord(client, 10);
  EXPECT_EQ(LargestRecord(client), 4'000);
  ASSERT_EQ(Talk(WithRecords(1'000), &client), "");
  SendRecord(client, 4'000);
  EXPECT_EQ(LargestRecord(client), 1'000);
}

TEST_F(TlsDevicesTest, AFragmentLengthSetsTheRecords) {
  for (const auto& [code, bytes] : {std::pair<uint8_t, int>{1, 512}, {4, 4'096}}) {
    Client client;
    SSL_CTX_set_tlsext_max_fragment_length(client.ctx(), code);
    ASSERT_EQ(Talk(WithRecords(TlsRecordSize::kAdaptive), &client), "");
    EXPECT_EQ(LargestRecord(client), bytes);
  }
}

TEST_F(TlsDevicesTest, ARecordSizeLimitSetsTheRecords) {
  const auto add = [](SSL*, unsigned int, const unsigned char** out, size_t* size, int*,
                      void* value) {
    *out = static_cast<unsigned char*>(value);
    *size = 2;
    return 1;
  };
  for (const auto& [limit, bytes] : {std::pair{0, 63}, {1'025, 1'024}, {65'535, 16'384}}) {
    Client client;
    std::array<uint8_t, 2> value{static_cast<uint8_t>(limit >> 8), static_cast<uint8_t>(limit)};
    SSL_CTX_add_client_custom_ext(client.ctx(), 28, add, nullptr, value.data(), nullptr, nullptr);
    ASSERT_EQ(Talk(WithRecords(TlsRecordSize::kAdaptive), &client), "");
    SendRecord(client, 4'000);
    EXPECT_EQ(LargestRecord(client), bytes);
  }
}

TEST_F(TlsDevicesTest, AFullCacheForgetsTheOldestSession) {
  TlsOptions options = Server();
  options.session_cache_bytes = 3'000;  // two sessions
  const auto context = Load(options);
  Client first(TLS1_2_VERSION), second(TLS1_2_VERSION), third(TLS1_2_VERSION);
  for (Client* const client : {&first, &second, &third}) {
    SSL_CTX_set_options(client->ctx(), SSL_OP_NO_TICKET);
    EXPECT_FALSE(Resumes(context, client));
  }
  Client with_ticket(TLS1_2_VERSION), modern(TLS1_3_VERSION);  // take no room
  EXPECT_FALSE(Resumes(context, &with_ticket));
  EXPECT_FALSE(Resumes(context, &modern));
  EXPECT_TRUE(Resumes(context, &second));
  EXPECT_TRUE(Resumes(context, &third));
  EXPECT_FALSE(Resumes(context, &first));
}

TEST_F(TlsDevicesTest, AKeyReplacesARequiredCertificateUntilItIsRevoked) {
  const TlsOptions mutual = Mutual(TlsOptions::ClientCertificates::kRequired);
  const TlsOptions options = WithKey(mutual, "device", kDeviceKey);
  for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
    Client client(version);
    EXPECT_NE(Talk(Load(options), &client), "");
    GiveKey(&client);
    ASSERT_EQ(Talk(Load(options), &client), "");
    EXPECT_EQ(transport_->psk_identity(), "device");
    EXPECT_EQ(options.preshared_keys.use_count(), 1) << "a connection holds all keys";
    EXPECT_FALSE(transport_->RevokedBy(*Load(WithKey(mutual, "device", kDeviceKey))));
    EXPECT_TRUE(transport_->RevokedBy(*Load(WithKey(mutual, "device", "another"))));
    EXPECT_TRUE(transport_->RevokedBy(*Load(WithKey(mutual, "other", kDeviceKey))));
    EXPECT_TRUE(transport_->RevokedBy(*Load(Server())));
  }
}

TEST_F(TlsDevicesTest, AnIdentityWhoseKeyWasNotUsedIsNotBelieved) {
  TlsOptions options = WithKey(Server(), "device", "the client does not know this");
  options.ciphersuites = "TLS_AES_256_GCM_SHA384";  // the key is looked up, but has another hash
  Client client(TLS1_3_VERSION);
  GiveKey(&client);
  ASSERT_EQ(Talk(Load(options), &client), "");
  EXPECT_EQ(transport_->psk_identity(), "");
}

TEST_F(TlsDevicesTest, AKeySurvivesARepeatedHello) {
  Client client(TLS1_3_VERSION);
  GiveKey(&client);
  SSL_CTX_set1_groups_list(client.ctx(), "ffdhe2048:P-256");  // the server lacks the first
  ASSERT_EQ(Talk(Load(WithKey({}, "device", kDeviceKey)), &client), "");
  EXPECT_EQ(transport_->psk_identity(), "device");
}

}  // namespace
}  // namespace skein::net::tls_fixture
