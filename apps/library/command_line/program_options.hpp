// The command lines of synod-node and synod-dev. The help texts in program_options.cpp describe each field.
#pragma once

#include <caf/error.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace synod {

struct common_program_options {
  std::string config_file;
  std::string data_directory;
  std::optional<unsigned> group;
  std::string log_level = "info";
  bool log_json = false;
  bool allows_core_dumps = false;
};

struct node_program_options : common_program_options {
  std::string node;
  std::string secret_file;
  bool exports_state = false;
};

struct dev_program_options : common_program_options {
  size_t nodes = 3;
  uint16_t first_port = 7101;
  std::optional<uint16_t> http_port;
  bool in_container = false;
};

/// Reads the command line into `options`. Returns errors as `parse_command_line` does.
/// --help prints `footer` after the options.
caf::error parse_options(node_program_options& options, const std::string& footer, int argc, char** argv);
caf::error parse_options(dev_program_options& options, int argc, char** argv);
/// The same for a program that embeds a node. Leaves `log_level` empty unless it is given.
caf::error parse_embedding_options(node_program_options& options, int argc, char** argv);

} // namespace synod
