#include "broker/connectors/io/stream.h"

#include <string>

namespace skein::connectors {

bool Stream::Read(Client* client, TimeMs now, bool wanted) {
  constexpr int kReadsATurn = 8;
  char buffer[32u << 10];
  reading_ = wanted;
  for (int i = 0; wanted && i < kReadsATurn; ++i) {
    const net::IoResult got =
        tls_ ? tls_->Read(buffer, sizeof buffer) : net::Read(fd_.get(), buffer, sizeof buffer);
    if (got.status != net::IoStatus::kOk) {
      Fail(client, got);
      return false;
    }
    client->Receive({buffer, got.bytes}, now);
    if (!tls_ && got.bytes < sizeof buffer) return false;
  }
  return wanted;
}

// An error is left to Read(), which may find a DISCONNECT that says why.
void Stream::Write(Client* client) {
  std::string& output = client->output();
  net::IoResult wrote = tls_ ? tls_->Flush() : net::IoResult{net::IoStatus::kOk};
  size_t done = 0;
  for (; wrote.status == net::IoStatus::kOk && done < output.size(); done += wrote.bytes) {
    const iovec rest{output.data() + done, output.size() - done};
    wrote = tls_ ? tls_->Write(&rest, 1) : net::Writev(fd_.get(), &rest, 1);
  }
  output.erase(0, done);
  if (!reading_) Fail(client, wrote);
  const bool writing = tls_ ? tls_->wants_write() : !output.empty();
  Watch((reading_ ? uint32_t{EPOLLIN} : 0) | (writing ? uint32_t{EPOLLOUT} : 0));
}

// Without a watch the socket is still looked at ten times a second.
void Stream::Watch(uint32_t events) {
  if (events == watched_) return;
  if (watched_ != 0) loop_.Remove(fd_.get());
  watched_ = events != 0 && loop_.Add(fd_.get(), events, 0) ? events : 0;
}

void Stream::Fail(Client* client, const net::IoResult& result) const {
  if (result.status == net::IoStatus::kClosed)
    client->Fail({Verdict::kLater, "the connection was closed"});
  if (result.status != net::IoStatus::kError) return;
  if (tls_ && !tls_->failure().empty())
    client->Fail({Verdict::kBadTarget, std::string(tls_->failure())});
  client->Fail({Verdict::kLater, net::ErrnoText(result.error)});
}

}  // namespace skein::connectors
