# Generated code is not ours to warn about: no skein_flags.
set(storage_protos skein/storage/v1/record.proto skein/storage/v1/state.proto)
add_library(skein_storage_proto STATIC)
target_link_libraries(skein_storage_proto PUBLIC protobuf::libprotobuf)
target_include_directories(skein_storage_proto SYSTEM PUBLIC "${CMAKE_CURRENT_BINARY_DIR}")
foreach(file IN LISTS storage_protos)
  string(REPLACE .proto .pb base "${file}")
  set(outputs "${CMAKE_CURRENT_BINARY_DIR}/${base}.cc" "${CMAKE_CURRENT_BINARY_DIR}/${base}.h")
  add_custom_command(
    OUTPUT ${outputs}
    COMMAND protobuf::protoc "--proto_path=${CMAKE_CURRENT_SOURCE_DIR}" "--cpp_out=${CMAKE_CURRENT_BINARY_DIR}"
            "${CMAKE_CURRENT_SOURCE_DIR}/${file}"
    DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/${file}" skein/storage/v1/record.proto
    VERBATIM)
  target_sources(skein_storage_proto PRIVATE ${outputs})
endforeach()
set_target_properties(skein_storage_proto PROPERTIES UNITY_BUILD OFF)
add_library(skein::storage_proto ALIAS skein_storage_proto)

# The values of the broker's own entries, and the catalog's mail.
add_library(skein_entries_proto STATIC)
target_link_libraries(skein_entries_proto PUBLIC protobuf::libprotobuf)
target_include_directories(skein_entries_proto SYSTEM PUBLIC "${CMAKE_CURRENT_BINARY_DIR}")
foreach(file IN ITEMS skein/entries/v1/entries skein/entries/v1/catalog_mail)
  set(outputs "${CMAKE_CURRENT_BINARY_DIR}/${file}.pb.cc" "${CMAKE_CURRENT_BINARY_DIR}/${file}.pb.h")
  add_custom_command(
    OUTPUT ${outputs}
    COMMAND protobuf::protoc "--proto_path=${CMAKE_CURRENT_SOURCE_DIR}" "--cpp_out=${CMAKE_CURRENT_BINARY_DIR}"
            "${CMAKE_CURRENT_SOURCE_DIR}/${file}.proto"
    DEPENDS ${file}.proto skein/entries/v1/entries.proto
    VERBATIM)
  target_sources(skein_entries_proto PRIVATE ${outputs})
endforeach()
set_target_properties(skein_entries_proto PROPERTIES UNITY_BUILD OFF)
add_library(skein::entries_proto ALIAS skein_entries_proto)

# Messages and services: the links between nodes, and etcd's.
add_library(skein_cluster_proto STATIC)
target_link_libraries(skein_cluster_proto PUBLIC protobuf::libprotobuf gRPC::grpc++)
target_include_directories(skein_cluster_proto SYSTEM PUBLIC "${CMAKE_CURRENT_BINARY_DIR}")
foreach(file IN ITEMS skein/cluster/v1/routes skein/cluster/v1/peer etcd/etcd)
  set(base "${CMAKE_CURRENT_BINARY_DIR}/${file}")
  set(outputs ${base}.pb.cc ${base}.pb.h ${base}.grpc.pb.cc ${base}.grpc.pb.h)
  add_custom_command(
    OUTPUT ${outputs}
    COMMAND protobuf::protoc "--proto_path=${CMAKE_CURRENT_SOURCE_DIR}" "--cpp_out=${CMAKE_CURRENT_BINARY_DIR}"
            "--grpc_out=${CMAKE_CURRENT_BINARY_DIR}" "--plugin=protoc-gen-grpc=$<TARGET_FILE:gRPC::grpc_cpp_plugin>"
            "${CMAKE_CURRENT_SOURCE_DIR}/${file}.proto"
    DEPENDS ${file}.proto skein/cluster/v1/routes.proto
    VERBATIM)
  target_sources(skein_cluster_proto PRIVATE ${outputs})
  set_source_files_properties(${base}.pb.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endforeach()
target_compile_options(skein_cluster_proto PRIVATE ${SKEIN_COLD_FLAGS})
# Routes and letters travel as these.
set_source_files_properties("${CMAKE_CURRENT_BINARY_DIR}/skein/cluster/v1/routes.pb.cc"
  "${CMAKE_CURRENT_BINARY_DIR}/skein/cluster/v1/peer.pb.cc" PROPERTIES COMPILE_OPTIONS "$<${as_released}:-O2>")
add_library(skein::cluster_proto ALIAS skein_cluster_proto)

# Built-in users and roles.
set(base "${CMAKE_CURRENT_BINARY_DIR}/skein/catalog/v1/users")
add_custom_command(
  OUTPUT ${base}.pb.cc ${base}.pb.h
  COMMAND protobuf::protoc "--proto_path=${CMAKE_CURRENT_SOURCE_DIR}" "--cpp_out=${CMAKE_CURRENT_BINARY_DIR}"
          "${CMAKE_CURRENT_SOURCE_DIR}/skein/catalog/v1/users.proto"
  DEPENDS skein/catalog/v1/users.proto
  VERBATIM)
add_library(skein_users_proto STATIC ${base}.pb.cc ${base}.pb.h)
target_link_libraries(skein_users_proto PUBLIC protobuf::libprotobuf)
target_include_directories(skein_users_proto SYSTEM PUBLIC "${CMAKE_CURRENT_BINARY_DIR}")
set_target_properties(skein_users_proto PROPERTIES UNITY_BUILD OFF)
add_library(skein::users_proto ALIAS skein_users_proto)
