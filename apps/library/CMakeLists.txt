# The upper part of the target synod, which actors/ defines.
synod_sources(synod GROUP library *.cpp trees)
synod_sources(synod GROUP roles COLD roles)
synod_sources(synod GROUP embedding COLD embedding)
synod_sources(synod GROUP process COLD command_line logging process)
synod_sources(synod GROUP admin COLD admin restore)

synod_public_headers(synod role state_machine synod)
synod_headers(synod . awaitable.hpp byte_map.hpp call_backend.hpp capnp_messages.hpp command_encoding.hpp encoded_types.hpp encoding.hpp
  errors.hpp future.hpp local_result.hpp machine.hpp map.hpp ordered_keys.hpp result_encoding.hpp subscription.hpp tenure.hpp type_checks.hpp
  type_facts.hpp typed_client.hpp)
synod_headers(synod admin comparison_report.hpp)
synod_headers(synod embedding backup_files.hpp cluster_options.hpp connect.hpp formats.hpp group_clients.hpp local_cluster.hpp local_groups.hpp node.hpp
  node_groups.hpp restore.hpp run.hpp storage_files.hpp)
synod_headers(synod process built_in.hpp)
synod_headers(synod restore restore_report.hpp)
synod_headers(synod roles client_connection.hpp export_file.hpp learner.hpp role.hpp role_of.hpp
  handler_errors.hpp interceptor.hpp relay.hpp standard_types.hpp stored.hpp)
synod_headers(synod trees tree.hpp tree_builder.hpp tree_nodes.hpp)
