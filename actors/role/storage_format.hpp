// The format of a database's files, for a database that is part of Synod.
#pragma once

#include "synod/actors/role/progress.hpp"

#include <filesystem>

namespace synod {

/// A format that the previous release cannot write must wait for a version of the rules, because a node may go back until then.
/// The replicas then convert their files one after the other (`conversion_turns`).
///
/// All functions block, and report errors like those of `machine_storage`.
class storage_format {
public:
  /// Passes the version of the rules in use, before each `restore` and `commit`.
  virtual void use_rules(uint16_t version) = 0;
  /// Returns whether these rules allow a better format than that of the open files.
  virtual bool is_outdated() const = 0;
  /// Returns why the newest rules might refuse commands that work now, or an empty text.
  virtual std::string raise_risk() const { return {}; }
  /// Rewrites the last commit in the new format, while no reader exists. A crash leaves the old or the new files. After an
  /// exception without a `failure`, as for a full disk, the old files are still in use. `on_progress` may throw to stop it.
  virtual void convert(const progress& on_progress) = 0;
  /// Reads the files of a closed database, and changes none. Returns false if they have no checksums. Throws if they are damaged.
  virtual bool verify(const std::filesystem::path& directory, const progress& on_progress) const = 0;

protected:
  ~storage_format() = default;
};

} // namespace synod
