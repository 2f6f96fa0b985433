#include "broker/connectors/io/tcp_link.h"

#include <chrono>
#include <thread>
#include <utility>

#include "broker/net/connect.h"
#include "broker/net/tls_transport.h"

namespace skein::connectors {

std::optional<TcpLink::Address> TcpLink::Parse(std::string_view url) {
  const bool tls = url.starts_with("mqtts://");
  if (!tls && !url.starts_with("mqtt://")) return std::nullopt;
  std::string rest(url.substr(url.find("//") + 2));
  if (rest.find(':') == rest.npos || rest.ends_with(']')) rest += tls ? ":8883" : ":1883";
  const absl::StatusOr<net::Endpoint> endpoint = net::ParseListenUrl("tcp://" + rest);
  if (!endpoint.ok() || endpoint->host.empty() || endpoint->port == 0) return std::nullopt;
  return Address{*endpoint, tls};
}

absl::Status TcpLink::Check(const Spec& spec) {
  for (const std::string& url : spec.url) {
    const std::optional<Address> address = Parse(url);
    if (!address)
      return absl::InvalidArgumentError("url: allowed: mqtt://HOST[:PORT] or mqtts://HOST[:PORT]");
    if (!address->tls && !(spec.ca_file + spec.cert_file + spec.alpn).empty())
      return absl::InvalidArgumentError("url: ca_file, cert_file and alpn need mqtts://");
  }
  return absl::OkStatus();
}

void TcpLink::Open() {
  if (dialing_.valid()) return;
  address_ = Parse(spec_.url[attempts_++ % spec_.url.size()]).value();
  std::packaged_task dial([to = address_.endpoint] { return net::Connect(to, kConnectMs); });
  dialing_ = dial.get_future();
  std::thread(std::move(dial)).detach();
}

void TcpLink::OnDialed(Client* client) {
  absl::StatusOr<net::Fd> fd = dialing_.get();
  if (!fd.ok()) return client->Fail({Verdict::kLater, std::string(fd.status().message())});
  absl::StatusOr<std::unique_ptr<net::Transport>> tls = nullptr;
  if (address_.tls)
    tls = net::MakeClientTransport({spec_.ca_file, spec_.cert_file, spec_.key_file, spec_.alpn},
                                   fd->get(), address_.endpoint.host);
  if (!tls.ok()) return client->Fail({Verdict::kBadTarget, std::string(tls.status().message())});
  stream_.emplace(&loop_, *std::move(fd), *std::move(tls));
}

bool TcpLink::Read(Client* client, TimeMs now, bool wanted) {
  if (dialing_.valid() && dialing_.wait_for(std::chrono::seconds(0)) == std::future_status::ready)
    OnDialed(client);
  return stream_ && stream_->Read(client, now, wanted);
}

}  // namespace skein::connectors
