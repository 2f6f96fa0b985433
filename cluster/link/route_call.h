// One call of Peer.ReplicateRoutes, made by either node.
//
// Purpose: writes the frames that a link's queues have and reads the peer's, on gRPC's asynchronous
// API. Reading never waits for writing. For route_service.cc only. Thread: confined to the thread
// that runs the completion queue. Life: it may be deleted when done(), and not before.
#pragma once

#include <google/protobuf/arena.h>

#include <array>
#include <cstddef>
#include <memory>
#include <string>

#include "cluster/link/grpc_parts.h"
#include "cluster/link/route_queues.h"
#include "cluster/link/route_service.h"

namespace skein::cluster {

// A link whose stream is open or expected.
struct OpenRouteLink {
  RouteLink is;
  std::shared_ptr<RouteQueues> queues;
};

class RouteCall {
 public:
  // The tag of one kind of operation on the completion queue.
  struct Operation {
    RouteCall* call = nullptr;
    bool pending = false;
  };

  RouteCall() = default;
  RouteCall(const RouteCall&) = delete;
  RouteCall& operator=(const RouteCall&) = delete;
  virtual ~RouteCall() = default;

  // The queue has returned one of this call's tags.
  void OnCompleted(Operation* operation, bool ok);
  // Starts the write and the read that the queues allow, or ends the call if they are closed.
  void Pump();
  bool done() const {
    return ended_ && !start_.pending && !read_.pending && !write_.pending && !finish_.pending;
  }
  // Null: a caller that has not been accepted.
  const OpenRouteLink* link() const { return link_.get(); }

 protected:
  static void* Begin(Operation* operation) {
    operation->pending = true;
    return operation;
  }
  // Closes the queues and tells the link that the stream has ended, once.
  void Report(RouteEvent event, std::string why);

  std::unique_ptr<OpenRouteLink> link_;
  Operation start_{this};
  Operation finish_{this};
  bool ended_ = false;

 private:
  virtual void OnStarted(bool ok) = 0;
  virtual void OnFinished() = 0;
  virtual void Read(v1::RouteFrame* frame, void* tag) = 0;
  virtual void Write(const v1::RouteFrame& frame, void* tag) = 0;
  // Makes all pending operations complete.
  virtual void Cancel() = 0;

  // A frame and its memory. On the heap, each route would cost three allocations.
  class Frame {
   public:
    v1::RouteFrame* operator->() const { return frame_; }
    v1::RouteFrame& operator*() const { return *frame_; }
    void Clear() {
      arena_.Reset();
      frame_ = Make();
    }

   private:
    v1::RouteFrame* Make() {
      return google::protobuf::Arena::CreateMessage<v1::RouteFrame>(&arena_);
    }

    alignas(std::max_align_t) std::array<char, 16 << 10> first_block_{};
    google::protobuf::Arena arena_{first_block_.data(), first_block_.size()};
    v1::RouteFrame* frame_ = Make();
  };

  void End();
  void WriteFrame();
  void OnFrameRead();

  Operation read_{this};
  Operation write_{this};
  Frame in_;
  Frame out_;
  bool reported_ = false;
};

// The call of the node that has opened the link.
class OutgoingRouteCall final : public RouteCall {
 public:
  OutgoingRouteCall(std::unique_ptr<OpenRouteLink> link, const Credentials& credentials,
                    grpc::CompletionQueue* queue);

 private:
  void OnStarted(bool ok) override;
  void OnFinished() override;
  void Read(v1::RouteFrame* frame, void* tag) override { stream_->Read(frame, tag); }
  void Write(const v1::RouteFrame& frame, void* tag) override { stream_->Write(frame, tag); }
  void Cancel() override { context_.TryCancel(); }

  const std::unique_ptr<v1::Peer::Stub> stub_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<v1::RouteFrame, v1::RouteFrame>> stream_;
  grpc::Status status_;
};

// Waits for the next caller.
class IncomingRouteCall final : public RouteCall {
 public:
  // Returns the link that the caller belongs to. If it returns null, the call is refused unread.
  using Admit = std::function<std::unique_ptr<OpenRouteLink>(const grpc::ServerContext& caller)>;

  IncomingRouteCall(PeerService* service, grpc::ServerCompletionQueue* queue, Admit admit);

 private:
  void OnStarted(bool ok) override;
  void OnFinished() override {}
  void Read(v1::RouteFrame* frame, void* tag) override { stream_.Read(frame, tag); }
  void Write(const v1::RouteFrame& frame, void* tag) override { stream_.Write(frame, tag); }
  void Cancel() override;

  const Admit admit_;
  grpc::ServerContext context_;
  grpc::ServerAsyncReaderWriter<v1::RouteFrame, v1::RouteFrame> stream_{&context_};
};

}  // namespace skein::cluster
