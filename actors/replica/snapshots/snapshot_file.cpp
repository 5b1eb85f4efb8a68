#include "synod/actors/replica/snapshots/snapshot_file.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/records/record_window.hpp"
#include "synod/actors/role/running/crash_report.hpp"
#include "synod/actors/role/storage_format.hpp"

#include <array>
#include <utility>

namespace synod {

namespace fs = std::filesystem;

namespace {

constexpr const char* snapshot_suffix = ".snapshot";
constexpr size_t slot_digits = 20;
/// Larger chunks of the state machine are split over several records, which bounds the size of a record.
constexpr auto& max_chunk_bytes = shrinkable<"snapshots: bytes of a record", 1u << 20, 200>();
constexpr auto& max_sessions_per_record = shrinkable<"snapshots: sessions of a record", 1024, 2>();
constexpr size_t full_sessions_bytes = 256u << 10;

caf::error damaged(const fs::path& path, size_t offset, const std::string& what) {
  return caf::make_error(caf::sec::invalid_argument,
                         path.string() + ": offset " + std::to_string(offset) + ": " + what + ": the snapshot is damaged");
}

/// Returns the error for a failed read. Only a failure of the device makes the file unusable, and that may pass.
caf::error failed_read(const caf::error& failure) {
  if (!is_unreadable(failure))
    return failure;
  return caf::make_error(caf::sec::invalid_argument, text_of(failure) + ": the snapshot is unreadable", int32_t{EIO});
}

/// Reads the records of a snapshot in order.
class snapshot_reader {
public:
  snapshot_reader(const fs::path& path, const disk::file& file, const progress& on_progress = {})
    : path_{path}, bytes_{file, 0}, progress_{on_progress} {}

  /// Returns the next record, or `nullopt` if it is missing or damaged. Its content is valid until the next call.
  caf::expected<std::optional<record_view>> next() {
    auto found = bytes_.record(end_);
    if (!found)
      return failed_read(found.error());
    if (!*found)
      return found;
    auto& head = **found;
    auto* schema = schema_of(head.kind);
    if (head.sequence != sequence_ + 1 || !schema || !is_sound(head.content, *schema))
      return std::optional<record_view>{};
    ++sequence_;
    end_ += head.bytes();
    if (progress_)
      progress_(end_, bytes_.file_bytes());
    return found;
  }

  /// Reads the header record and checks its origin. Copies its fields to `into` unless that is null.
  caf::expected<snapshot_info> begin(const snapshot_origin& origin, replicated_state* into) {
    auto found = next();
    if (!found)
      return found.error();
    if (!*found || (*found)->kind != record_kind::snapshot_head)
      return wrong("the header record is missing or invalid");
    borrowed<schema::SnapshotHead> head{(*found)->content};
    if (head->getFormatVersion() != snapshot_format_version) // A start skips such a file, but must not replace a database.
      return caf::make_error(head->hasMark() ? caf::sec::runtime_error : caf::sec::invalid_argument,
                             path_.string() + ": has format version " + std::to_string(head->getFormatVersion())
                               + ", but this program supports version " + std::to_string(snapshot_format_version));
    auto is_machine = origin.machine.empty() || head->getStateMachine() == origin.machine.c_str();
    auto is_cluster = origin.cluster.empty() || head->getCluster() == origin.cluster.c_str();
    if (!is_cluster || !is_machine)
      return needs_other_program(std::string{"belongs to cluster '"} + head->getCluster().cStr() + "' with state machine '"
                                 + head->getStateMachine().cStr() + "', expected '" + origin.cluster + "' with '" + origin.machine
                                 + "'");
    if (origin.has_other_id(head->getClusterId()))
      return other_cluster_error(path_);
    bytes_.set_token(head->getToken());
    head_ = *message<schema::SnapshotHead>::from((*found)->content); // `next` has validated the record.
    if (into) {
      into->slot_out = head->getSlotOut();
      into->log_time = head->getLogTime();
      into->engine = engine_choice::of(*head);
      into->key_for_hashes = hash_key::of(*head);
      into->commands_failed = head->getCommandsFailed();
      into->failures = failure_history::of(head->getFailures());
      if (head->hasConfigurations())
        into->members = configurations_of(head->getConfigurations());
      if (into->members.empty())
        return wrong("the header has no configuration");
      into->sessions.restore_clock(head->getSessionsExpiredAt());
      into->singletons.restore(*head);
      into->notifications.begin_restore(*head);
      if (auto version = cluster_version::of(*head); version.is_set()) {
        if (auto why_not = into->cannot_use(version))
          return needs_other_program(*why_not);
        into->version = version;
      }
    }
    return snapshot_info{head->getSlotOut(), head->getToken(), bytes_.file_bytes()};
  }

  /// Valid after `begin` has succeeded.
  const schema::SnapshotHead::Reader& head() const { return *head_; }

  caf::error wrong(const std::string& what) const { return damaged(path_, end_, what); }
  /// The file is intact, so the caller must not discard it.
  caf::error needs_other_program(const std::string& why) const { return runtime_failure(path_.string() + ": " + why); }
  bool at_end() const { return end_ == bytes_.file_bytes(); }

private:
  fs::path path_;
  record_window bytes_;
  progress progress_;
  message<schema::SnapshotHead> head_;
  record_number sequence_ = 0;
  size_t end_ = 0; // of the records so far
};

bool restore_sessions(schema::SnapshotSessions::Reader body, session_table& into) {
  for (auto stored : body.getSessions()) {
    session_table::session session;
    session.number = stored.getNumber();
    session.next_cid = stored.getNextCid();
    session.used = stored.getUsed();
    session.keep_results = stored.getKeepResults();
    session.is_fenced = stored.getIsFenced();
    for (auto result : stored.getResults())
      session.results.emplace_back(result.getCid(), result.getReply());
    if (!into.restore(stored.getId(), std::move(session)))
      return false;
  }
  return true;
}

/// Validates the records after the header, and loads them into a state unless `into` is null.
class snapshot_loader {
public:
  snapshot_loader(snapshot_reader& records, replicated_state* into, bool skips_empty_chunks)
    : records_{records}, into_{into}, skips_empty_chunks_{skips_empty_chunks} {}

  caf::error run() {
    if (into_)
      restore_machine();
    has_stopped_at_empty_chunk_ = into_ && is_chunk_empty_;
    return read_rest();
  }

  /// Reads up to the end, without calling the state machine.
  caf::error read_rest() {
    while (!failure_ && !ended_) // The state machine need not read past its last chunk.
      if (!next_chunk().empty() && into_)
        failure_ = records_.wrong("the state machine did not read all of its data");
    return failure_;
  }

  bool has_stopped_at_empty_chunk() const { return has_stopped_at_empty_chunk_; }

private:
  void restore_machine() try {
    const machine_call named{"restore", into_->slot_out};
    into_->machine.use_hash_key(into_->key_for_hashes);
    if (auto* storage = into_->machine.traits().storage; auto* format = storage ? storage->file_format() : nullptr)
      format->use_rules(into_->version.rules);
    into_->machine->restore([this] { return next_chunk(); }, into_->machine_version());
  } catch (const std::bad_alloc&) {
    throw;
  } catch (const std::exception& why) {
    if (!failure_) // Without a read error, all chunks so far had valid checksums, so damage is not the cause.
      failure_ = records_.needs_other_program(std::string{"the state machine cannot restore it: "} + why.what());
  }

  /// Returns the state machine's next chunk, or an empty string at the end or after an error.
  std::string next_chunk() {
    std::string chunk;
    is_chunk_empty_ = false;
    for (auto continues = false; !failure_ && !ended_;) {
      auto found = records_.next();
      if (!found)
        failure_ = found.error();
      else if (!*found)
        failure_ = records_.wrong("a record is missing or invalid");
      else if ((*found)->kind == record_kind::snapshot_chunk) {
        borrowed<schema::SnapshotState> part{(*found)->content};
        chunk += view(part->getBytes());
        continues = part->getContinues();
        mark_rare<"snapshots: a chunk has several records">(continues);
        if (continues || (chunk.empty() && skips_empty_chunks_))
          continue;
        is_chunk_empty_ = chunk.empty();
        return chunk;
      } else if (continues || !take(**found)) {
        failure_ = records_.wrong("unexpected record");
      }
    }
    return {};
  }

  bool take(const record_view& found) {
    if (found.kind == record_kind::snapshot_sessions) {
      borrowed<schema::SnapshotSessions> body{found.content};
      sessions_ += body->getSessions().size();
      return !into_ || restore_sessions(*body, into_->sessions);
    }
    if (found.kind == record_kind::snapshot_notifications)
      return !into_ || into_->notifications.restore(view(borrowed<schema::SnapshotNotifications>{found.content}->getPacked()));
    if (found.kind != record_kind::snapshot_end)
      return false;
    borrowed<schema::SnapshotEnd> body{found.content};
    ended_ = true;
    return records_.at_end() && body->getSessions() == sessions_;
  }

  snapshot_reader& records_;
  replicated_state* into_;
  bool skips_empty_chunks_;
  bool is_chunk_empty_ = false; // the last one that `next_chunk` has returned
  bool has_stopped_at_empty_chunk_ = false;
  uint64_t sessions_ = 0;
  bool ended_ = false;
  caf::error failure_;
};

caf::expected<snapshot_info> read(disk& files, const fs::path& path, const snapshot_origin& origin, replicated_state* into,
                                  const progress& on_progress, bool skips_empty_chunks = false) {
  auto file = files.open(path);
  if (!file)
    return file.error();
  snapshot_reader records{path, **file, on_progress};
  auto found = records.begin(origin, into);
  if (!found)
    return found;
  snapshot_loader loader{records, into, skips_empty_chunks};
  auto failure = loader.run();
  if (failure && loader.has_stopped_at_empty_chunk()) { // The state machine reads until the first empty string.
    into->sessions.clear();
    into->notifications = {};
    return read(files, path, origin, into, on_progress, true);
  }
  return failure ? caf::expected<snapshot_info>{failure} : found;
}

} // namespace

fs::path snapshot_path(const fs::path& directory, slot_number slot_out) {
  return directory / numbered_name(slot_out, slot_digits, snapshot_suffix);
}

std::optional<slot_number> snapshot_slot(const std::string& name) {
  return number_of_name(name, snapshot_suffix);
}

caf::error other_cluster_error(const fs::path& path) {
  return runtime_failure(path.string()
                         + ": belongs to a cluster that was bootstrapped or restored separately; move this file away");
}

caf::expected<snapshot_info> read_snapshot_header(disk& files, const fs::path& path, const snapshot_origin& origin) {
  auto file = files.open(path);
  if (!file)
    return file.error();
  return snapshot_reader{path, **file}.begin(origin, nullptr);
}

caf::expected<snapshot_description> describe_snapshot(disk& files, const fs::path& path) {
  auto file = files.open(path);
  if (!file)
    return file.error();
  snapshot_reader records{path, **file};
  auto found = records.begin({}, nullptr);
  if (!found)
    return found.error();
  auto& head = records.head();
  return snapshot_description{
    *found, {head.getCluster().cStr(), head.getStateMachine().cStr(), head.getClusterId()}, head.getLogTime()};
}

caf::expected<snapshot_info> check_snapshot(disk& files, const fs::path& path, const snapshot_origin& origin,
                                            const progress& on_progress) {
  return read(files, path, origin, nullptr, on_progress);
}

caf::error check_version(disk& files, const fs::path& path, const replicated_state& state) {
  auto file = files.open(path);
  if (!file)
    return file.error();
  snapshot_reader records{path, **file};
  if (auto found = records.begin({}, nullptr); !found)
    return found.error();
  auto version = cluster_version::of(records.head());
  auto why_not = version.is_set() ? state.cannot_use(version) : std::nullopt;
  if (!why_not)
    why_not = state.cannot_use_engine(engine_choice::of(records.head()));
  return why_not ? records.needs_other_program(*why_not) : caf::error{};
}

caf::expected<uint64_t> check_snapshot_part(const disk::file& file, const fs::path& path, log_token token, uint64_t offset,
                                            uint64_t end) {
  while (offset < end) {
    std::array<std::byte, record_header_bytes> header;
    if (offset + header.size() > file.size())
      return damaged(path, offset, "the file is too short");
    if (auto failure = file.read(offset, header))
      return failed_read(failure);
    auto bytes = record_header_bytes + std::min(content_bytes(header), record_limit_bytes);
    if (bytes > file.size() - offset)
      return damaged(path, offset, "the file is too short");
    std::vector<uint64_t> words(bytes / sizeof(uint64_t));
    if (auto failure = file.read(offset, std::as_writable_bytes(std::span{words})))
      return failed_read(failure);
    if (auto found = record_in(std::as_bytes(std::span{words}), token); !found || found->bytes() != bytes)
      return damaged(path, offset, "a record is invalid");
    offset += bytes;
  }
  return offset;
}

caf::expected<snapshot_info> restore_snapshot(disk& files, const fs::path& path, const snapshot_origin& origin,
                                              replicated_state& into, const progress& on_progress) {
  return read(files, path, origin, &into, on_progress);
}

// -- writing ------------------------------------------------------------------

namespace {

/// Writes the fields that a restore changes.
void write_identity(schema::SnapshotHead::Builder head, const snapshot_origin& origin, const snapshot_info& what,
                    const configurations& members) {
  head.setCluster(origin.cluster);
  head.setClusterId(origin.cluster_id);
  head.setStateMachine(origin.machine);
  head.setToken(what.token);
  head.setSlotOut(what.slot_out);
  write(members, head.initConfigurations());
}

} // namespace

// -- copying ------------------------------------------------------------------

namespace {

caf::error append(unfinished_file& to, snapshot_info& what, record_number sequence, record_kind kind, const block_ptr& content) {
  const snapshot_record record{header_of(sequence, 0, kind, content, what.token), content};
  what.bytes += record_bytes(content);
  return to.append(record.parts());
}

/// Copies the records after the header. Checksums are recomputed, because they depend on the token.
caf::error copy_rest(snapshot_reader& records, unfinished_file& to, snapshot_info& what) {
  for (record_number sequence = 2; !records.at_end(); ++sequence) {
    auto found = records.next();
    if (!found)
      return found.error();
    if (!*found)
      return records.wrong("a record is missing or invalid");
    auto& head = **found;
    if (auto failure = append(to, what, sequence, head.kind, check(head.content, *schema_of(head.kind))))
      return failure;
  }
  return caf::none;
}

} // namespace

caf::expected<snapshot_info> copy_snapshot(disk& files, const fs::path& from, const fs::path& directory,
                                           const snapshot_origin& origin, const configurations& members, slot_number slot_out,
                                           const std::function<uint64_t()>& random, const progress& on_progress, bool has_log,
                                           cluster_version min_version) {
  auto file = files.open(from);
  if (!file)
    return file.error();
  snapshot_reader records{from, **file, on_progress};
  auto source_info = records.begin({{}, origin.machine}, nullptr);
  if (!source_info)
    return source_info;
  snapshot_info what{slot_out, std::max<uint64_t>(1, random()), 0};
  unfinished_file to{files, snapshot_path(directory, what.slot_out)};
  builder<schema::SnapshotHead> head;
  head.setRoot(records.head());
  auto fields = head.getRoot<schema::SnapshotHead>();
  write_identity(fields, origin, what, members);
  if (auto version = cluster_version::of(fields); version.is_set())
    cluster_version::higher(version, min_version).write(fields);
  if (!has_log)
    engine_choice{}.write(fields);
  if (!has_log && fields.getRules() >= hash_key::first_rules && !hash_key::of(fields).is_set())
    hash_key::draw(random).write(fields);
  auto failure = append(to, what, 1, record_kind::snapshot_head, head.finish().content());
  if (!failure)
    failure = copy_rest(records, to, what);
  if (!failure)
    failure = to.finish();
  if (!failure)
    return what;
  to.discard();
  return failure;
}

// -- serializing the state ----------------------------------------------------

namespace {

std::unique_ptr<snapshot_source> begin_chunks(replicated_state& state) {
  const machine_call named{"snapshot", state.slot_out};
  return state.machine->begin_snapshot();
}

} // namespace

state_snapshot::state_snapshot(replicated_state& state, const snapshot_origin& origin, log_token token,
                               std::unique_ptr<snapshot_source> chunks)
  : state_snapshot{state, origin, token, chunks ? std::move(chunks) : begin_chunks(state),
                   [view = std::make_shared<session_table::snapshot_view>(state.sessions)] { return view->next(); }} {}

state_snapshot::state_snapshot(const replicated_state& state, const snapshot_origin& origin, log_token token,
                               std::unique_ptr<snapshot_source> chunks, session_reader sessions)
  : slot_out_{state.slot_out},
    token_{token},
    format_{uint64_t{snapshot_format_version} << 32 | state.machine.traits().snapshot_format},
    machine_{std::move(chunks)},
    next_session_{std::move(sessions)},
    notifications_{state.notifications.kept()},
    others_digest_{state.notifications.digest() + state.singletons.digest() + state.failures.digest()} {
  write_identity(*head_, origin, {slot_out_, token_}, state.members);
  head_->setFormatVersion(snapshot_format_version);
  head_->setLogTime(state.log_time);
  head_->setSessionsExpiredAt(state.sessions.expired_at());
  head_->setCommandsFailed(state.commands_failed);
  state.version.write(*head_);
  state.engine.write(*head_);
  state.key_for_hashes.write(*head_);
  state.singletons.write(*head_);
  if (!state.failures.latest.empty())
    state.failures.write(head_->initFailures());
  state.notifications.write(*head_);
}

template <class S>
snapshot_record state_snapshot::record(record_kind kind, builder<S>& content) {
  auto block = content.finish().content();
  return {header_of(++sequence_, 0, kind, block, token_), block};
}

std::vector<snapshot_record> state_snapshot::next() {
  switch (next_) {
    case part::head:
      next_ = part::sessions;
      return {record(record_kind::snapshot_head, head_)};
    case part::sessions:
      if (auto records = next_sessions(); !records.empty())
        return records;
      next_ = part::notifications;
      [[fallthrough]];
    case part::notifications:
      if (!notifications_.empty())
        return next_notifications();
      next_ = part::chunks;
      [[fallthrough]];
    case part::chunks:
      if (auto records = next_chunks(); !records.empty())
        return records;
      next_ = part::end;
      [[fallthrough]];
    case part::end:
      next_ = part::nothing;
      return end();
    case part::nothing:
      break;
  }
  return {};
}

std::vector<snapshot_record> state_snapshot::next_sessions() {
  std::vector<std::pair<uint64_t, session_table::session>> batch;
  size_t bytes = 0;
  while (batch.size() < max_sessions_per_record && bytes < full_sessions_bytes) {
    auto next = next_session_();
    if (!next)
      break;
    bytes += next->second.results_bytes;
    batch.push_back(std::move(*next));
  }
  if (batch.empty())
    return {};
  builder<schema::SnapshotSessions> body{batch.size() * 64 + 2 * bytes};
  auto list = body->initSessions(static_cast<unsigned>(batch.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    auto& [id, session] = batch[i];
    sessions_digest_ += hash_for_digest(std::to_string(session.next_cid), id); // A sum, because the order varies.
    list[i].setId(id);
    list[i].setNumber(session.number);
    list[i].setNextCid(session.next_cid);
    list[i].setUsed(session.used);
    list[i].setKeepResults(session.keep_results);
    list[i].setIsFenced(session.is_fenced);
    auto results = list[i].initResults(static_cast<unsigned>(session.results.size()));
    for (unsigned j = 0; j < results.size(); ++j) {
      results[j].setCid(session.results[j].first);
      session.results[j].second.write(results[j].initReply());
    }
  }
  sessions_written_ += batch.size();
  return {record(record_kind::snapshot_sessions, body)};
}

std::vector<snapshot_record> state_snapshot::next_notifications() {
  std::string packed;
  for (; !notifications_.empty() && packed.size() < notification_record_bytes_; notifications_.pop_front())
    packed += notifications_.front().packed();
  builder<schema::SnapshotNotifications> body{packed.size() + 64};
  body->setPacked(as_data(packed));
  return {record(record_kind::snapshot_notifications, body)};
}

std::vector<snapshot_record> state_snapshot::next_chunks() {
  const machine_call named{"snapshot", slot_out_};
  auto output = machine_->next();
  if (std::holds_alternative<snapshot_source::pending>(output)) // Becomes an empty first part of the next chunk.
    return {chunk_record({}, true)};
  std::vector<snapshot_record> records;
  if (auto* chunk = std::get_if<snapshot_source::chunk>(&output)) {
    for (; chunk->size() > max_chunk_bytes; chunk->remove_prefix(max_chunk_bytes))
      records.push_back(chunk_record(chunk->substr(0, max_chunk_bytes), true));
    records.push_back(chunk_record(*chunk, false));
  } else if (is_in_chunk_) { // A reader would report a chunk without a last part as damage.
    records.push_back(chunk_record({}, false));
    next_ = part::end;
  }
  return records;
}

snapshot_record state_snapshot::chunk_record(std::string_view bytes, bool continues) {
  is_in_chunk_ = continues;
  builder<schema::SnapshotState> body{bytes.size() + 64};
  body->setBytes(as_data(bytes));
  body->setContinues(continues);
  return record(record_kind::snapshot_chunk, body);
}

std::vector<snapshot_record> state_snapshot::end() {
  builder<schema::SnapshotEnd> body;
  body->setSessions(sessions_written_);
  return {record(record_kind::snapshot_end, body)};
}

caf::error write_snapshot(disk& files, const fs::path& path, replicated_state& state, const snapshot_origin& origin,
                          const snapshot_info& expected, const progress& on_progress) try {
  state_snapshot source{state, origin, expected.token};
  unfinished_file to{files, path};
  uint64_t bytes = 0;
  for (auto records = source.next(); !records.empty(); records = source.next())
    for (auto& record : records) {
      if (auto failure = to.append(record.parts()))
        return failure;
      if (bytes += record_bytes(record.content); on_progress)
        on_progress(bytes, std::max(bytes, expected.bytes));
    }
  return to.finish();
} catch (...) {
  return runtime_failure(text_of(std::current_exception()));
}

// -- marks --------------------------------------------------------------------

namespace {

class no_chunks final : public snapshot_source {
public:
  output next() override { return end{}; }
  uint64_t digest() const override { return 0; }
};

class mark_as_file final : public disk::file {
public:
  explicit mark_as_file(std::string_view mark) : bytes_{std::as_bytes(std::span{mark})} {}

  size_t size() const override { return bytes_.size(); }
  caf::error write(size_t, std::span<const std::span<const std::byte>>) override { return caf::sec::runtime_error; }
  caf::error sync() override { return caf::none; }
  caf::error read(size_t offset, std::span<std::byte> into) const override {
    if (offset > size() || into.size() > size() - offset)
      return runtime_failure("the mark is too short");
    std::ranges::copy(bytes_.subspan(offset, into.size()), into.begin());
    return caf::none;
  }

private:
  std::span<const std::byte> bytes_;
};

} // namespace

// The sessions cannot change meanwhile, and their only view may belong to an export.
std::string make_mark(const replicated_state& state, const mark_description& of) {
  auto& sessions = state.sessions.all();
  auto next_session = [&, next = sessions.begin()]() mutable -> state_snapshot::session_reader::result_type {
    return next == sessions.end() ? std::nullopt : std::optional{*next++};
  };
  state_snapshot source{state, of.origin, state.slot_out, std::make_unique<no_chunks>(), next_session};
  source.notification_record_bytes_ = record_limit_bytes / 4; // Each header changes with each mark, and so costs a page.
  auto fields = source.head_->initMark();
  fields.setClusterId(of.origin.cluster_id);
  fields.setOlderPoint(of.points.older);
  fields.setNewerPoint(of.points.newer);
  fields.setBytesSincePoint(of.points.bytes_since);
  std::string mark;
  for (auto records = source.next(); !records.empty(); records = source.next())
    for (auto& record : records)
      for (auto part : record.parts())
        mark.append(reinterpret_cast<const char*>(part.data()), part.size());
  return mark;
}

std::unique_ptr<state_snapshot> snapshot_of_mark(std::string_view mark, const replicated_state& present, log_token token,
                                                 std::unique_ptr<snapshot_source> chunks) {
  auto state = std::make_shared<replicated_state>(replicated_state{present.machine.only_traits(), session_table{0}});
  auto described = read_mark(mark, {}, state.get());
  check_invariant(static_cast<bool>(described), "snapshot", "the replica cannot read the mark that it has written");
  auto next_session = [state, next = state->sessions.all().begin()]() mutable -> state_snapshot::session_reader::result_type {
    return next == state->sessions.all().end() ? std::nullopt : std::optional{*next++};
  };
  return std::unique_ptr<state_snapshot>{new state_snapshot{*state, described->origin, token, std::move(chunks), next_session}};
}

caf::expected<mark_description> read_mark(std::string_view mark, const fs::path& directory, replicated_state* into) {
  const mark_as_file file{mark};
  snapshot_reader records{directory.string() + ": its mark", file};
  if (auto found = records.begin({}, into); !found)
    return found.error();
  if (auto failure = snapshot_loader{records, into, false}.read_rest())
    return failure;
  auto& head = records.head();
  auto fields = head.getMark();
  return mark_description{{head.getCluster().cStr(), head.getStateMachine().cStr(), fields.getClusterId()},
                          head.getSlotOut(),
                          {fields.getOlderPoint(), fields.getNewerPoint(), fields.getBytesSincePoint()}};
}

} // namespace synod
