find_package(Boost CONFIG REQUIRED)
find_package(nlohmann_json REQUIRED)

add_library(synod STATIC) # apps/library/ adds the rest.
add_library(synod::synod ALIAS synod)
target_link_libraries(synod PUBLIC synod_messages spdlog::spdlog absl::flat_hash_set PRIVATE synod::boost_context synod::caf_io synod::crypto synod::ssl synod::toml synod::uring synod::uv $<BUILD_INTERFACE:CLI11::CLI11> $<BUILD_INTERFACE:Boost::boost> $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)
find_path(SYNOD_SIP_HASH_INCLUDE highwayhash/sip_hash.h REQUIRED) # SipHash needs only this header.
target_include_directories(synod SYSTEM PRIVATE ${SYNOD_SIP_HASH_INCLUDE})
target_precompile_headers(synod REUSE_FROM synod_messages)

# This source is compiled alone, because <linux/tcp.h> conflicts with libc's header.
target_sources(synod PRIVATE transport/tcp.cpp)
set_source_files_properties(transport/tcp.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON)

# A source belongs to the first group that names it. The groups that take longest come first, so that the CPUs finish at about the
# same time.
synod_sources(synod GROUP members COLD node/actor node/links node/members node/health)
synod_sources(synod GROUP config COLD node/config)
synod_sources(synod GROUP io node/storage/local_*.cpp transport)
synod_sources(synod GROUP setup COLD node/storage role/cluster.cpp role/machine/key_groups.cpp role/options.cpp role/registry.cpp
  role/units.cpp role/user_table.cpp role/machine/layout.cpp role/hosting/message_types.cpp role/descriptions/slot_description.cpp http)
synod_sources(synod GROUP acceptor role acceptor client)
synod_sources(synod GROUP replica replica)
synod_sources(synod GROUP leader leader)

synod_headers(synod client client.hpp client_session.hpp operation_buffer.hpp replica_latencies.hpp replica_selector.hpp
  reply_stopwatch.hpp write_window.hpp)
synod_headers(synod role cluster.hpp definition.hpp digest.hpp disk.hpp environment.hpp events.hpp leader_info.hpp memory_budget.hpp
  machine_definition.hpp options.hpp paxos_event.hpp paxos_hooks.hpp progress.hpp registry.hpp remote_actors.hpp sockets.hpp
  storage_format.hpp timing.hpp units.hpp user_table.hpp)
synod_headers(synod role/diagnostics check_invariant.hpp log_throttle.hpp never_destroyed.hpp simulator_hooks.hpp)
synod_headers(synod role/flow backoff.hpp flow_control.hpp peers.hpp transfer_watch.hpp)
synod_headers(synod role/hosting error_handlers.hpp own_process.hpp pinned.hpp step_observer.hpp worker.hpp)
synod_headers(synod role/machine command_table.hpp key_groups.hpp machine_attempt.hpp machine_context.hpp machine_storage.hpp
  machine_traits.hpp machine_wrapper.hpp reply.hpp self_raising.hpp snapshot_sink.hpp snapshot_source.hpp state_machine.hpp
  state_preview.hpp)
synod_headers(synod role/running fiber.hpp loop_activity.hpp retry_gate.hpp)
