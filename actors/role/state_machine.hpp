// The interface that every replicated state machine implements.
#pragma once

#include "synod/messages/client.capnp.h"
#include "synod/messages/message.hpp"
#include "synod/messages/operations.hpp"
#include "synod/messages/position.hpp"
#include "synod/messages/status.hpp"
#include "synod/messages/versions.hpp"

#include <any>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace synod {

/// Limits the size of a reply while it is written. Content above the limit is dropped. The owner of the budget must check
/// `exceeded` afterwards and send an error instead.
class reply_budget {
public:
  explicit reply_budget(size_t bytes) : limit_{bytes} {}

  /// Charges `bytes` to the budget. Returns false if the budget is exceeded; later calls then fail, too.
  bool take(size_t bytes) {
    taken_ += bytes;
    return taken_ <= limit_;
  }
  bool exceeded() const { return taken_ > limit_; }
  /// Returns the charged bytes, including those of dropped content.
  size_t taken() const { return taken_; }
  /// Restores an earlier value of `taken()`.
  void back_to(size_t taken) { taken_ = taken; }

private:
  size_t limit_;
  size_t taken_ = 0;
};

/// The maximum size of the reply to a command or transaction. Leaves space for the other fields within the message size limit.
constexpr size_t reply_limit_bytes = 60u << 20;

/// The reply to a command that has thrown an exception.
constexpr const char* command_failed_error = "ERR the command failed; the node's log has the reason";

/// The reply to a command that the client's replica knows only from a snapshot, or whose kept result was dropped.
constexpr const char* result_not_kept_error = "ERR the command was performed, its result is no longer kept";

/// Writes the reply to one command. Call at most one setter; the default is nil. Setters copy their argument. On a replica where
/// no client waits for the reply, they do nothing. Do not keep this object after `apply` or `query` returns.
class reply {
public:
  reply() = default;
  explicit reply(schema::Reply::Builder target) : target_{target} {}
  /// All elements of the reply share `budget`, which must outlive them.
  reply(schema::Reply::Builder target, reply_budget& budget) : target_{target}, budget_{&budget} {}

  void nil() {
    if (target_)
      target_->setNil();
  }
  void status(const char* text) {
    if (fits(std::char_traits<char>::length(text)))
      target_->setStatus(text);
  }
  /// Sets an error. The text starts with the error code: "ERR no such account".
  void error(const std::string& text) {
    if (fits(text.size()))
      target_->setError(text.c_str());
  }
  void integer(int64_t number) {
    if (target_)
      target_->setInteger(number);
  }
  void bulk(std::string_view bytes) {
    if (fits(bytes.size()))
      target_->setBulk(as_data(bytes));
  }
  /// Sets Redis's null array.
  void no_array() {
    if (target_)
      target_->setNoArray();
  }
  /// Sets a copy of `other`.
  void copy(schema::Reply::Reader other);
  /// Sets an array of `size` replies. Write each of them through `element`.
  void array(size_t size) {
    if (fits(size * element_bytes))
      elements_ = target_->initArray(static_cast<unsigned>(size));
  }
  /// States what the array or the bulk string means, so that a gateway can use a more specific type of its protocol.
  void shape(schema::Reply::Shape meaning) {
    if (target_)
      target_->setShape(meaning);
  }
  reply element(size_t index) {
    return elements_ ? reply{(*elements_)[static_cast<unsigned>(index)], budget_} : reply{std::nullopt, budget_};
  }

  /// Calls `write` with a writer that is limited by `budget` instead. That writer counts its bytes even where no client waits, so
  /// a state machine may act on the size of a reply.
  template <class Write>
  void measure(reply_budget& budget, Write write) {
    auto before = budget.taken();
    write(reply{target_, &budget});
    if (budget_)
      budget_->take(budget.taken() - before);
  }

  /// Returns the bytes charged to the shared budget.
  size_t taken() const { return budget_ ? budget_->taken() : 0; }
  /// Replaces the reply with an error. `taken` is the value of `taken()` before the reply was written.
  void replace_by_error(const char* text, size_t taken) {
    if (budget_)
      budget_->back_to(taken);
    shape(schema::Reply::Shape::PLAIN);
    error(text);
  }

  /// Returns false if the reply will be discarded. The state machine may then skip building it, but must make the same changes.
  bool wanted() const { return budget_ ? !budget_->exceeded() : target_.has_value(); }

private:
  static constexpr size_t element_bytes = 24; // size of an array element
  static constexpr size_t text_bytes = 16;    // overhead of a text: terminator and padding

  reply(std::optional<schema::Reply::Builder> target, reply_budget* budget) : target_{target}, budget_{budget} {}

  bool fits(size_t bytes) { return (!budget_ || budget_->take(text_bytes + bytes)) && target_; }

  std::optional<schema::Reply::Builder> target_;
  std::optional<capnp::List<schema::Reply>::Builder> elements_;
  reply_budget* budget_ = nullptr; // null for no limit
};

/// Describes a command, so that gateways and replicas can validate and route it.
struct command_spec {
  enum kind : uint8_t {
    read,  ///< changes nothing: answered by `query`, takes no slot
    write, ///< decided in a slot, then performed by `apply`
    timed, ///< changes nothing, but needs the current log time: decided like a write
  };
  const char* name; ///< in lower case
  int arity;        ///< number of arguments, including the name; -N means at least N
  kind access;
  int first_key = 0; ///< index of the first key argument; 0 if there is none
  int last_key = 0;  ///< index of the last key argument; negative counts from the end
  int key_step = 0;  ///< distance between key arguments
  /// The version of the state machine that introduced the command. Replicas refuse the command while an earlier version is in
  /// use. After a release, `name`, `arity`, `access` and `since` must never change.
  uint16_t since = 1;
  /// Optional: one line that describes the arguments. Nodes refuse each other if it differs. A node also refuses to start if a
  /// write with a shape has changed or is missing, because its log may contain that command.
  const char* shape = nullptr;
  /// Optional: further facts for roles that know this state machine. The store describes its blocking commands to gateways here.
  const std::any* extension = nullptr;

  /// Returns whether `arity` allows this number of arguments, including the name.
  bool accepts_count(size_t arguments) const {
    auto count = static_cast<int>(arguments);
    return arity >= 0 ? count == arity : count >= -arity;
  }
};

/// Produces a point-in-time snapshot in chunks while the state machine continues to perform commands. The replica uses it in the
/// state machine's thread, and destroys it before the state machine.
class snapshot_source {
public:
  virtual ~snapshot_source() = default;
  /// Returns the next chunk in the state machine's own format, or an empty view at the end. The view is valid until the next
  /// call. Aim for chunks of `snapshot_chunk_bytes`.
  virtual std::string_view next() = 0;
  /// Returns whether the empty view that `next` has just returned is a chunk, not the end.
  virtual bool is_empty_chunk() const { return false; }
  /// Returns the memory used to preserve data that has changed since the snapshot started. The replica abandons the snapshot if
  /// this grows too large.
  virtual size_t held_bytes() const { return 0; }
  /// Returns whether this source still reads the live state, so that `apply` must wait in `pause`. Meanwhile, `next` may return
  /// an empty view for a step without output, if a chunk follows. `background_step` also runs during that pause. Requires
  /// `state_machine::snapshots_may_delay_writes`.
  virtual bool delays_writes() const { return false; }
  /// Returns a hash of the whole state, after `next` has reached the end. Replicas compare these hashes, so equal states must
  /// give equal results, whatever the order and the sizes of the chunks were. Compute it in `next`, with `hash_for_digest`.
  virtual uint64_t digest() const = 0;
};

/// Returns a hash that is the same on every host and in every release. For a sequence, pass the previous result as `seed`. For a
/// set, add the hashes of its elements.
uint64_t hash_for_digest(std::string_view bytes, uint64_t seed = 0);

/// The recommended size of a snapshot chunk. Commands wait while a chunk is produced.
constexpr size_t snapshot_chunk_bytes = 256u << 10;

/// Receives the notifications of a state machine, while a batch is performed.
class notification_sink {
public:
  /// Copies `content`, and returns the notification's position.
  virtual position emit(std::string_view content) = 0;

protected:
  ~notification_sink() = default;
};

/// The memory that a state machine uses and may use. Replicas compare it with the limit of their process.
struct memory_demand {
  /// The part of its memory that a replica can fill with data. A replica holds two states while it installs a snapshot.
  static constexpr unsigned data_percent = 40;

  /// A replicated setting that limits memory.
  struct setting {
    std::string name;
    uint64_t bytes;
    unsigned max_percent; ///< a value above this part of a replica's memory causes a warning
  };

  std::optional<uint64_t> data_bytes; ///< if unknown, the size of the latest snapshot counts
  std::vector<setting> settings;
};

/// The replicated application state. It must be deterministic: the outcome of `apply` may depend only on the state, the
/// arguments, the log time and `version_in_use`. Clocks, addresses, hash table order and releases differ between hosts. One
/// thread at a time uses the object. The whole state lives in memory: a node that starts restores a snapshot into a new object.
///
/// Batches are atomic: queries and snapshots never see a partly performed batch.
class state_machine {
public:
  virtual ~state_machine() = default;

  /// Returns the supported commands. The list must stay valid and unchanged while the state machine lives.
  virtual std::span<const command_spec> commands() const = 0;

  /// Returns the versions of the state machine that this release can perform. By default, they range from 1 to the highest
  /// `command_spec::since`. Override this function for a version that changes behaviour without adding a command.
  virtual version_range supported_versions() const;

  /// Returns the description of a `machine`'s types, which nodes compare with each other and with their data. Empty for other
  /// state machines. A state machine that wraps another one must pass this call on.
  virtual std::string layout() const { return {}; }

  /// Returns the version that the cluster uses. It is equal on all replicas, and rises only between batches.
  uint16_t version_in_use() const { return version_in_use_; }
  /// Sets `version_in_use`. Called before `restore`, and before `begin_batch` if the version has risen. An override must call
  /// this function, and may then convert the state.
  virtual void use_version(uint16_t in_use) { version_in_use_ = in_use; }

  /// Called before each batch. `now` is the log time in milliseconds since 1970, which never decreases. `sequence` is the batch's
  /// slot.
  virtual void begin_batch(int64_t now, uint64_t sequence) {
    (void) now;
    (void) sequence;
  }

  /// Returns the session of the command that `apply` performs. Ids are never reused.
  uint64_t session() const { return session_; }
  /// Sets `session`. A state machine that wraps another one must pass this call on.
  virtual void use_session(uint64_t id) { session_ = id; }
  /// Called within a batch when a session was closed or has expired. `successor` is set if the same client has replaced it. An
  /// override may change the state, and must not throw. A log that is restored from survivors has all commands in one session.
  virtual void end_session(uint64_t /*id*/, std::optional<uint64_t> /*successor*/) {}

  /// Announces up to `max_prefetched` commands that will probably run next, in order, excluding those in transactions. An
  /// override can prefetch their data, so that cache misses overlap. It must not throw or change the state. The commands are not
  /// validated: one may be empty, or may never run.
  virtual void prefetch(std::span<const arguments> commands) const { (void) commands; }
  static constexpr size_t max_prefetched = 16;

  /// Performs one decided command and writes its reply. The name and the number of arguments match `commands()`. The arguments
  /// are valid only during the call.
  ///
  /// If this throws a `std::exception`, the client gets an error, `what()` is logged, and earlier changes remain. A command must
  /// therefore throw on all replicas or on none. `std::bad_alloc` and `std::system_error` stop the process.
  virtual void apply(arguments command, reply result) = 0;

  /// Called before and after the commands of a transaction. An override can give these commands one common limit. If
  /// `begin_transaction` returns an error, that is the reply, and none of the commands is performed. If `end_transaction`
  /// returns an error, it replaces the replies of all commands. The state machine must have undone their changes.
  virtual std::optional<std::string> begin_transaction(const operation& transaction) {
    (void) transaction;
    return std::nullopt;
  }
  virtual std::optional<std::string> end_transaction() { return std::nullopt; }

  /// Returns the total work of this object's commands and queries. A unit is about a nanosecond. The replica lets other actors
  /// run after `work_per_turn` units, even within a batch, and waits for up to 62 ms after a very long command. It also takes
  /// snapshots by work, which limits the time of a replay. The result need not be equal on all replicas. While it is 0, the
  /// replica measures the time of each command and query instead.
  virtual uint64_t work() const { return 0; }
  static constexpr uint64_t work_per_turn = 4'000'000;

  /// Lets the node's other actors run, and then returns. A long `apply` or `end_transaction` should call this every few
  /// milliseconds, or it causes an election. Never call it in a `catch` block or a destructor. Does nothing outside of a batch.
  ///
  /// All other commands and queries wait. Meanwhile, the replica calls only `work`, `next_deadline`, `describe`, `is_full`,
  /// `changeable_options`, and the functions of an existing `snapshot_source`. If the replica discards this state instead,
  /// `pause` throws an exception that is no `std::exception`.
  static void pause();

  /// Takes one step of about a millisecond of postponed work, such as freeing a deleted value. Returns whether more work remains.
  /// The replica calls this after commands, until it returns false. Steps differ between replicas, so they must not change any
  /// reply or snapshot.
  virtual bool background_step() { return false; }

  /// Returns whether each argument whose size is a multiple of 8 must also start at such an address, as a Cap'n Proto message
  /// must. The replica copies arguments to achieve that. Return false to save the copies.
  virtual bool needs_aligned_arguments() const { return true; }

  /// Answers a command of kind `read` from the current state. After an exception of any type, the client gets an error.
  virtual void query(arguments command, reply result) const = 0;

  /// Returns the version of a key, for WATCH. The version must change whenever the key changes, even if the key is created and
  /// deleted again. The default returns `no_versions` for every key, which makes gateways refuse WATCH.
  virtual uint64_t version(std::string_view key) const {
    (void) key;
    return no_versions;
  }
  static constexpr uint64_t no_versions = UINT64_MAX - 1;

  /// Returns the next log time at which a batch is needed even without commands, such as an expiry, or `nullopt` if there is
  /// none. Queries that start more than 100 ms after that time wait for the batch.
  virtual std::optional<int64_t> next_deadline() const { return std::nullopt; }

  /// Returns how many bytes of the latest notifications are part of the replicated state, so that subscribers can resume. Each
  /// notification counts with 24 further bytes. The result may depend only on the state and on the state machine's options.
  virtual size_t kept_notification_bytes() const { return 0; }
  /// Sets the destination of `emit`, or null. A state machine that wraps another one must pass this call on.
  virtual void emit_to(notification_sink* sink) { sink_ = sink; }

  /// Adds the state machine's own figures and problems to the status of its replica. They need not be equal on all replicas.
  /// Commands wait during the call.
  virtual void describe(status_entries& to) const { (void) to; }

  /// Returns whether commands that add data are refused now. Nodes then report the problem `store-full`, and are not ready for
  /// writes.
  virtual bool is_full() const { return false; }

  /// Returns the figures for the problem `memory-low` and for warnings. Called every second, also during a `pause`.
  virtual memory_demand memory() const { return {}; }

  /// Returns the present values of the options that commands can change (`option_spec::is_first_value`). The replica logs those
  /// that differ from the cluster file.
  virtual std::map<std::string, int64_t> changeable_options() const { return {}; }

  /// Writes the whole state in chunks of the state machine's own format. Equal states must produce equal output regardless of
  /// their history, because replicas and the simulator compare states this way.
  virtual void snapshot(const std::function<void(std::string_view chunk)>& write) const = 0;

  /// Starts a snapshot of the current state. At most one `snapshot_source` exists at a time. The default copies the whole output
  /// of `snapshot` into memory, and commands wait meanwhile. Override it if the state is large.
  virtual std::unique_ptr<snapshot_source> begin_snapshot();
  /// Returns whether `snapshot_source::delays_writes` can be true. The result must never change.
  virtual bool snapshots_may_delay_writes() const { return false; }

  /// Identifies the format of the snapshots and digests that this release produces now. Replicas compare their states only if
  /// they return the same number. Return a new number whenever equal states may get another digest than before.
  virtual uint32_t snapshot_format() const { return 1; }

  /// Replaces the state with the output of `snapshot` or a `snapshot_source`. `read` returns the chunks in order, including empty
  /// ones, and empty strings after the end. If this function takes an empty chunk for the end, it is called again without the
  /// empty chunks. Returns an error message, or `nullopt` on success. May run in another thread, before the state machine is
  /// used.
  virtual std::optional<std::string> restore(const std::function<std::string()>& read) = 0;

protected:
  /// Sends a notification to the subscribers of every replica, and returns its position. Call it only within a batch. The
  /// content must be deterministic. Throws `std::length_error` above `max_notification_bytes`. Does nothing in a cluster whose
  /// rules are older than version 3.
  position emit(std::string_view content);

private:
  uint16_t version_in_use_ = 1;
  uint64_t session_ = 0;
  notification_sink* sink_ = nullptr;
};

/// The arguments of a command, aligned as `state_machine::needs_aligned_arguments` describes.
class aligned_arguments {
public:
  /// `command` must outlive this object.
  aligned_arguments(arguments command, bool is_needed) : aligned_{command} {
    if (is_needed)
      align();
  }
  aligned_arguments(const aligned_arguments&) = delete;
  aligned_arguments& operator=(const aligned_arguments&) = delete;

  operator arguments() const { return aligned_; }

private:
  void align();

  arguments aligned_;
  std::vector<std::string_view> views_;
  std::vector<uint64_t> words_;
};

} // namespace synod
