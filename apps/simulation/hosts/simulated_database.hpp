// Puts a user's database on a simulated disk.
#pragma once

#include "synod/actors/role/disk.hpp"
#include "synod/actors/role/machine/machine_wrapper.hpp"
#include "synod/messages/ballot.hpp"

namespace synod::simulation {

class mounted_directory;

/// A database uses real files, which no simulated fault would reach. It therefore gets a real scratch directory, and each commit
/// also writes the mark and the whole state into one file of the simulated directory. `open` rebuilds the database from that
/// file. Losses of power, wipes, older copies and restores then work as for all other files.
///
/// `close` opens the real directory again, and requires the mark and the state of the last commit (S1).
///
/// The third host *reopens* its database between batches. A command whose result depends on a cache or a connection then makes
/// the replicas differ.
///
/// Synod's own tests can put the database's real files on the simulated disk instead, see `mark_in_own_files`.
class simulated_database final : public machine_wrapper, private machine_storage {
public:
  static constexpr const char* file_name = "database";

  struct host {
    disk& files;
    bool varies_order = false;                                   ///< see `simulator_hooks::varies_order`
    std::function<bool()> fails = [] { return false; };          ///< decides whether the storage fails during a write
    std::function<void(slot_number)> on_committed = [](auto) {}; ///< when a commit in the replica's directory is durable
    std::function<void(const char* invariant, const std::string& text)> on_violation = [](auto, auto&) {};
    engine_version engine = 0;                         ///< replaces the version in the traits, unless it is 0
    std::function<uint64_t()> draw = [] { return 1; }; ///< for slow queries and runaway writes
    std::function<bool(slot_number)> may_fail_in = [](auto) { return true; }; ///< asked before a write fails
    bool reopens = false;
    /// Gets a replacement for the simulated file, see `note_torn_files`.
    std::function<void(std::string)> on_torn = {};
    std::function<bool()> has_power = [] { return true; };
    std::function<bool()> is_disk_damaged = [] { return false; };
  };

  /// If set, the database's engine can use a `mounted_directory`, so all faults of the disk reach it directly. The function
  /// returns the mark in such a directory, or `nullopt` if the files are damaged.
  static inline std::optional<std::string> (*mark_in_own_files)(disk& files, const std::filesystem::path& directory) = nullptr;

  /// Both functions return a state machine without storage unchanged. The second one is for the checks, which use no directory.
  static std::unique_ptr<state_machine> on(host where, std::unique_ptr<state_machine> machine);
  static std::unique_ptr<state_machine> opened(std::unique_ptr<state_machine> machine);

  /// Returns the slot_out of the commit in a simulated directory, or `nullopt` if that is missing or damaged.
  static std::optional<slot_number> committed_slot(disk& files, const std::filesystem::path& directory);

  /// A database may call this within `commit`, when a crash would leave files that are usable only with `journal`. The fault
  /// `damage` may later put the other files back. The database must then report damage, or have the state of its mark.
  static void note_torn_files(std::string_view journal);

  simulated_database(std::unique_ptr<state_machine> machine, machine_storage& storage, std::optional<host> where);
  ~simulated_database() override;

  machine_traits traits() override;
  void begin_batch(context& at) override;
  void apply(arguments command, reply result, context& at) override;
  void query(arguments command, reply result, const context& at) const override;
  void restore(const chunk_reader& read, uint16_t version) override;
  std::unique_ptr<snapshot_source> begin_snapshot() override;

private:
  std::string open(const std::filesystem::path& directory) override;
  void commit(std::string_view mark) override;
  std::unique_ptr<state_machine> open_reader(std::chrono::milliseconds waited) const override;
  void close() override;
  std::optional<storage_failure> failure() const override;
  storage_format* file_format() override { return mount_ ? inner_.file_format() : nullptr; }

  void run_away(arguments command, reply result, context at);
  void create_scratch();
  std::string open_scratch();
  void reopen_scratch();
  std::string open_torn_files(const std::deque<std::string>& names_and_contents);
  void remove_scratch();
  void commit_scratch(std::string_view mark);
  void commit_own_files(std::string_view mark);
  std::optional<storage_failure> explained(std::optional<storage_failure> found) const;
  caf::error store(const std::string& content);

  machine_storage& inner_;
  std::optional<host> host_;
  std::filesystem::path directory_;                           // simulated
  std::filesystem::path scratch_;                             // real; empty while closed
  std::shared_ptr<mounted_directory> mount_;                  // of `scratch_`, with `mark_in_own_files`
  std::string mark_;                                          // of the last commit in `scratch_`
  std::optional<uint64_t> digest_;                            // likewise; `nullopt` after the commit for a reopening
  bool is_used_ = false;                                      // `scratch_` has run a command since it was opened
  std::shared_ptr<void> use_count_ = std::make_shared<int>(); // Readers and snapshots hold a copy.
  uint16_t version_ = 1;
  std::optional<storage_failure> failure_;
};

} // namespace synod::simulation
