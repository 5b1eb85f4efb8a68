#include "synod/apps/simulation/hosts/simulated_database.hpp"

#include "synod/actors/replica/runner/attempts.hpp"
#include "synod/actors/replica/snapshots/state_directory.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/apps/simulation/checks/interruption_check.hpp"
#include "synod/apps/simulation/checks/reference.hpp"
#include "synod/apps/simulation/hosts/mounted_directory.hpp"
#include "synod/apps/simulation/hosts/runaway_attempt.hpp"
#include "synod/apps/simulation/hosts/simulated_worker.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <unistd.h>

#include <cstring>
#include <fstream>
#include <sstream>
#include <system_error>

namespace synod::simulation {

namespace fs = std::filesystem;

namespace {

constexpr uint16_t torn_version = 0; // The chunks of such an image are the names and contents of real files.

thread_local simulated_database* committing = nullptr;

/// The content of the simulated file.
struct image {
  std::string mark;
  uint16_t version = 1;
  std::deque<std::string> chunks{};
};

/// The file has a checksum, and then strings with their sizes: the mark, the version and the chunks.
std::string encode(const image& from) {
  std::string bytes;
  auto add_number = [](std::string& to, uint64_t number) { to.append(reinterpret_cast<const char*>(&number), sizeof number); };
  auto add = [&](const std::string& part) { add_number(bytes, part.size()), bytes += part; };
  add(from.mark);
  add(std::to_string(from.version));
  std::ranges::for_each(from.chunks, add);
  std::string checksum;
  add_number(checksum, hash_for_digest(bytes));
  return checksum + bytes;
}

caf::expected<std::string> read_database_file(disk& files, const fs::path& directory) {
  auto file = files.open(directory / simulated_database::file_name);
  if (!file)
    return file.error();
  std::string content((*file)->size(), '\0');
  if (auto failure = (*file)->read(0, std::as_writable_bytes(std::span{content})))
    return failure;
  return content;
}

/// Returns `nullopt` if the content is damaged.
std::optional<image> decode_image(std::string_view rest) {
  if (rest.size() < sizeof(uint64_t))
    return std::nullopt;
  auto take = [&](size_t bytes) { return std::exchange(rest, rest.substr(bytes)).substr(0, bytes); };
  auto take_number = [&] {
    uint64_t number;
    std::memcpy(&number, take(sizeof number).data(), sizeof number);
    return number;
  };
  if (auto checksum = take_number(); checksum != hash_for_digest(rest))
    return std::nullopt;
  image found{std::string{take(take_number())}};
  found.version = static_cast<uint16_t>(std::stoi(std::string{take(take_number())}));
  while (!rest.empty())
    found.chunks.emplace_back(take(take_number()));
  return found;
}

slot_number slot_of(std::string_view mark) {
  auto described = read_mark(mark, {}, nullptr);
  return described ? described->slot_out : 0;
}

/// The checks compare each reply with that of the reference, so a query must depend only on the state.
machine_context without_local_facts(machine_context at) {
  at.idle_ms = 0;
  at.query_seed = 0;
  return at;
}

} // namespace

std::unique_ptr<state_machine> simulated_database::on(host where, std::unique_ptr<state_machine> machine) {
  auto* storage = machine->traits().storage;
  return storage ? std::make_unique<simulated_database>(std::move(machine), *storage, std::move(where)) : std::move(machine);
}

std::unique_ptr<state_machine> simulated_database::opened(std::unique_ptr<state_machine> machine) {
  auto* storage = machine->traits().storage;
  return storage ? std::make_unique<simulated_database>(std::move(machine), *storage, std::nullopt) : std::move(machine);
}

std::optional<slot_number> simulated_database::committed_slot(disk& files, const fs::path& directory) {
  if (mark_in_own_files)
    return mark_in_own_files(files, directory).transform(slot_of);
  auto content = read_database_file(files, directory);
  auto found = content ? decode_image(*content) : std::nullopt;
  return found ? std::optional{slot_of(found->mark)} : std::nullopt;
}

simulated_database::simulated_database(std::unique_ptr<state_machine> machine, machine_storage& storage,
                                       std::optional<host> where)
  : machine_wrapper{std::move(machine)}, inner_{storage}, host_{std::move(where)} {
  if (host_)
    return;
  create_scratch();
  open_scratch();
}

simulated_database::~simulated_database() {
  remove_scratch();
}

machine_traits simulated_database::traits() {
  auto all = machine_wrapper::traits();
  all.storage = this;
  if (host_ && host_->engine != 0)
    all.engine.version = host_->engine;
  return all;
}

// -- the real directory ----------------------------------------------------------------

void simulated_database::create_scratch() {
  auto is_in_memory = !std::getenv("TMPDIR") && ::access("/dev/shm", W_OK) == 0; // Syncs cost nothing there.
  auto name = ((is_in_memory ? fs::path{"/dev/shm"} : fs::temp_directory_path()) / "synod-sim-XXXXXX").string();
  if (!::mkdtemp(name.data()))
    throw std::system_error{errno, std::generic_category(), "cannot create " + name};
  scratch_ = name;
}

std::string simulated_database::open_scratch() {
  struct hook_scope {
    ~hook_scope() { simulator_hooks::varies_order = false; }
  } scope;
  simulator_hooks::varies_order = host_ && host_->varies_order;
  is_used_ = false;
  return inner_.open(scratch_);
}

/// The commit reaches only the real directory, so a crash still loses it.
void simulated_database::reopen_scratch() {
  inner_.commit(mark_);
  digest_.reset();
  if (inner_.failure())
    return;
  inner_.close();
  open_scratch();
}

void simulated_database::remove_scratch() {
  if (scratch_.empty())
    return;
  inner_.close();
  mount_.reset();
  std::error_code ignored;
  fs::remove_all(std::exchange(scratch_, {}), ignored);
}

void simulated_database::commit_scratch(std::string_view mark) {
  struct commit_scope {
    ~commit_scope() { committing = nullptr; }
  } scope;
  committing = this;
  inner_.commit(mark);
  mark_ = mark;
  digest_ = digest(*this);
}

void simulated_database::note_torn_files(std::string_view journal) {
  auto* self = committing;
  if (!self || !self->host_ || !self->host_->on_torn || self->host_->draw() % 4 != 0)
    return;
  std::set<fs::path> paths{fs::directory_iterator{self->scratch_}, {}};
  image torn{{}, torn_version};
  for (auto& path : paths)
    if (path.filename() != journal) {
      torn.chunks.push_back(path.filename());
      torn.chunks.push_back((std::ostringstream{} << std::ifstream{path}.rdbuf()).str());
    }
  self->host_->on_torn(encode(torn));
}

std::string simulated_database::open_torn_files(const std::deque<std::string>& names_and_contents) try {
  for (size_t i = 0; i < names_and_contents.size(); i += 2)
    std::ofstream{scratch_ / names_and_contents[i]} << names_and_contents[i + 1];
  auto mark = open_scratch();
  if (mark.empty()) // An operator would move the empty directory away, as the node asks.
    failure_ = {"the torn files have no commit (simulated)", true};
  return mark;
} catch (const std::exception& why) {
  failure_ = {why.what() + std::string{" (simulated)"}, inner_.failure().value_or(storage_failure{}).is_damage};
  return {};
}

// -- commands -----------------------------------------------------------------------

void simulated_database::begin_batch(context& at) {
  constexpr uint64_t slots_per_commit = 16;
  if (!host_ && at.slot % slots_per_commit == 1) // Otherwise each `transaction_lost` would repeat the whole run.
    inner_.commit("of the checks");
  if (host_ && host_->reopens && !mount_ && is_used_ && !mark_.empty() && use_count_.use_count() == 1 && !failure())
    reopen_scratch();
  version_ = at.version;
  machine_wrapper::begin_batch(at);
}

/// Fails without any effect, and with an ordinary exception. Only `failure` shows that other replicas have another result.
void simulated_database::apply(arguments command, reply result, context& at) {
  std::optional<simulated_disk::inspection> spares_reads;
  if (mount_ && !host_->may_fail_in(at.slot))
    spares_reads.emplace();
  if (!failure_ && host_ && !mount_) {
    auto is_full = host_->files.free_bytes(directory_) == uint64_t{0};
    if ((is_full || host_->fails()) && host_->may_fail_in(at.slot))
      failure_ = {is_full ? "cannot write: No space left on device (simulated)" : "cannot write: Input/output error (simulated)"};
  }
  if (failure_)
    throw std::runtime_error{failure_->text};
  is_used_ = true;
  if (host_ && at.attempt && interruption_check::is_risky(command))
    run_away(command, result, at);
  else
    machine_wrapper::apply(command, result, at);
}

/// Performs `workload::runaway_command` once with an end, like an earlier command of a transaction, and once without. Returns if
/// the replica has not stopped it.
void simulated_database::run_away(arguments command, reply result, context at) {
  auto& of_replica = *at.attempt;
  runaway_attempt attempt{of_replica, host_->draw()};
  at.attempt = &attempt;
  try {
    for (std::string_view is_endless : {"0", "1"})
      machine_wrapper::apply(std::array{command[0], command[1], is_endless}, result, at);
  } catch (const std::exception&) {
    if (of_replica.is_stopped())
      throw;
  }
}

void simulated_database::query(arguments command, reply result, const context& at) const {
  if (host_ && at.attempt && host_->draw() % 4 == 0)
    simulated_worker::block(2 * std::chrono::milliseconds{query_attempt::max_time_ms});
  machine_wrapper::query(command, result, without_local_facts(at));
}

std::unique_ptr<state_machine> simulated_database::open_reader(std::chrono::milliseconds) const {
  struct slow_reader : machine_wrapper, machine_storage {
    slow_reader(std::unique_ptr<state_machine> inner, duration wait, const simulated_database& of)
      : machine_wrapper{std::move(inner)}, delay{wait}, owner{of}, use_count{of.use_count_} {}
    machine_traits traits() override {
      auto all = machine_wrapper::traits();
      all.storage = this;
      return all;
    }
    std::string open(const fs::path&) override { throw std::logic_error{"a reader is already open"}; }
    void commit(std::string_view) override { throw std::logic_error{"a reader cannot commit"}; }
    void close() override { storage.close(); }
    std::optional<storage_failure> failure() const override { return owner.explained(storage.failure()); }
    void query(arguments command, reply result, const context& at) const override {
      simulated_worker::block(delay);
      machine_wrapper::query(command, result, without_local_facts(at));
    }
    machine_storage& storage = *machine_wrapper::traits().storage;
    duration delay;
    const simulated_database& owner;
    std::shared_ptr<void> use_count;
  };
  // The limit of a query counts real time, so the virtual wait is left out.
  return std::make_unique<slow_reader>(inner_.open_reader({}), std::chrono::milliseconds{1 << host_->draw() % 10}, *this);
}

std::unique_ptr<snapshot_source> simulated_database::begin_snapshot() {
  struct counted_source : snapshot_source {
    counted_source(std::unique_ptr<snapshot_source> source, std::shared_ptr<void> use)
      : use_count{std::move(use)}, inner{std::move(source)} {}
    output next() override { return inner->next(); }
    size_t held_bytes() const override { return inner->held_bytes(); }
    bool delays_writes() const override { return inner->delays_writes(); }
    uint64_t digest() const override { return inner->digest(); }
    std::shared_ptr<void> use_count;
    std::unique_ptr<snapshot_source> inner;
  };
  return std::make_unique<counted_source>(machine_wrapper::begin_snapshot(), use_count_);
}

void simulated_database::restore(const chunk_reader& read, uint16_t version) {
  version_ = version;
  machine_wrapper::restore(read, version);
}

// -- the simulated directory -----------------------------------------------------------

std::string simulated_database::open(const fs::path& directory) {
  directory_ = directory;
  create_scratch();
  if (mark_in_own_files) {
    mount_ = mounted_directory::mount(scratch_, host_->files, directory);
    return open_scratch();
  }
  auto content = read_database_file(host_->files, directory);
  auto found = content ? decode_image(*content) : std::nullopt;
  if (found && found->version == torn_version)
    return open_torn_files(found->chunks);
  open_scratch();
  if (!content) {
    if (!is_missing_file(content.error()))
      failure_ = {text_of(content.error())};
    return {};
  }
  if (!found) {
    failure_ = {"the checksum is wrong (simulated)", true};
    return {};
  }
  std::erase(found->chunks, "");
  restore([&, next = size_t{0}]() mutable { return next < found->chunks.size() ? found->chunks[next++] : std::string{}; },
          found->version);
  commit_scratch(found->mark);
  return found->mark;
}

void simulated_database::commit(std::string_view mark) {
  if (failure())
    return host_->on_violation("S2", "commits after a failure of its storage");
  if (mount_)
    return commit_own_files(mark);
  commit_scratch(mark);
  image content{mark_, version_};
  snapshot([&](auto chunk) { content.chunks.emplace_back(chunk); });
  if (auto problem = store(encode(content)))
    failure_ = {text_of(problem)};
  else if (directory_.filename() == state_directory::name)
    host_->on_committed(slot_of(mark));
}

void simulated_database::commit_own_files(std::string_view mark) {
  inner_.commit(mark);
  if (!failure() && directory_.filename() == state_directory::name)
    host_->on_committed(slot_of(mark));
}

std::optional<storage_failure> simulated_database::failure() const {
  if (mount_ && !host_->has_power()) // The disk ignores all writes, so nothing that the engine does is meaningful.
    return storage_failure{"the power has failed (simulated)"};
  return failure_ ? failure_ : explained(inner_.failure());
}

/// Marks a failure of the engine as expected, if the disk has caused it.
std::optional<storage_failure> simulated_database::explained(std::optional<storage_failure> found) const {
  if (!found || !mount_)
    return found;
  if (found->is_damage && !host_->is_disk_damaged() && host_->has_power())
    host_->on_violation("S1", "finds damage in its database, although the disk has lost nothing durable: " + found->text);
  if (mount_->has_failed || host_->is_disk_damaged() || !host_->has_power())
    found->text += " (simulated)";
  return found;
}

caf::error simulated_database::store(const std::string& content) {
  unfinished_file file{host_->files, directory_ / file_name};
  const std::span<const std::byte> bytes = std::as_bytes(std::span{content});
  auto failure = file.append({&bytes, 1});
  auto temporary = failure ? failure : file.flush();
  auto written = temporary ? host_->files.open(*temporary) : temporary.error();
  failure = written ? (*written)->sync() : written.error();
  if (!failure)
    failure = host_->files.rename(*temporary, directory_ / file_name);
  if (failure) {
    file.discard();
    return failure;
  }
  simulated_worker::block(); // A process that is killed now leaves a commit that is visible, but not durable.
  return host_->files.sync_directory(directory_);
}

void simulated_database::close() {
  if (!scratch_.empty() && !mark_.empty() && !inner_.failure()) {
    inner_.close();
    if (inner_.open(scratch_) != mark_)
      host_->on_violation("S1", "has a database whose open does not return the mark of the last commit");
    else if (digest_ && digest(*this) != digest_)
      host_->on_violation("S1", "has a database that, after open, has another state than at the last commit");
  }
  remove_scratch();
  mark_.clear();
  failure_.reset();
}

} // namespace synod::simulation
