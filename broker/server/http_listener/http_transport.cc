#include "broker/server/http_listener/http_transport.h"

#include <utility>

#include "broker/server/http_listener/gateway.h"

namespace skein::http {
namespace {

class HttpTransport final : public shard::CallerTransport {
 public:
  HttpTransport(std::shared_ptr<const ListenerOptions> options,
                std::unique_ptr<net::Transport> below, int fd)
      : options_(options), gateway_(std::move(options)), below_(std::move(below)), fd_(fd) {}

  net::IoResult Read(char* buffer, size_t size) override;
  net::IoResult Write(const iovec* parts, int count) override;
  net::IoResult Flush() override;
  Progress Advance(TimeMs now) override;
  void Shutdown() override;

  std::vector<shard::ReplyKey> KeysFor(size_t entry) const override {
    return gateway_.KeysFor(entry);
  }
  void Deliver(std::string_view topic, ParsedMessage* message) override {
    gateway_.Deliver(topic, message);
  }
  void DeliverRetained(const mqtt::MessagePtr& message) override {
    gateway_.DeliverRetained(message);
  }
  void EndRead() override { gateway_.EndRead(); }
  bool Parse(const shard::CallerFormats& formats, int64_t* budget) override {
    return gateway_.Parse(formats, budget);
  }
  void EndAfterResponse(TimeMs idle_until) override { gateway_.EndAfterResponse(idle_until); }

  bool wants_write() const override {
    return !gateway_.output().empty() || (below_ != nullptr && below_->wants_write());
  }
  bool has_input() const override {
    return gateway_.has_packets() || (below_ != nullptr && below_->has_input());
  }
  bool handshaking() const override { return below_ != nullptr && below_->handshaking(); }
  size_t buffered_bytes() const override { return gateway_.buffered_bytes(); }
  const net::PeerAddress* peer() const override;
  const CertificateIdentity* certificate() const override {
    return below_ == nullptr ? nullptr : below_->certificate();
  }
  std::string_view psk_identity() const override {
    return below_ == nullptr ? std::string_view() : below_->psk_identity();
  }
  uint64_t anchor() const override { return below_ == nullptr ? 0 : below_->anchor(); }
  bool RevokedBy(const net::TlsContext& now) const override {
    return below_ != nullptr && below_->RevokedBy(now);
  }
  std::string_view failure() const override {
    return below_ == nullptr ? std::string_view() : below_->failure();
  }

 private:
  const std::shared_ptr<const ListenerOptions> options_;
  Gateway gateway_;
  const std::unique_ptr<net::Transport> below_;
  const int fd_;
  mutable net::PeerAddress forwarded_;
};

net::IoResult HttpTransport::Read(char* buffer, size_t size) {
  if (!gateway_.has_packets()) {
    const net::IoResult got = net::Read(fd_, below_.get(), buffer, size);
    if (got.status != net::IoStatus::kOk) return got;
    gateway_.OnHttp({buffer, got.bytes});
  }
  const size_t taken = gateway_.TakePackets(buffer, size);
  return {taken > 0 ? net::IoStatus::kOk : net::IoStatus::kWouldBlock, taken};
}

// A response leaves with the Advance() or the Flush() that follows.
net::IoResult HttpTransport::Write(const iovec* parts, int count) {
  size_t taken = 0;
  for (int i = 0; i < count; ++i) {
    gateway_.OnMqtt({static_cast<const char*>(parts[i].iov_base), parts[i].iov_len});
    taken += parts[i].iov_len;
  }
  return {net::IoStatus::kOk, taken};
}

net::IoResult HttpTransport::Flush() {
  if (below_ != nullptr && below_->wants_write()) {
    if (const net::IoResult flushed = below_->Flush(); flushed.status != net::IoStatus::kOk)
      return flushed;
  }
  for (std::string_view rest; !(rest = gateway_.output()).empty();) {
    const iovec part{const_cast<char*>(rest.data()), rest.size()};
    const net::IoResult put = net::Writev(fd_, below_.get(), &part, 1);
    if (put.status != net::IoStatus::kOk) return put;
    gateway_.OnSent(put.bytes);
  }
  return {net::IoStatus::kOk};
}

// A response that leaves may let the next request begin, so the gateway is asked again.
HttpTransport::Progress HttpTransport::Advance(TimeMs now) {
  const Progress progress = gateway_.Advance(now);
  if (progress.next != Progress::Next::kGoOn || gateway_.output().empty()) return progress;
  if (Flush().status == net::IoStatus::kError) return {Progress::Next::kEnd};
  return gateway_.Advance(now);
}

void HttpTransport::Shutdown() {
  gateway_.OnClosed();
  Flush();
  below_ != nullptr ? below_->Shutdown() : net::ShutdownWrite(fd_);
}

const net::PeerAddress* HttpTransport::peer() const {
  const net::PeerAddress* const told = below_ == nullptr ? nullptr : below_->peer();
  if (options_->forwarded_from.empty()) return told;
  const net::PeerAddress proxy = told != nullptr ? *told : net::PeerAddress::Of(fd_);
  forwarded_ = {ForwardedFor(proxy.bytes(), gateway_.forwarded_for(), options_->forwarded_from),
                proxy.port()};
  return &forwarded_;
}

}  // namespace

std::unique_ptr<net::Transport> MakeHttpTransport(std::shared_ptr<const ListenerOptions> options,
                                                  std::unique_ptr<net::Transport> below, int fd) {
  return std::make_unique<HttpTransport>(std::move(options), std::move(below), fd);
}

}  // namespace skein::http
