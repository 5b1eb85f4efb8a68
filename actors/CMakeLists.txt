add_library(synod STATIC)
add_library(synod::synod ALIAS synod)
target_link_libraries(synod PUBLIC synod_messages spdlog::spdlog absl::flat_hash_set PRIVATE synod::caf_io synod::crypto synod::ssl synod::toml synod::uring synod::uv $<BUILD_INTERFACE:CLI11::CLI11>)
target_precompile_headers(synod REUSE_FROM synod_messages)

# This source belongs to no group, because <linux/tcp.h> conflicts with libc's header.
target_sources(synod PRIVATE node/transport/tcp.cpp)
set_source_files_properties(node/transport/tcp.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON)

# Groups that include role/environment.hpp, even indirectly: the actors of the roles, and the code that starts them.
synod_sources(synod node-actors COLD
  node/members/join.cpp node/members/node.cpp node/members/node_changes.cpp node/members/node_members.cpp
  node/process/built_in.cpp node/process/cluster_file.cpp node/process/process.cpp node/process/run.cpp
  node/storage/restore.cpp node/storage/verify.cpp
  node/transport/actor_directory.cpp node/transport/system_config.cpp)
synod_sources(synod other-actors
  role/error_handlers.cpp role/events.cpp role/progress.cpp
  acceptor/acceptor.cpp acceptor/acceptor_role.cpp
  client/client.cpp
  gateway/gateway.cpp gateway/gateway_replica.cpp gateway/gateway_role.cpp gateway/gateway_views.cpp)
synod_sources(synod leader-actors
  leader/commander.cpp leader/leader.cpp leader/leader_acceptors.cpp leader/leader_elections.cpp leader/leader_lease.cpp
  leader/leader_peers.cpp leader/leader_role.cpp leader/scout.cpp)
synod_sources(synod replica-actor
  replica/replica.cpp replica/replica_catch_up.cpp replica/replica_peers.cpp replica/replica_reads.cpp
  replica/replica_requests.cpp replica/replica_role.cpp replica/replica_snapshots.cpp
  replica/key_value/key_value.cpp)

# Groups that do not include role/environment.hpp: the plain classes of the roles, and most of node/.
synod_sources(synod setup COLD
  role/options.cpp role/internal/user_table.cpp
  acceptor/surviving_slots.cpp
  node/members/change.cpp node/members/hello.cpp node/members/membership.cpp node/members/peer_identities.cpp
  node/members/shared_settings.cpp
  node/process/command_line.cpp node/process/config_files.cpp node/process/credentials.cpp node/process/logging.cpp
  node/process/program_options.cpp node/process/service_manager.cpp node/process/terminal_progress.cpp
  node/storage/data_directory.cpp
  node/transport/cluster_keys.cpp node/transport/connector.cpp node/transport/link_handshake.cpp node/transport/peer_listener.cpp
  node/transport/rejected_peers.cpp)
synod_sources(synod other-classes
  role/check_invariant.cpp role/cluster.cpp role/command_table.cpp role/disk.cpp role/redis_text.cpp role/state_machine.cpp
  role/internal/client_session.cpp role/internal/digest.cpp role/internal/durable_message.cpp role/internal/error_text.cpp
  role/internal/explained.cpp role/internal/message_types.cpp role/internal/operation_buffer.cpp role/internal/record.cpp
  role/internal/record_window.cpp
  acceptor/accepted.cpp acceptor/pending_replies.cpp acceptor/log/log.cpp acceptor/log/recovery.cpp acceptor/log/segments.cpp
  leader/cluster_clock.cpp leader/leadership.cpp leader/pvalues.cpp leader/slot_recovery.cpp
  gateway/client_commands.cpp gateway/gateway_commands.cpp gateway/connection.cpp gateway/connection_replies.cpp
  gateway/local_commands.cpp gateway/resp.cpp gateway/transaction.cpp)
synod_sources(synod replica-classes
  replica/catch_up.cpp replica/decisions.cpp replica/execution.cpp replica/learner.cpp replica/log_clock.cpp replica/proposer.cpp
  replica/read_rounds.cpp replica/request_table.cpp replica/sessions.cpp replica/snapshot_copy.cpp replica/snapshot_file.cpp
  replica/snapshot_serving.cpp replica/snapshots.cpp
  replica/key_value/entry.cpp replica/key_value/information.cpp replica/key_value/keys.cpp replica/key_value/machine.cpp
  replica/key_value/snapshot.cpp replica/key_value/store.cpp replica/key_value/strings.cpp)
synod_sources(synod io
  node/storage/disk_ring.cpp node/storage/local_disk.cpp node/storage/local_file.cpp
  node/transport/basp_codec.cpp node/transport/basp_link.cpp node/transport/link_broker.cpp node/transport/link_middleman.cpp
  node/transport/link_socket.cpp node/transport/loop_clock.cpp node/transport/loop_scheduler.cpp node/transport/socket_server.cpp
  node/transport/tls_stream.cpp)

# Installed headers: the interfaces for roles and state machines, and the functions that main() calls.
set(api role/backoff.hpp role/internal/client_session.hpp role/cluster.hpp role/command_table.hpp role/definition.hpp role/disk.hpp role/environment.hpp role/events.hpp role/flow_control.hpp role/internal/operation_buffer.hpp role/options.hpp
  role/peers.hpp role/progress.hpp role/redis_text.hpp role/registry.hpp role/remote_actors.hpp role/error_handlers.hpp role/sockets.hpp role/state_machine.hpp role/check_invariant.hpp
  client/client.hpp node/process/built_in.hpp node/process/run.hpp)
list(TRANSFORM api PREPEND ${SYNOD_INCLUDE}/synod/actors/)
target_sources(synod PUBLIC FILE_SET api TYPE HEADERS BASE_DIRS ${SYNOD_INCLUDE} FILES ${api})
