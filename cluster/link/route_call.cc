#include "cluster/link/route_call.h"

#include <grpcpp/grpcpp.h>

#include <utility>
#include <vector>

#include "cluster/wire/routes.h"

namespace skein::cluster {

void RouteCall::OnCompleted(Operation* operation, bool ok) {
  operation->pending = false;
  if (operation == &start_) {
    OnStarted(ok);
  } else if (operation == &finish_) {
    OnFinished();
    End();
  } else if (!ok) {
    End();
  } else if (operation == &read_ && !ended_) {
    OnFrameRead();
  }
  Pump();
}

void RouteCall::Pump() {
  if (ended_ || link_ == nullptr) return;
  if (link_->queues->closed()) return End();
  if (start_.pending) return;
  if (!write_.pending) WriteFrame();
  if (!read_.pending && link_->queues->HasRoom()) Read(&*in_, Begin(&read_));
}

void RouteCall::WriteFrame() {
  std::vector<shard::RouteBatch> batches = link_->queues->NextFrame();
  if (batches.empty()) return;
  for (shard::RouteBatch& batch : batches)
    EncodeRouteBatch(&batch, out_->add_batches());
  Write(*out_, Begin(&write_));  // serializes it
  link_->is.count_bytes(0, static_cast<uint64_t>(out_->GetCachedSize()));
  out_.Clear();
}

void RouteCall::OnFrameRead() {
  link_->is.count_bytes(in_->ByteSizeLong(), 0);
  for (v1::RouteBatch& in : *in_->mutable_batches()) {
    shard::RouteBatch batch;
    if (!DecodeRouteBatch(&in, link_->is.hello.partitions(), &batch) ||
        !link_->queues->Add(std::move(batch))) {
      Report(RouteEvent::kDistrusted, "a batch of routes that makes no sense");
      return End();
    }
  }
  in_.Clear();
}

void RouteCall::End() {
  if (!std::exchange(ended_, true)) Cancel();
}

void RouteCall::Report(RouteEvent event, std::string why) {
  if (std::exchange(reported_, true)) return;
  link_->queues->Close();
  link_->is.on_event(event, std::move(why));
}

OutgoingRouteCall::OutgoingRouteCall(std::unique_ptr<OpenRouteLink> link,
                                     const Credentials& credentials, grpc::CompletionQueue* queue)
    : stub_(v1::Peer::NewStub(ChannelTo(link->is.address, credentials, link->is.peer))) {
  link_ = std::move(link);
  Introduce(link_->is.hello, &context_);
  stream_ = stub_->AsyncReplicateRoutes(&context_, queue, Begin(&start_));
}

// Finish() is called at the start: after Cancel() the status would no longer name the cause. Pump()
// comes first, so that the first read, and not Finish(), waits for the peer's metadata.
void OutgoingRouteCall::OnStarted(bool ok) {
  if (ok) Pump();
  stream_->Finish(&status_, Begin(&finish_));
  ended_ |= !ok;
}

void OutgoingRouteCall::OnFinished() {
  const bool cancelled = status_.error_code() == grpc::StatusCode::CANCELLED;
  Report(RouteEvent::kEnded, cancelled ? "" : status_.error_message());
}

IncomingRouteCall::IncomingRouteCall(PeerService* service, grpc::ServerCompletionQueue* queue,
                                     Admit admit)
    : admit_(std::move(admit)) {
  service->RequestReplicateRoutes(&context_, &stream_, queue, queue, Begin(&start_));
}

void IncomingRouteCall::OnStarted(bool ok) {
  if (ok) link_ = admit_(context_);
  if (link_ != nullptr) return link_->is.on_event(RouteEvent::kAccepted, {});
  ended_ = true;
  if (!ok) return;  // the server has shut down
  stream_.Finish({grpc::StatusCode::FAILED_PRECONDITION, "no link expects this route stream"},
                 Begin(&finish_));
}

void IncomingRouteCall::Cancel() {
  context_.TryCancel();
  Report(RouteEvent::kEnded, {});
}

}  // namespace skein::cluster
