#include "jobs.hpp"
#include "roles.hpp"

#include <synod/actors/library/role_client.hpp>

#include <sstream>

namespace jobs {

namespace {

using log_actor = synod::role_actor::extend<caf::reacts_to<synod::tick_atom>, caf::reacts_to<synod::io_completed>>;

std::filesystem::path path_in(const std::filesystem::path& data_directory) {
  return data_directory / "change-log" / "changes";
}

std::string with_checksum(const std::string& text) {
  return text + " " + std::to_string(synod::hash_for_digest(text) % 1'000'000'000);
}

std::string line_of(const synod::position& at, const changed& change) {
  std::ostringstream text;
  text << to_string(at) << ' ' << change.number << ' ' << change.event << ' ' << change.subject.id << ' ' << change.subject.token
       << ' ' << change.subject.name;
  return with_checksum(text.str()) + "\n";
}

/// Each line has its position, so the file itself says where to resume. No crash can therefore lose or repeat a change.
class change_log : public log_actor::base {
public:
  change_log(caf::actor_config& config, const synod::role_context& context, const log_content& stored)
    : log_actor::base{config},
      environment_{context.environment},
      client_{*this, context, machine},
      last_{stored.lines.empty() ? synod::position{} : stored.lines.back().position},
      bytes_{stored.bytes} {}

  behavior_type make_behavior() override {
    resume_log();
    return {
      [this](const synod::peer& change) { client_.on_peer(change); },
      [this](synod::status_atom) {
        return synod::role_status(name(),
                                  synod::status_entries{}.gauge("file", synod::in_bytes(bytes_), "Size of the change log"));
      },
      [this](synod::tick_atom) { resume_log(); },
      [](const synod::io_completed& done) { done.then(done.failure); },
    };
  }

private:
  void resume_log() {
    changes_ = client_.subscribe<changed>(last_);
    fetch();
  }

  void retry_later() { delayed_send(this, std::chrono::seconds{1}, synod::tick_atom_v); }

  void fetch() {
    auto on_batch = [this](const synod::subscription<changed>::batch& batch) {
      std::string lines;
      for (auto& [change, position] : batch)
        lines += line_of(position, change);
      batch.empty() ? fetch() : append(std::move(lines), batch.back().position, [this] { fetch(); });
    };
    changes_->next().then(on_batch, [this](const synod::error& why) {
      if (dynamic_cast<const synod::truncated*>(&why))
        skip_to_present();
      else if (dynamic_cast<const synod::unknown_position*>(&why))
        environment_->fatal(std::string{"the change log belongs to another history: "} + why.what());
      else
        retry_later();
    });
  }

  /// A consumer that has missed changes starts again from a known state.
  void skip_to_present() {
    auto on_state = [this](const synod::positioned<summary>& state) {
      append(line_of(state.position, {state.value.changes, "skipped", {0, "-", {}}}), state.position, [this] { resume_log(); });
    };
    client_.read_with_position(summarize{}).then(on_state, [this](auto&) { retry_later(); });
  }

  void append(std::string lines, synod::position last, std::function<void()> then) {
    auto size = lines.size();
    auto write = [&files = environment_->files(), path = path_in(environment_->data_directory()), offset = bytes_,
                  lines = std::move(lines)]() -> caf::error {
      auto file = files.open(path);
      const std::span<const std::byte> parts[] = {std::as_bytes(std::span{lines})};
      return file ? (*file)->append(offset, parts) : file.error();
    };
    auto on_written = [this, size, last, then = std::move(then)](const caf::error& failure) {
      if (synod::is_disk_full(failure))
        return retry_later();
      if (failure)
        return environment_->fatal("cannot write the change log: " + to_string(failure));
      bytes_ += size;
      last_ = last;
      then();
    };
    environment_->files().submit(synod::disk::lane::background, std::move(write),
                                 {caf::actor_cast<caf::actor>(this), on_written});
  }

  synod::environment_ptr environment_;
  synod::role_client<job_table> client_;
  std::optional<synod::subscription<changed>> changes_;
  synod::position last_; // of the last durable line
  size_t bytes_;
};

caf::error create_unless_present(synod::disk& files, const std::filesystem::path& path) {
  if (auto failure = files.make_directory(path.parent_path()))
    return failure;
  auto names = files.list(path.parent_path());
  if (!names)
    return names.error();
  auto is_present = std::count(names->begin(), names->end(), path.filename()) > 0;
  return is_present ? caf::error{} : synod::write_atomically(files, path, std::span<const std::byte>{});
}

} // namespace

caf::expected<log_content> read_change_log(synod::disk& files, const std::filesystem::path& data_directory) {
  auto file = files.open(path_in(data_directory));
  if (!file)
    return file.error();
  std::string text((*file)->size(), '\0');
  if (auto failure = (*file)->read(0, std::as_writable_bytes(std::span{text})))
    return failure;
  if (auto failure = (*file)->sync()) // A process may have been killed between its write and its sync.
    return failure;
  log_content content;
  for (size_t end = 0; (end = text.find('\n', content.bytes)) != text.npos; content.bytes = end + 1) {
    auto line = text.substr(content.bytes, end - content.bytes);
    std::istringstream words{line};
    std::string position, id;
    log_line next;
    words >> position >> next.number >> next.event >> id >> next.token;
    next.position = synod::parse_position(position).value_or(synod::position{});
    if (line != with_checksum(line.substr(0, line.rfind(' ')))
        || (!content.lines.empty() && next.position <= content.lines.back().position))
      break;
    content.lines.push_back(next);
  }
  return content;
}

synod::role_definition change_log_role() {
  return {"change-log", "writes each change to a file", {}, [](const synod::role_context& context) -> caf::expected<caf::actor> {
            auto& host = *context.environment;
            if (auto failure =
                  context.has_stored ? caf::error{} : create_unless_present(host.files(), path_in(host.data_directory())))
              return failure;
            auto stored = read_change_log(host.files(), host.data_directory());
            return stored ? synod::spawn_role<change_log>(context, context, *stored) : stored.error();
          }};
}

} // namespace jobs
