// The files with which a replica can fail an operation in place.
#pragma once

#include "synod/actors/replica/failures/abstentions.hpp"
#include "synod/actors/role/disk.hpp"
#include "synod/actors/role/running/operation_tracker.hpp"

namespace synod {

/// The directory `replica.frontier` has the files `promises`, with the abstentions, and `note`. Both keep their size, so they
/// work on a full disk. The file `note` also has the token of the only page that counts (`shared_pages`), or 0.
/// If that page is gone although the kernel has not restarted, something deletes it with the process. The next page then goes to
/// another place.
///
/// The directory is a required entry of the data directory, because a replica that has lost its abstentions could break them. It
/// lies outside of `replica`, whose files an operator may delete or replace. Release 1.0 accepts only directories as new entries.
///
/// All functions block. Copies of this object may be used in any thread.
class frontier_files {
public:
  static constexpr const char* directory_name = "replica.frontier";

  /// What a replica finds at its start.
  struct contents;

  /// Reads the files, or creates them, and makes the result durable. Replaces the page of the previous process by a new one.
  /// `pages` may be null. It and `files` must outlive the result. Another `program_id` may have a correction, so it drops the
  /// interruption.
  static caf::expected<contents> open(disk& files, shared_pages* pages, const std::filesystem::path& data_directory,
                                      node_id owner, uint64_t program_id = 0);
  /// Creates the files of a new data directory, whose log other replicas may have performed up to `frontier`.
  static caf::error create(disk& files, const std::filesystem::path& data_directory, node_id owner, const operation_id& frontier);
  /// Returns an empty note if there is none, or if it is unreadable.
  static frontier_note read_note(disk& files, const std::filesystem::path& data_directory, node_id owner);
  /// Returns no abstentions if the directory does not exist. `caf::sec::invalid_argument` means that they are lost.
  static caf::expected<abstentions> read_abstentions(disk& files, const std::filesystem::path& data_directory, node_id owner);

  caf::error store(const abstentions& all) const;
  /// Allocates no memory, unless it fails.
  caf::error write_note(const frontier_note::words& note) const;
  caf::error remove_note() const { return write_note({}); }
  /// For a clean stop, after `write_note`. The next process then has only the note.
  void remove_page() const;
  /// Returns whether another program has deleted the page. Takes some system calls, but does not block.
  bool has_lost_page() const { return page_.token != 0 && !pages_->exists(page_.token); }

private:
  frontier_files(disk& files, shared_pages* pages, std::filesystem::path directory, node_id owner)
    : files_{&files}, pages_{pages}, directory_{std::move(directory)}, owner_{owner} {}

  /// The part of the file `note` that follows the note. Release 1.1 writes only the token.
  struct page_reference {
    uint64_t token = 0;
    uint64_t boot_id = 0;
    uint64_t place = 0;
    uint64_t program_id = 0;
  };
  struct note_block {
    frontier_note::words note{};
    page_reference page{};
  };

  static note_block read_block(disk& files, const std::filesystem::path& path);
  caf::error write_block(const note_block& start) const;
  caf::error open_note();
  void create_page(contents& into);

  disk* files_;
  shared_pages* pages_;
  std::filesystem::path directory_;
  node_id owner_;
  std::shared_ptr<disk::file> note_;
  page_reference page_;
};

struct frontier_files::contents {
  std::optional<frontier_files> files{}; ///< `nullopt` stores nothing, for tests
  abstentions abstained{};
  frontier_note note{operation_id{1}};
  bool has_stored_note = false;           ///< otherwise the directory is new, or the note is empty
  std::shared_ptr<operation_page> page{}; ///< filled with `note`; may be null
  std::string why_no_page{};              ///< empty unless the creation of the page has failed, or the previous one is lost
};

} // namespace synod
