set(files etcd/etcd skein/catalog/v1/users skein/cluster/v1/peer skein/cluster/v1/routes skein/entries/v1/catalog_mail
  skein/entries/v1/entries skein/storage/v1/record skein/storage/v1/state)
set(out "${CMAKE_CURRENT_BINARY_DIR}")

# Each generated source is compiled through a small one, FILE.cc, that includes it as a system header: it is not ours to warn about.
# The small one also renames its two static arrays, so that several generated sources fit into one unit.
foreach(file IN LISTS files)
  string(MAKE_C_IDENTIFIER "${file}" name)
  file(CONFIGURE OUTPUT "${file}.cc" @ONLY CONTENT [[#include <@file@.pb.h>
#define schemas schemas_@name@
#define file_default_instances instances_@name@
#include <@file@.pb.cc>
#undef schemas
#undef file_default_instances
]])
  list(APPEND protos "${CMAKE_CURRENT_SOURCE_DIR}/${file}.proto")
  list(APPEND generated "${out}/${file}.pb.cc" "${out}/${file}.pb.h" "${out}/${file}.grpc.pb.cc" "${out}/${file}.grpc.pb.h")
endforeach()
file(CONFIGURE OUTPUT services.cc CONTENT "#include <etcd/etcd.grpc.pb.cc>\n#include <skein/cluster/v1/peer.grpc.pb.cc>\n")

add_custom_command(
  OUTPUT ${generated}
  COMMAND protobuf::protoc "--proto_path=${CMAKE_CURRENT_SOURCE_DIR}" "--cpp_out=${out}" "--grpc_out=${out}"
          "--plugin=protoc-gen-grpc=$<TARGET_FILE:gRPC::grpc_cpp_plugin>" ${protos}
  DEPENDS ${protos}
  VERBATIM)
add_custom_target(skein_generated DEPENDS ${generated})

skein_library(storage_proto UNIT adapters
  SOURCES "${out}/skein/storage/v1/record.cc" "${out}/skein/storage/v1/state.cc"
  PUBLIC_DEPS protobuf::libprotobuf)

# The values of the broker's own entries, and the catalog's mail.
skein_library(entries_proto UNIT adapters
  SOURCES "${out}/skein/entries/v1/entries.cc"
  COLD_SOURCES "${out}/skein/entries/v1/catalog_mail.cc"
  PUBLIC_DEPS protobuf::libprotobuf)

# Messages and services: the links between nodes, and etcd's.
skein_library(cluster_proto UNIT adapters
  SOURCES "${out}/skein/cluster/v1/peer.cc" "${out}/skein/cluster/v1/routes.cc"
  COLD_SOURCES "${out}/etcd/etcd.cc" "${out}/services.cc"
  PUBLIC_DEPS protobuf::libprotobuf gRPC::grpc++)

# Built-in users and roles.
skein_library(users_proto UNIT adapters SOURCES "${out}/skein/catalog/v1/users.cc" PUBLIC_DEPS protobuf::libprotobuf)
