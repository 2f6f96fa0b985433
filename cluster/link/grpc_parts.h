// What the gRPC calls between nodes share.
//
// Purpose: the service's type, channels, and who is calling. For .cc files of this folder only,
// since it brings in gRPC's headers. Thread: any.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cluster/link/route_service.h"
#include "cluster/link/stream.h"
#include "skein/cluster/v1/peer.grpc.pb.h"

namespace skein::cluster {

// ReplicateRoutes runs on a completion queue of its own, so that a SUBACK does not depend on how
// gRPC schedules the threads of its callbacks (docs/adr/0013).
using PeerService = v1::Peer::WithAsyncMethod_ReplicateRoutes<
    v1::Peer::WithCallbackMethod_Link<v1::Peer::WithCallbackMethod_Ask<v1::Peer::Service>>>;

// Returns a channel with a connection of its own, which keeps the certificates that are in force
// now. For `name` see DialStream().
std::shared_ptr<grpc::Channel> ChannelTo(const std::string& address, const Credentials& given,
                                         const std::string& name);

// The result has to outlive the server.
std::shared_ptr<grpc::ServerCredentials> ServerCredentialsOf(const Credentials& credentials);

void Introduce(const v1::Hello& hello, grpc::ClientContext* context);
// Empty if the caller has not introduced itself.
v1::Hello HelloOf(const grpc::ServerContextBase& context);
// Returns the names in the caller's certificate.
std::vector<std::string> NamesOf(const grpc::ServerContextBase& context);

// Needs a server that has started with the service and the queue; both outlive the result.
std::unique_ptr<RouteService> RunRoutes(PeerService* service, grpc::ServerCompletionQueue* queue,
                                        Credentials credentials);

}  // namespace skein::cluster
