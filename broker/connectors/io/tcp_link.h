// To a remote broker by TCP or TLS.
//
// Purpose: each attempt resolves the name and reads the certificates anew. The system's resolver
// cannot be interrupted, so it has a thread that nothing waits for, one at a time. Thread: see
// Link.
#pragma once

#include <future>
#include <optional>

#include "broker/connectors/io/stream.h"
#include "broker/connectors/link.h"
#include "broker/connectors/spec.h"

namespace skein::connectors {

class TcpLink final : public Link {
 public:
  static constexpr int kConnectMs = 5'000;  // for each address of a name

  // What is wrong with the URLs.
  static absl::Status Check(const Spec& spec);

  TcpLink(const Spec& spec, net::EventLoop* loop) : spec_(spec), loop_(*loop) {}

  void Open() override;
  bool Read(Client* client, TimeMs now, bool wanted) override;
  void Write(Client* client) override {
    if (stream_) stream_->Write(client);
  }
  void Close() override { stream_.reset(); }

 private:
  struct Address {
    net::Endpoint endpoint;
    bool tls = false;
  };
  static std::optional<Address> Parse(std::string_view url);
  void OnDialed(Client* client);

  const Spec& spec_;
  net::EventLoop& loop_;
  size_t attempts_ = 0;
  Address address_;
  std::future<absl::StatusOr<net::Fd>> dialing_;
  std::optional<Stream> stream_;
};

}  // namespace skein::connectors
