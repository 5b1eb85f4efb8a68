// `synod-ctl import`: copies a running Redis into a cluster.
#pragma once

#include "synod/actors/role/cluster.hpp"

#include <string>

namespace synod::ctl {

/// The command line of `import`. Empty strings are options that were not given.
struct import_options {
  /// How to log in at one of the two servers.
  struct login {
    std::string user, password_file, authorities, certificate, key;
  };

  std::string source_url;
  std::string target_url;
  login source, target;
  bool replaces = false;
  bool follows = false;
  bool allows_sentinels = false;
  bool allows_unchecked = false;
  std::string extra_keys = "fail"; ///< or "delete" or "keep"
  int timeout_seconds = 60;
};

/// Copies the source to `target_url`, or, if `config` is not null, to the first gateway that serves. `node` restricts the choice
/// unless it is empty. Returns exit status 1 if something was not copied or not checked, or if Synod has further keys.
int import_redis(const import_options& options, const cluster* config, const std::string& node, bool json);

} // namespace synod::ctl
