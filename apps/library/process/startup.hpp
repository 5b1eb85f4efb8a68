// The steps in which a node reads and updates its data directory before it takes part.
#pragma once

#include "synod/actors/node/actor/node_manager.hpp"
#include "synod/actors/node/links/admission.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/registry.hpp"

namespace synod {

/// Takes one start of a node through its steps, in a real process and in the simulator:
/// `open`, `enter` if `must_wait`, and `start_roles`. The caller then spawns the node actor with `node_options`, and calls
/// `finish` when the replica has loaded its state.
///
/// The data directory overrides the cluster file: it determines the node's id and the members. The file provides the node's own
/// address and roles, and further addresses for its peers. All steps block. Errors in the file or directory are `invalid_input`.
class startup {
public:
  /// The steps in which a real process and the simulator differ, because they schedule and await actors differently.
  class launcher {
  public:
    using spawn_function = std::function<caf::expected<caf::actor>()>;

    virtual ~launcher() = default;
    /// Returns false if all nodes are in this process. They then exchange no hellos.
    virtual bool has_links() const { return true; }
    virtual remote_actors start_actor_directory() = 0;
    /// Calls `spawn`, and returns when the role has initialized itself.
    virtual caf::error start_role(const std::string& name, const spawn_function& spawn) = 0;
    /// Asks the local acceptor for the number of its last durable record.
    virtual caf::expected<uint64_t> last_record() = 0;
  };

  /// `file` must name the node.
  startup(std::shared_ptr<const cluster> file, std::string name, std::filesystem::path directory);

  /// Reads the ids, the members and the first values of options. Writes no file, so the caller needs no lock.
  /// With `reads_log`, also checks that the end of the log is readable, which takes longer.
  caf::error load(disk& files, bool reads_log = false);
  /// Calls `load`, and gives an empty directory its id. A node without peers bootstraps its cluster at once, if it may. `random`
  /// becomes the id of a new cluster.
  caf::error open(disk& files, const std::function<node_id()>& draw_id, uint64_t random);

  /// Returns whether the directory is empty or unusable. The caller must then poll the peers of `rule`.
  bool must_wait() const { return directory_.is_empty() || defect(); }
  admission rule() const { return admission{{*file_, name_, random_, defect(), members_.has_left(), is_unreadable(lost_file_)}}; }
  /// Returns `waiting_options::reread`, which is null unless the defect is a failed read. `files` must outlive the result.
  std::function<caf::error()> reread(disk& files) const;
  /// Sets unusable data aside, and stores the cluster.
  caf::error enter(disk& files, const initial_cluster& found);
  /// Returns why no role may use the directory, or `nullopt`.
  std::optional<std::string> defect() const;
  /// Returns why `open` refuses the directory, which only an operator may set aside, or `nullopt`.
  std::optional<std::string> refusal() const;
  /// Returns the id with which the node's Paxos roles will run, after `open`.
  node_id next_id() const { return next_id_; }

  /// Counts the start, checks the commands of `machine`, starts the roles in order, and stores this start in the directory's
  /// history. Stops at the first error.
  caf::error start_roles(const registry& definitions, const environment_ptr& host, state_machine& sample, launcher& steps);

  /// Completes the start. `loaded` is the replica's reply to `loaded_atom`, or no error if the node has no replica.
  caf::error finish(disk& files, const caf::error& loaded) const;

  /// Returns the options that follow from this start. The caller adds the roles, the transport, the log and the ways to exit.
  node_manager::options node_options(environment& host) const;

  /// Returns the differences between the cluster file and the data directory, for the log.
  std::vector<std::string> warnings() const;

  /// Returns the cluster with its current members.
  const std::shared_ptr<const cluster>& config() const { return config_; }
  const node_description& self() const { return *config_->find(id_); }
  identity own_identity() const { return {config_, id_, directory_.incarnation()}; }
  const membership& members() const { return members_; }
  const std::filesystem::path& path() const { return directory_.path(); }
  const data_directory& directory() const { return directory_; }
  const peer_identities& known() const { return *known_; }

  /// Remembers the current start of another node of this process. Returns the disk job that stores it.
  std::function<caf::error()> accept_peer(const startup& other, disk& files);
  /// Notes that this revision of `known` is durable.
  void note_stored(uint64_t revision) { known_->stored(revision); }

private:
  std::function<caf::error()> read_log_end(disk& files) const;
  caf::error count_start(disk& files);
  caf::error seal(disk& files, uint64_t random, uint64_t record_number);
  cluster file_with(node_id id, uint64_t cluster_id, const std::string& shared_settings) const;

  std::shared_ptr<const cluster> file_;
  std::shared_ptr<const cluster> config_;
  std::string name_;
  node_id id_;
  node_id next_id_ = 0;
  uint64_t random_ = 0;
  int64_t last_backup_ms_ = 0;
  uint32_t crashes_ = 0;
  release_start start_of_release_;
  std::string commands_; // for `store_commands`
  release release_;
  membership members_;
  data_directory directory_;
  caf::error lost_file_;
  std::shared_ptr<peer_identities> known_ = std::make_shared<peer_identities>();
};

/// Returns a random id for a real node.
node_id random_node_id();

} // namespace synod
