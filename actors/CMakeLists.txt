add_library(synod STATIC
  role/client_session.cpp
  role/cluster.cpp
  role/digest.cpp
  role/disk.cpp
  role/durable_message.cpp
  role/error_text.cpp
  role/explained.cpp
  role/message_types.cpp
  role/operation_buffer.cpp
  role/options.cpp
  role/progress.cpp
  role/record.cpp
  role/record_window.cpp
  role/redis_text.cpp
  role/robust.cpp
  role/state_machine.cpp
  role/upheld.cpp
  role/user_table.cpp
  acceptor/accepted.cpp
  acceptor/acceptor.cpp
  acceptor/acceptor_role.cpp
  acceptor/durable_answers.cpp
  acceptor/log/log.cpp
  acceptor/log/recovery.cpp
  acceptor/log/segments.cpp
  acceptor/surviving_slots.cpp
  leader/cluster_clock.cpp
  leader/commander.cpp
  leader/leader.cpp
  leader/leader_lease.cpp
  leader/leader_peers.cpp
  leader/leader_role.cpp
  leader/leadership.cpp
  leader/pvalues.cpp
  leader/recovery.cpp
  leader/scout.cpp
  replica/catch_up.cpp
  replica/decisions.cpp
  replica/execution.cpp
  replica/learner.cpp
  replica/log_clock.cpp
  replica/proposer.cpp
  replica/read_rounds.cpp
  replica/reads.cpp
  replica/replica.cpp
  replica/replica_role.cpp
  replica/request_table.cpp
  replica/requests.cpp
  replica/sessions.cpp
  replica/snapshot_copy.cpp
  replica/snapshot_file.cpp
  replica/snapshot_serving.cpp
  replica/snapshots.cpp
  replica/snapshotting.cpp
  replica/upkeep.cpp
  replica/key_value/entry.cpp
  replica/key_value/information.cpp
  replica/key_value/key_value.cpp
  replica/key_value/keys.cpp
  replica/key_value/machine.cpp
  replica/key_value/snapshot.cpp
  replica/key_value/store.cpp
  replica/key_value/strings.cpp
  client/client.cpp
  gateway/client_commands.cpp
  gateway/command_table.cpp
  gateway/connection.cpp
  gateway/gateway.cpp
  gateway/gateway_replica.cpp
  gateway/gateway_role.cpp
  gateway/gateway_views.cpp
  gateway/local_commands.cpp
  gateway/replies.cpp
  gateway/resp.cpp
  gateway/transaction.cpp
  node/built_in.cpp
  node/cluster_file.cpp
  node/command_line.cpp
  node/config_files.cpp
  node/credentials.cpp
  node/logging.cpp
  node/process.cpp
  node/run.cpp
  node/service_manager.cpp
  node/terminal_progress.cpp
  node/data_directory.cpp
  node/disk_ring.cpp
  node/local_disk.cpp
  node/local_file.cpp
  node/restore.cpp
  node/verify.cpp
  node/connector.cpp
  node/door.cpp
  node/loop_clock.cpp
  node/loop_scheduler.cpp
  node/socket_server.cpp
  node/tcp.cpp
  node/turned_away.cpp
  node/transport/basp_codec.cpp
  node/transport/basp_link.cpp
  node/transport/cluster_keys.cpp
  node/transport/link_broker.cpp
  node/transport/link_handshake.cpp
  node/transport/link_middleman.cpp
  node/transport/link_socket.cpp
  node/transport/tls_stream.cpp
  node/actor_directory.cpp
  node/agreement.cpp
  node/change.cpp
  node/greeting.cpp
  node/join.cpp
  node/known_nodes.cpp
  node/membership.cpp
  node/node.cpp
  node/node_changes.cpp
  node/node_members.cpp)
add_library(synod::synod ALIAS synod)
target_link_libraries(synod PUBLIC synod_messages spdlog::spdlog absl::flat_hash_set PRIVATE synod::caf_io synod::crypto synod::ssl synod::toml synod::uring synod::uv $<BUILD_INTERFACE:CLI11::CLI11>)
target_precompile_headers(synod REUSE_FROM synod_messages)
set_source_files_properties(node/tcp.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON COMPILES_ALONE ON) # The kernel's <linux/tcp.h> excludes libc's.
synod_unity(synod 13)

# What users include: the contract of roles and state machines, and what main() calls.
set(api role/backoff.hpp role/client_session.hpp role/cluster.hpp role/definition.hpp role/disk.hpp role/environment.hpp role/flow_control.hpp role/operation_buffer.hpp role/options.hpp
  role/peers.hpp role/progress.hpp role/redis_text.hpp role/registry.hpp role/remote_actors.hpp role/robust.hpp role/sockets.hpp role/state_machine.hpp role/upheld.hpp
  client/client.hpp node/built_in.hpp node/run.hpp)
list(TRANSFORM api PREPEND ${SYNOD_INCLUDE}/synod/actors/)
target_sources(synod PUBLIC FILE_SET api TYPE HEADERS BASE_DIRS ${SYNOD_INCLUDE} FILES ${api})
