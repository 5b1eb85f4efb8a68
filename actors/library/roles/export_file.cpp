#include "synod/actors/library/roles/export_file.hpp"

#include "synod/actors/library/roles/checkpointed_file.hpp"
#include "synod/actors/library/roles/role_runtime.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"

namespace synod {

namespace {

std::shared_ptr<checkpointed_file> open_export(basic_role& owner, const std::string& name) {
  auto& runtime = role_runtime::of(owner);
  auto& context = runtime.context();
  if (runtime.has_export(name)) // Opening the file again would cut off an append in flight.
    throw std::logic_error{"the role has two export files with the name '" + name + "'"};
  if (context.tenure)
    throw std::logic_error{"a singleton cannot have an export_file, because the file would stay on one node"};
  if (runtime.lifecycle()->has_started())
    throw std::logic_error{"opening an export_file blocks, so make it a member of the role"};
  if (name.empty() || name.starts_with('.') || name.find('/') != name.npos || name.ends_with(".checkpoint")
      || name.ends_with(unfinished_suffix))
    throw std::invalid_argument{"export_file: expected a file name without a directory, .checkpoint or .new, found '" + name
                                + "'"};
  auto& host = *context.environment;
  auto file = std::make_shared<checkpointed_file>(host.files(), export_path(host.data_directory(), context.role, name));
  if (auto failure = file->open())
    throw start_error{text_of(failure), failure == caf::sec::invalid_argument};
  return file;
}

} // namespace

std::filesystem::path export_path(const std::filesystem::path& data_directory, const std::string& role, const std::string& name) {
  return data_directory / "exports" / role / name;
}

// The name is registered last, so that it stays free if opening fails.
export_file::export_file(basic_role& owner, const std::string& name)
  : owner_{owner},
    file_{open_export(owner, name)},
    on_durable_{role_runtime::of(owner).add_export(name)},
    last_position_{file_->last_position()} {}

void export_file::append(std::string bytes, const position& last, std::function<void()> on_durable) {
  role_runtime::of(owner_).lifecycle()->check_thread("an export_file");
  if (pending_)
    throw std::logic_error{"an export_file can have only one unfinished append; start the next one in or after its callback"};
  pending_ = pending_append{std::make_shared<const std::string>(std::move(bytes)), last};
  on_durable_ = std::move(on_durable);
  role_runtime::of(owner_).lifecycle()->when_started([this] { submit(); });
}

void export_file::submit() {
  auto& runtime = role_runtime::of(owner_);
  auto write = [file = file_, bytes = pending_->bytes, last = pending_->last] { return file->append(*bytes, last); };
  runtime.context().environment->files().submit(
    disk::lane::bulk, write,
    {caf::actor_cast<caf::actor>(&runtime.lifecycle()->self()), [this](const caf::error& failure) { on_written(failure); }});
}

void export_file::on_written(const caf::error& failure) {
  if (is_disk_full(failure)) {
    if (!std::exchange(pending_->has_met_full_disk, true))
      owner_.log().warn("an export waits for disk space: {}", text_of(failure));
    owner_.after(std::chrono::seconds{1}, [this] { submit(); });
    return;
  }
  if (failure)
    throw error{text_of(failure)};
  last_position_ = std::exchange(pending_, std::nullopt)->last;
  if (on_durable_)
    std::exchange(on_durable_, nullptr)();
}

} // namespace synod
