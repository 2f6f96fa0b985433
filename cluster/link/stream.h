// One gRPC stream to a peer, opened by either side.
//
// Purpose: turns gRPC's callbacks into events for one thread. For .cc files of this folder only.
// Thread: callbacks on gRPC's, which only post; Read(), Write() and End() on the owner's. Life:
// from kOpened (or DialStream()) to kDone, which is the last event; then it may be deleted.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/net/socket.h"
#include "cluster/link/credentials.h"
#include "skein/cluster/v1/peer.pb.h"

namespace skein::cluster {

// Of an answer to a question: the largest payload in Base64, and a page beside it.
inline constexpr int kMostAnswerBytes = (342 + 8) << 20;

class Stream {
 public:
  enum class Event { kOpened, kRead, kReadFailed, kWritten, kWriteFailed, kDone };
  using Post = std::function<void(Stream*, Event)>;

  virtual ~Stream() = default;
  // `in` is filled by the next kRead.
  virtual void Read() = 0;
  // Sends `out`; kWritten says that it may be used again.
  virtual void Write() = 0;
  // Gives it up; kDone follows. May be called again.
  virtual void End() = 0;

  v1::Frame in;
  v1::Frame out;
  v1::Hello hello;                 // of who has dialed us; empty if it has not said so
  std::vector<std::string> names;  // of the dialing peer's certificate
  std::string error;               // at kDone, for people; may be empty
  // Of whom we have dialed, as it was found: "192.0.2.7:7001"; from the first kRead on.
  std::string address;
};

class RouteService;  // route_service.h

// The listening side.
class StreamServer {
 public:
  virtual ~StreamServer() = default;
  // A connection of somebody who speaks gRPC. Any thread, not after Shutdown().
  virtual void Adopt(net::Fd fd) = 0;
  virtual RouteService& routes() = 0;
  virtual void Shutdown() = 0;
};

// A question of a peer. The pointers hold until `reply` is called, once, on any thread; empty: that
// was the answer, else why there is none.
struct AskedQuestion {
  std::string node;  // who asks
  const v1::Question* question = nullptr;
  v1::Answer* answer = nullptr;
  std::function<void(const std::string& refusal)> reply;
};
// Both are called on gRPC's threads and must not wait.
struct QuestionTaker {
  // Before anything of the question is read. names: of the peer's certificate. Empty: it may ask.
  std::function<std::string(const v1::Hello& hello, const std::vector<std::string>& names)> doubt;
  std::function<void(AskedQuestion)> take;
};

// Streams are announced by kOpened. Null: gRPC does not start.
std::unique_ptr<StreamServer> ServeStreams(const Credentials& credentials, Stream::Post post,
                                           QuestionTaker taker);

// Opens a stream on a channel of its own. The caller owns the stream; writing may begin at once.
// name: the peer's node id, which its certificate must have; empty: that of the address.
// hello: who we are.
Stream* DialStream(const std::string& address, const Credentials& credentials,
                   const std::string& name, const v1::Hello& hello, Stream::Post post);

// A way to one peer, over which questions are asked. It has a connection of its own.
class Asker {
 public:
  // nullptr: there is no answer, and `error` says why.
  using Done = std::function<void(const v1::Answer*, const std::string& error)>;
  virtual ~Asker() = default;
  // Calls `done` once, within about `ms`, on a thread of gRPC's.
  virtual void Ask(const v1::Hello& hello, const v1::Question& question, int ms, Done done) = 0;
};

std::shared_ptr<Asker> MakeAsker(const std::string& address, const Credentials& credentials,
                                 const std::string& name);

}  // namespace skein::cluster
