#include "cluster/link/stream.h"

#include <grpcpp/grpcpp.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <chrono>
#include <utility>

#include "absl/strings/str_replace.h"
#include "broker/base/mutex.h"
#include "cluster/link/grpc_parts.h"

namespace skein::cluster {
namespace {

constexpr int kKeepAliveMs = 3'000;
constexpr int kKeepAliveTimeoutMs = 3'000;
constexpr int kHandshakeMs = 5'000;
constexpr int kStreamsAConnection = 64;  // a link, or questions
// The largest PUBLISH there can be, and what goes with it.
constexpr int kMostMessageBytes = (256 + 16) << 20;
// Ends with "-bin", so that it may hold any bytes.
constexpr const char* kHelloKey = "skeinmq-hello-bin";

// "ipv4:192.0.2.7:7001" or "ipv6:%5B2001:db8::7%5D:7001", without the scheme and the escapes.
std::string AddressOf(std::string uri) {
  uri.erase(0, uri.find(':') + 1);
  return absl::StrReplaceAll(uri, {{"%5B", "["}, {"%5D", "]"}, {"%25", "%"}});
}

class ServerStream final : public Stream, public grpc::ServerBidiReactor<v1::Frame, v1::Frame> {
 public:
  explicit ServerStream(Post post) : post_(std::move(post)) {}

  // Nothing may be started after the end: what it would report could come after kDone.
  void Read() override {
    if (!ended_) StartRead(&in);
  }
  void Write() override {
    if (!ended_) StartWrite(&out);
  }
  void End() override {
    if (std::exchange(ended_, true)) return;
    Finish(grpc::Status::OK);
  }

  void OnReadDone(bool ok) override { post_(this, ok ? Event::kRead : Event::kReadFailed); }
  void OnWriteDone(bool ok) override { post_(this, ok ? Event::kWritten : Event::kWriteFailed); }
  void OnDone() override { post_(this, Event::kDone); }

 private:
  const Post post_;
  bool ended_ = false;  // the owner's thread
};

// Reads one question, if `refusal` is empty, and answers it.
class QuestionReader final : public grpc::ServerReadReactor<v1::Question> {
 public:
  QuestionReader(std::string node, const std::string& refusal, const QuestionTaker& taker,
                 v1::Answer* answer)
      : node_(std::move(node)), taker_(taker), answer_(answer) {
    if (refusal.empty()) {
      StartRead(&question_);
    } else {
      Reply(refusal);
    }
  }
  void OnReadDone(bool ok) override {
    if (!ok) return Reply("no question came");
    taker_.take({node_, &question_, answer_, [this](const auto& refusal) { Reply(refusal); }});
  }
  void OnDone() override { delete this; }

 private:
  void Reply(const std::string& refusal) {
    Finish(refusal.empty() ? grpc::Status::OK
                           : grpc::Status(grpc::StatusCode::FAILED_PRECONDITION, refusal));
  }

  const std::string node_;
  const QuestionTaker& taker_;
  v1::Answer* const answer_;
  v1::Question question_;
};

class Service final : public PeerService {
 public:
  Service(Stream::Post post, QuestionTaker taker)
      : post_(std::move(post)), taker_(std::move(taker)) {}

  grpc::ServerBidiReactor<v1::Frame, v1::Frame>* Link(
      grpc::CallbackServerContext* context) override {
    auto* const stream = new ServerStream(post_);  // the owner deletes it after kDone
    stream->names = NamesOf(*context);
    stream->hello = HelloOf(*context);
    post_(stream, Stream::Event::kOpened);
    return stream;
  }

  grpc::ServerReadReactor<v1::Question>* Ask(grpc::CallbackServerContext* context,
                                             v1::Answer* answer) override {
    const v1::Hello hello = HelloOf(*context);
    return new QuestionReader(hello.node(), taker_.doubt(hello, NamesOf(*context)), taker_, answer);
  }

 private:
  const Stream::Post post_;
  const QuestionTaker taker_;
};

class Server final : public StreamServer {
 public:
  Server(Stream::Post post, QuestionTaker taker) : service_(std::move(post), std::move(taker)) {}
  ~Server() override { Shutdown(); }

  bool Start(const Credentials& credentials) {
    using Type = grpc::ServerBuilder::experimental_type::ExternalConnectionType;
    grpc::ServerBuilder builder;
    credentials_ = ServerCredentialsOf(credentials);
    acceptor_ = builder.experimental().AddExternalConnectionAcceptor(Type::FROM_FD, credentials_);
    builder.RegisterService(&service_);
    builder.SetMaxReceiveMessageSize(kMostMessageBytes);
    builder.AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, kHandshakeMs);
    builder.AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS, kStreamsAConnection);
    builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepAliveMs);
    builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kKeepAliveTimeoutMs);
    builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 1'000);
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);
    queue_ = builder.AddCompletionQueue();
    server_ = builder.BuildAndStart();
    if (server_ == nullptr) return false;
    routes_ = RunRoutes(&service_, queue_.get(), credentials);
    return true;
  }
  void Adopt(net::Fd fd) override {
    // gRPC does not give up a connection, even at shutdown, while a write to it is blocked.
    const unsigned patience_ms = kKeepAliveMs + kKeepAliveTimeoutMs;
    ::setsockopt(fd.get(), IPPROTO_TCP, TCP_USER_TIMEOUT, &patience_ms, sizeof patience_ms);
    grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
    connection.fd = fd.Release();
    acceptor_->HandleNewConnection(&connection);
  }
  RouteService& routes() override { return *routes_; }
  void Shutdown() override {
    if (server_ == nullptr) return;
    routes_->EndStreams();
    server_->Shutdown(std::chrono::system_clock::now());
    routes_->Join();
  }

 private:
  std::shared_ptr<grpc::ServerCredentials> credentials_;
  Service service_;
  std::unique_ptr<grpc::ServerCompletionQueue> queue_;
  std::unique_ptr<RouteService> routes_;
  std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> acceptor_;
  std::unique_ptr<grpc::Server> server_;
};

class ClientStream final : public Stream, public grpc::ClientBidiReactor<v1::Frame, v1::Frame> {
 public:
  ClientStream(v1::Peer::Stub* stub, const v1::Hello& self, Post post) : post_(std::move(post)) {
    Introduce(self, &context_);
    stub->async()->Link(&context_, this);
    AddHold();  // reads and writes are started from outside of the callbacks
    StartCall();
  }

  // Nothing may be started after the end: what it would report could come after kDone.
  void Read() override {
    if (!ended_) StartRead(&in);
  }
  void Write() override {
    if (!ended_) StartWrite(&out);
  }
  void End() override {
    if (std::exchange(ended_, true)) return;
    context_.TryCancel();
    RemoveHold();
  }

  void OnReadDone(bool ok) override {
    if (ok && address.empty()) address = AddressOf(context_.peer());
    post_(this, ok ? Event::kRead : Event::kReadFailed);
  }
  void OnWriteDone(bool ok) override { post_(this, ok ? Event::kWritten : Event::kWriteFailed); }
  void OnDone(const grpc::Status& status) override {
    error = status.error_message();
    post_(this, Event::kDone);
  }

 private:
  const Post post_;
  grpc::ClientContext context_;
  bool ended_ = false;  // the owner's thread
};

// One question on its way, until there is an answer or none.
class QuestionWriter final : public grpc::ClientWriteReactor<v1::Question> {
 public:
  QuestionWriter(std::shared_ptr<v1::Peer::Stub> stub, const v1::Hello& hello,
                 const v1::Question& question, int ms, Asker::Done done)
      : stub_(std::move(stub)), question_(question), done_(std::move(done)) {
    Introduce(hello, &context_);
    context_.set_deadline(std::chrono::system_clock::now() + std::chrono::milliseconds(ms));
    stub_->async()->Ask(&context_, &answer_, this);
    StartWriteLast(&question_, grpc::WriteOptions());
    StartCall();
  }
  void OnDone(const grpc::Status& status) override {
    const Asker::Done done = std::move(done_);
    const v1::Answer answer = std::move(answer_);
    // First: the asker may let go of the channel once it is told, and gRPC aborts when its last
    // channel ends on one of its own threads.
    delete this;
    done(status.ok() ? &answer : nullptr, status.error_message());
  }

 private:
  const std::shared_ptr<v1::Peer::Stub> stub_;
  grpc::ClientContext context_;
  const v1::Question question_;
  v1::Answer answer_;
  Asker::Done done_;
};

// Replaces its channel when the certificates have been renewed. Any thread.
class QuestionAsker final : public Asker {
 public:
  QuestionAsker(std::string address, Credentials credentials, std::string name)
      : address_(std::move(address)),
        credentials_(std::move(credentials)),
        name_(std::move(name)) {}

  void Ask(const v1::Hello& hello, const v1::Question& question, int ms, Done done) override {
    new QuestionWriter(Stub(), hello, question, ms, std::move(done));  // deletes itself
  }

 private:
  std::shared_ptr<v1::Peer::Stub> Stub() {
    const MutexLock lock(mutex_);
    if (const auto set = credentials_.current(); std::exchange(set_, set) != set)
      stub_ = v1::Peer::NewStub(ChannelTo(address_, credentials_, name_));
    return stub_;
  }

  const std::string address_;
  const Credentials credentials_;
  const std::string name_;
  Mutex mutex_;
  std::shared_ptr<const Credentials::Set> set_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<v1::Peer::Stub> stub_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

void Introduce(const v1::Hello& hello, grpc::ClientContext* context) {
  context->AddMetadata(kHelloKey, hello.SerializeAsString());
}

v1::Hello HelloOf(const grpc::ServerContextBase& context) {
  v1::Hello hello;
  const auto found = context.client_metadata().find(kHelloKey);
  if (found == context.client_metadata().end() ||
      !hello.ParseFromArray(found->second.data(), static_cast<int>(found->second.size())))
    return {};
  return hello;
}

std::vector<std::string> NamesOf(const grpc::ServerContextBase& context) {
  std::vector<std::string> names;
  for (const grpc::string_ref& name :
       context.auth_context()->FindPropertyValues(GRPC_X509_SAN_PROPERTY_NAME))
    names.emplace_back(name.data(), name.size());
  return names;
}

std::shared_ptr<grpc::Channel> ChannelTo(const std::string& address, const Credentials& given,
                                         const std::string& name) {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(kMostAnswerBytes + 1024);  // and its status
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepAliveMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kKeepAliveTimeoutMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 500);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 1'000);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, 1'000);
  // Peers of one address must not share a connection that another process's end has broken.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  std::shared_ptr<grpc::ChannelCredentials> credentials = grpc::InsecureChannelCredentials();
  if (const auto set = given.current(); !set->pem.cert.empty()) {
    credentials = grpc::SslCredentials({set->pem.ca, set->pem.key, set->pem.cert});
    if (!name.empty()) arguments.SetSslTargetNameOverride(name);
  }
  return grpc::CreateCustomChannel(address, credentials, arguments);
}

std::unique_ptr<StreamServer> ServeStreams(const Credentials& credentials, Stream::Post post,
                                           QuestionTaker taker) {
  auto server = std::make_unique<Server>(std::move(post), std::move(taker));
  if (!server->Start(credentials)) return nullptr;
  return server;
}

Stream* DialStream(const std::string& address, const Credentials& credentials,
                   const std::string& name, const v1::Hello& hello, Stream::Post post) {
  // The call keeps the channel, so it may outlive the stub.
  const auto stub = v1::Peer::NewStub(ChannelTo(address, credentials, name));
  return new ClientStream(stub.get(), hello, std::move(post));
}

std::shared_ptr<Asker> MakeAsker(const std::string& address, const Credentials& credentials,
                                 const std::string& name) {
  return std::make_shared<QuestionAsker>(address, credentials, name);
}

}  // namespace skein::cluster
