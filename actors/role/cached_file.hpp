// Lets a process find out what the disk really has of a file.
#pragma once

#include "synod/actors/role/disk.hpp"

namespace synod {

/// A file whose reads pass through the page cache, as those of `disk::open` do.
class cached_file : public disk::file {
public:
  /// Syncs the file, and drops it from the page cache, so that reads return what the disk has. Blocks.
  ///
  /// After a failed sync, the cache has data that the disk lacks. Writing that data again is enough only where the disk already
  /// had blocks of the file. Where the file has grown, ext4 still regards the blocks as unwritten.
  virtual caf::error evict() = 0;
};

/// Calls `cached_file::evict`. Only syncs a file of another kind.
inline caf::error evict(disk::file& opened) {
  auto* cached = dynamic_cast<cached_file*>(&opened);
  return cached ? cached->evict() : opened.sync();
}

} // namespace synod
